"""Plans the reruns that show whether a tracked failure still occurs.

- Before the tests: rerun the stored examples. If they pass, try the first one's fault schedule with other seeds.
- After the tests: try each observed failure's fault schedule with other seeds. Its failure rate determines how many
  passes will confirm a fix.

Reruns come in rounds. Each round depends only on earlier rows, so a resumed campaign continues where it stopped.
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
"""The first rerun seed, far from the seeds of the planned tests."""
ROUND: Final = 8
"""The number of seeds in the first round. Each later round doubles the total."""
MOST: Final = 32
"""The seed limit per group and campaign run. A plan with more runs raises the limit to its size."""
MEASURED: Final = 3
"""A measurement stops after the round that reaches this many failures, or a tenth of the campaign's run count."""


class _Wanted(NamedTuple):
    """A pending rerun. `place` is the index of the planned test whose limits it uses."""

    of: str
    repeats: Repeated
    place: int
    test: Test


class RepeatJobs:
    """Produces rerun jobs, one round per call. An empty round means that the phase is complete."""

    def __init__(self, night: CampaignRun) -> None:
        self._night = night
        self._begun: dict[int, _Wanted] = {}
        tests = len(night.plan.tests)
        self._turns = count(min((row.number // tests for row in night.repeats), default=0) - 1, -1)

    def examples(self) -> list[Job]:
        """Return jobs for the examples of open groups, and for each resolved group's first example if simulated."""
        return self._jobs(each for watch in self._watched() for each in _examples(watch))

    def other_seeds(self) -> list[Job]:
        """Return the next round for the open groups that no rerun has reproduced."""
        watches = (watch for watch in self._watched() if watch.cause.is_open and not watch.is_reproduced)
        return self._jobs(each for watch in watches for each in _other_seeds(watch))

    def measurements(self) -> list[Job]:
        """Return the next round of failure rate measurements for the groups of this campaign run."""
        causes = (cause for cause in causes_of(self._night.tally, lambda _: None) if cause.failed)
        return self._jobs(each for cause in causes for each in _measurement(self._night, cause))

    def repeat(self, row: ResultRow) -> RerunRow:
        """Add the rerun's example, purpose and test to a job's result."""
        wanted = self._begun.pop(row.number)
        return RerunRow(**asdict(row), of=wanted.of, repeats=wanted.repeats, test=wanted.test)

    def second(self, row: RerunRow) -> RerunRow:
        """Assign a new job number to a rerun that failed differently from the original run."""
        tests = len(self._night.plan.tests)
        return replace(row, number=next(self._turns) * tests + row.number % tests, repeats="second")

    def _watched(self) -> Iterator[FailureTracker]:
        return (watch for watch in self._night.watches if watch.places and watch.cause.failed)

    def _jobs(self, wanted: Iterable[_Wanted]) -> list[Job]:
        """Create jobs with negative numbers. As for planned jobs, `number % len(tests)` is the test's index."""
        tests, jobs = self._night.plan.tests, []
        for each in wanted:
            number = next(self._turns) * len(tests) + each.place
            self._begun[number] = each
            blames = each.repeats == "test" and each.test.plan is not None
            jobs.append(replace(tests[each.place], number=number, test=each.test, coverage=False, blames=blames))
        return jobs


def measured(night: CampaignRun, example: ResultRow, cause: FailureGroup) -> tuple[int, int]:
    """Return the failure count and the run count of an example's fault schedule with other seeds."""
    rows = [row for row in night.repeats if row.repeats == "measure" and row.of == str(example.number)]
    names = {part.group.name for part in cause.parts}
    return sum(row.name in names for row in rows if row.found_by), len(rows)


def with_plan(test: Test) -> Test:
    """Pin the fault schedule that the test's seed generates. If generation fails, return the test unchanged."""
    with suppress(SplitbrainError):
        return replace(test, plan=plan_of(test))
    return test


def _examples(watch: FailureTracker) -> Iterator[_Wanted]:
    done = {row.of for row in watch.repeats if row.repeats == "example"}
    for example in watch.cause.examples[: None if watch.cause.is_open else 1]:
        test = watch.updated(example.test)
        if example.key not in done and test is not None and (watch.cause.is_open or not Job(test=test).alone):
            seeded = replace(test, plan=None)  # Preferred, because a command line can reproduce it.
            yield _Wanted(
                example.key, "example", watch.nearest(example.test), seeded if with_plan(seeded) == test else test
            )


def _other_seeds(watch: FailureTracker) -> Iterator[_Wanted]:
    """Yield the next round. Real-time reruns are slow: they get one round, and only if no test covers the group."""
    cause, example = watch.with_repeats(), watch.cause.examples[0]
    done = cause.repeats.tried - watch.cause.repeats.tried
    limit = max(MOST, watch.about.plan.size or inf)  # Otherwise the time limits them.
    if done >= limit or (done >= ROUND and is_gone(cause)):
        return
    index, test = watch.nearest(example.test), watch.updated(example.test)
    current = watch.about.plan.tests[index]
    seeds = [FIRST_SEED + cause.repeats.tried + each for each in range(int(min(max(ROUND - done, done), limit - done)))]
    if test is None or watch.is_stuck:
        if not current.alone:
            yield from (_Wanted(example.key, "test", index, _anew(current.test, seed, example.test)) for seed in seeds)
    elif not Job(test=test).alone or (done < ROUND and not watch.looking(cause.samples[0])):
        stored = with_plan(test)
        yield from (_Wanted(example.key, "plan", index, replace(stored, seed=seed)) for seed in seeds)


def _anew(test: Test, seed: int, example: Mapping[str, Any]) -> Test:
    """Adapt a current test to replace an example. It targets all crash points, as the example's may have moved."""
    test = replace(test, seed=seed)
    stored_plan = example.get("plan", {})
    strategy = STRATEGIES[strategy_name(stored_plan)]
    return strategy.renewed(test, stored_plan) if strategy.applies(test) else test


def _measurement(campaign: CampaignRun, cause: FailureGroup) -> Iterator[_Wanted]:
    example = cause.examples[0]
    job, (failures, runs) = campaign.plan.job_of(example), measured(campaign, example, cause)
    if job.alone or (runs >= ROUND and (failures >= MEASURED or runs >= campaign.tally.count // 10)):
        return
    stored, index = with_plan(job.test), example.number % len(campaign.plan.tests)
    for each in range(max(ROUND - runs, runs)):
        yield _Wanted(str(example.number), "measure", index, replace(stored, seed=FIRST_SEED + runs + each))
