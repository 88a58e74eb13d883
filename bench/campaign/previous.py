"""Compares a campaign with the one before it: which causes did not come again, and whether they are gone."""

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from math import prod
from pathlib import Path
from typing import Final

from ..definition.test import OPTIONS, Test
from .causes import Cause, causes_of
from .examples import place_of
from .plan import Plan
from .store import read_about, read_rows
from .tally import Runs, Tally

SIGNIFICANT: Final = 0.05
"""A cause is gone if chance would hide it so seldom."""

MAY_DIFFER: Final = ("seed", "bug", "binaries", "remote", "planner", "open_ended", "time", "operations")
"""Tests that differ only in these fields look for the same failures. The length of their runs is weighed."""


@dataclass(frozen=True)
class Absent:
    """A cause of the last campaign that this one did not have.

    Its tests had `runs_before` runs then, and `runs_now` now. Only those that passed have `looked` for it. `chance` is
    the probability of that outcome if the cause is as frequent as it was.
    """

    cause: Cause
    runs_before: int
    runs_now: int
    looked: int
    chance: float

    @property
    def is_gone(self) -> bool:
        return round(self.chance, 9) <= SIGNIFICANT

    @property
    def status(self) -> str:
        return "gone" if self.is_gone else "not seen"


@dataclass(frozen=True)
class Counted:
    """A campaign whose tests were counted."""

    directory: Path
    plan: Plan
    tally: Tally

    @property
    def next_seed(self) -> int:
        """The seed after those that it has tested."""
        counts = {place: runs.count for place, runs in self.tally.runs.items()}
        return max(job.test.seed + counts.get(place, 0) for place, job in enumerate(self.plan.tests))

    def test(self, place: int) -> Test:
        return self.plan.tests[place].test

    def runs_like(self, tests: Iterable[Test], bug: str | None) -> list[Runs]:
        """The runs of its tests with this bug that look for the same failures as one of these tests."""
        wanted = set(map(_setting, tests))
        alike = (place for place in self.tally.runs if _setting(self.test(place)) in wanted)
        return [self.tally.runs[place] for place in alike if self.test(place).bug == bug]


@dataclass(frozen=True)
class Comparison:
    """Two campaigns of the same name."""

    before: Counted
    now: Counted

    def frequency_before(self, cause: Cause) -> tuple[int, int]:
        """How often the last campaign had a cause of this one, and in how many runs."""
        groups = self.before.tally.groups
        symptoms = {each for part in cause.parts for each in part.group.symptom.wordings}
        found = [groups[symptom] for symptom in symptoms & groups.keys()]
        tests = [self.now.test(place) for place in cause.tests]
        tests += [self.before.test(place) for group in found for place in group.tests]
        return sum(group.count for group in found), sum(runs.count for runs in self.before.runs_like(tests, cause.bug))

    def absent(self) -> list[Absent]:
        """The failures of the last campaign of which this one has no symptom. Those that are gone come first."""
        seen = {each for symptom in self.now.tally.groups for each in symptom.wordings}
        causes = causes_of(self.before.tally, partial(place_of, self.before.directory, self.before.plan))
        absent = []
        for cause in causes:
            bug = self._bug_now(cause)
            if cause.failed and seen.isdisjoint(part.group.symptom._replace(bug=bug) for part in cause.parts):
                absent.append(self._absent(cause, bug))
        return sorted(absent, key=lambda each: not each.is_gone)

    def _bug_now(self, cause: Cause) -> str | None:
        """The planted bug of the tests that look for an earlier cause. To take a bug out of the plan is its fix."""
        is_planned = any((job.test.system, job.test.bug) == (cause.system, cause.bug) for job in self.now.plan.tests)
        return cause.bug if is_planned else None

    def _absent(self, cause: Cause, bug: str | None) -> Absent:
        failures: Counter[Hashable] = Counter()
        tests = {}
        for place, count in cause.tests.items():
            test = self.before.test(place)
            failures[_setting(test)] += count
            tests[_setting(test)] = test
        runs_before, runs_now, looked, chance = 0, 0, 0, 1.0
        for setting, test in tests.items():
            before, now = self.before.runs_like([test], cause.bug), self.now.runs_like([test], bug)
            runs = sum(each.count for each in before)
            runs_before += runs
            runs_now += sum(each.count for each in now)
            looked += sum(each.passed for each in now)
            chance *= chance_of_none(failures[setting], runs, _weighed_passes(before, now))
        return Absent(cause, runs_before, runs_now, looked, chance)


def read_campaign(directory: Path) -> Counted:
    """Count the tests of a stored campaign. Raises RunDirectoryError if it cannot be read."""
    plan = read_about(directory).plan
    tally = Tally(variants=plan.variants)
    for row in read_rows(directory):
        tally.add(row)
    return Counted(directory, plan, tally)


def chance_of_none(failures: int, runs_before: int, runs_now: float) -> float:
    """The probability that all failures fall into the earlier runs, if nothing has changed (Fisher's exact test).

    It is 1 in 20 for 3 failures in 3 runs and 3 runs now, and also for 1 failure in 10 runs and 190 runs now.
    """
    return prod((runs_before - drawn) / (runs_before + runs_now - drawn) for drawn in range(failures))


def _weighed_passes(before: Sequence[Runs], now: Sequence[Runs]) -> float:
    """The number of runs that passed now. If they are much shorter than the earlier ones, they count for less."""
    passes = sum(each.passed for each in now)
    usual_length = sum(each.operations for each in before) / sum(each.count for each in before)
    if not usual_length:
        return passes
    by_length = sum(each.passed_operations for each in now) / usual_length
    return by_length if by_length < passes / 2 else passes


def _setting(test: Test) -> Hashable:
    return repr([getattr(test, name) for name in OPTIONS if name not in MAY_DIFFER])
