"""Plans the runs that a campaign adds to its tests, to learn whether a cause is still there.

before the tests    The examples of the remembered causes. If they pass, the plan of the first one with other seeds.
after the tests     For each cause that was seen, the plan of its example with other seeds. This measures how often
                    the plan fails, and so how many passes will show a fix.

Repeats come in rounds. Each round depends only on the rows before it, so a resumed campaign goes on where it ended.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import count
from math import inf
from typing import Any, Final, NamedTuple

from msgspec.structs import asdict, replace

from splitbrain.errors import SplitbrainError

from ...definition.test import Test
from ...runner.plan_kind import strategy_name
from ...runner.preparation import plan_of
from ...search.strategies import STRATEGIES
from ..execution.job import Job
from ..execution.row import Repeated, RerunRow, ResultRow
from ..grouping.failure_groups import FailureGroup, causes_of
from .campaign_run import CampaignRun
from .resolution import is_gone
from .tracker import FailureTracker

FIRST_SEED: Final = 1_000_000
"""The other seeds begin here, far from those of the tests."""
ROUND: Final = 8
"""The number of other seeds in a first round. Each later round has as many as all before it."""
MOST: Final = 32
"""The number of other seeds that a cause may get in one campaign, unless the campaign has more tests than that."""
MEASURED: Final = 3
"""A measurement ends after the round with so many failures, or when it has as many runs as a tenth of the tests."""


class _Wanted(NamedTuple):
    """A repeat to be run. `place` is that of the test of the plan whose limits it gets."""

    of: str
    repeats: Repeated
    place: int
    test: Test


class RepeatJobs:
    """Gives the jobs of one round after the other. A round is empty if nothing is left to do."""

    def __init__(self, night: CampaignRun) -> None:
        self._night = night
        self._begun: dict[int, _Wanted] = {}
        tests = len(night.plan.tests)
        self._turns = count(min((row.number // tests for row in night.repeats), default=0) - 1, -1)

    def examples(self) -> list[Job]:
        """The examples of the open causes, and one simulated example of each cause that is gone."""
        return self._jobs(each for watch in self._watched() for each in _examples(watch))

    def other_seeds(self) -> list[Job]:
        """The next round for the open causes whose examples have not failed."""
        watches = (watch for watch in self._watched() if watch.cause.is_open and not watch.is_reproduced)
        return self._jobs(each for watch in watches for each in _other_seeds(watch))

    def measurements(self) -> list[Job]:
        """The next round for the causes that this campaign has seen."""
        causes = (cause for cause in causes_of(self._night.tally, lambda _: None) if cause.failed)
        return self._jobs(each for cause in causes for each in _measurement(self._night, cause))

    def repeat(self, row: ResultRow) -> RerunRow:
        """The row of one of these jobs, with what it has repeated."""
        wanted = self._begun.pop(row.number)
        return RerunRow(**asdict(row), of=wanted.of, repeats=wanted.repeats, test=wanted.test)

    def second(self, row: RerunRow) -> RerunRow:
        """A repeat that has failed in another way than its run, with a number of its own."""
        tests = len(self._night.plan.tests)
        return replace(row, number=next(self._turns) * tests + row.number % tests, repeats="second")

    def _watched(self) -> Iterator[FailureTracker]:
        return (watch for watch in self._night.watches if watch.places and watch.cause.failed)

    def _jobs(self, wanted: Iterable[_Wanted]) -> list[Job]:
        """Their numbers are negative, and leave the same remainder as those of the test at their place."""
        tests, jobs = self._night.plan.tests, []
        for each in wanted:
            number = next(self._turns) * len(tests) + each.place
            self._begun[number] = each
            blames = each.repeats == "test" and each.test.plan is not None
            jobs.append(replace(tests[each.place], number=number, test=each.test, coverage=False, blames=blames))
        return jobs


def measured(night: CampaignRun, example: ResultRow, cause: FailureGroup) -> tuple[int, int]:
    """How often the plan of an example has shown the cause with other seeds, and in how many runs."""
    rows = [row for row in night.repeats if row.repeats == "measure" and row.of == str(example.number)]
    names = {part.group.name for part in cause.parts}
    return sum(row.name in names for row in rows if row.found_by), len(rows)


def with_plan(test: Test) -> Test:
    """The test with the plan that its seed draws today; the test itself if none can be drawn."""
    with suppress(SplitbrainError):
        return replace(test, plan=plan_of(test))
    return test


def _examples(watch: FailureTracker) -> Iterator[_Wanted]:
    done = {row.of for row in watch.repeats if row.repeats == "example"}
    for example in watch.cause.examples[: None if watch.cause.is_open else 1]:
        test = watch.updated(example.test)
        if example.key not in done and test is not None and (watch.cause.is_open or not Job(test=test).alone):
            drawn = replace(test, plan=None)  # A command line can name this test.
            yield _Wanted(
                example.key, "example", watch.nearest(example.test), drawn if with_plan(drawn) == test else test
            )


def _other_seeds(watch: FailureTracker) -> Iterator[_Wanted]:
    """In real time a run costs as much as a test, so there is one round, and only if no test looks for the cause."""
    cause, example = watch.with_repeats(), watch.cause.examples[0]
    done = cause.repeats.tried - watch.cause.repeats.tried
    most = max(MOST, watch.about.plan.size or inf)  # Otherwise the time limits them.
    if done >= most or (done >= ROUND and is_gone(cause)):
        return
    place, test = watch.nearest(example.test), watch.updated(example.test)
    today = watch.about.plan.tests[place]
    seeds = [FIRST_SEED + cause.repeats.tried + each for each in range(int(min(max(ROUND - done, done), most - done)))]
    if test is None or watch.is_stuck:
        if not today.alone:
            yield from (_Wanted(example.key, "test", place, _anew(today.test, seed, example.test)) for seed in seeds)
    elif not Job(test=test).alone or (done < ROUND and not watch.looking(cause.samples[0])):
        stored = with_plan(test)
        yield from (_Wanted(example.key, "plan", place, replace(stored, seed=seed)) for seed in seeds)


def _anew(test: Test, seed: int, example: Mapping[str, Any]) -> Test:
    """A test of today's plan in place of an example. It aims at all sites, because the example's may have moved."""
    test = replace(test, seed=seed)
    stored_plan = example.get("plan", {})
    strategy = STRATEGIES[strategy_name(stored_plan)]
    return strategy.renewed(test, stored_plan) if strategy.applies(test) else test


def _measurement(night: CampaignRun, cause: FailureGroup) -> Iterator[_Wanted]:
    example = cause.examples[0]
    job, (failures, runs) = night.plan.job_of(example), measured(night, example, cause)
    if job.alone or (runs >= ROUND and (failures >= MEASURED or runs >= night.tally.count // 10)):
        return
    stored, place = with_plan(job.test), example.number % len(night.plan.tests)
    for each in range(max(ROUND - runs, runs)):
        yield _Wanted(str(example.number), "measure", place, replace(stored, seed=FIRST_SEED + runs + each))
