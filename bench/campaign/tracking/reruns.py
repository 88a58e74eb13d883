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
    """A pending rerun. `test_index` is the index of the planned test whose limits it uses."""

    of: str
    repeats: Repeated
    place: int
    test: Test


class RepeatJobs:
    """Produces rerun jobs, one round per call. An empty round means that the phase is complete."""

    def __init__(self, campaign_run: CampaignRun) -> None:
        self._campaign_run = campaign_run
        self._begun: dict[int, _Wanted] = {}
        tests = len(campaign_run.plan.tests)
        self._turns = count(min((row.number // tests for row in campaign_run.repeats), default=0) - 1, -1)

    def examples(self) -> list[Job]:
        """Return jobs for the examples of open groups, and for each resolved group's first example if simulated."""
        return self._jobs(each for tracker in self._watched() for each in _examples(tracker))

    def other_seeds(self) -> list[Job]:
        """Return the next round for the open groups that no rerun has reproduced."""
        trackers = (tracker for tracker in self._watched() if tracker.cause.is_open and not tracker.is_reproduced)
        return self._jobs(each for tracker in trackers for each in _other_seeds(tracker))

    def measurements(self) -> list[Job]:
        """Return the next round of failure rate measurements for the groups of this campaign run."""
        failure_groups = (group for group in causes_of(self._campaign_run.tally, lambda _: None) if group.failed)
        return self._jobs(each for group in failure_groups for each in _measurement(self._campaign_run, group))

    def repeat(self, row: ResultRow) -> RerunRow:
        """Add the rerun's example, purpose and test to a job's result."""
        rerun = self._begun.pop(row.number)
        return RerunRow(**asdict(row), of=rerun.of, repeats=rerun.repeats, test=rerun.test)

    def second(self, row: RerunRow) -> RerunRow:
        """Assign a new job number to a rerun that failed differently from the original run."""
        tests = len(self._campaign_run.plan.tests)
        return replace(row, number=next(self._turns) * tests + row.number % tests, repeats="second")

    def _watched(self) -> Iterator[FailureTracker]:
        return (tracker for tracker in self._campaign_run.watches if tracker.places and tracker.cause.failed)

    def _jobs(self, reruns: Iterable[_Wanted]) -> list[Job]:
        """Create jobs with negative numbers. As for planned jobs, `number % len(tests)` is the test's index."""
        tests, jobs = self._campaign_run.plan.tests, []
        for rerun in reruns:
            number = next(self._turns) * len(tests) + rerun.place
            self._begun[number] = rerun
            blames = rerun.repeats == "test" and rerun.test.plan is not None
            jobs.append(replace(tests[rerun.place], number=number, test=rerun.test, coverage=False, blames=blames))
        return jobs


def measured(campaign_run: CampaignRun, example: ResultRow, group: FailureGroup) -> tuple[int, int]:
    """Return the failure count and the run count of an example's fault schedule with other seeds."""
    rows = [row for row in campaign_run.repeats if row.repeats == "measure" and row.of == str(example.number)]
    names = {part.group.name for part in group.parts}
    return sum(row.name in names for row in rows if row.found_by), len(rows)


def with_plan(test: Test) -> Test:
    """Pin the fault schedule that the test's seed generates. If generation fails, return the test unchanged."""
    with suppress(SplitbrainError):
        return replace(test, plan=plan_of(test))
    return test


def _examples(tracker: FailureTracker) -> Iterator[_Wanted]:
    done = {row.of for row in tracker.repeats if row.repeats == "example"}
    is_open = tracker.cause.is_open
    examples = tracker.cause.examples if is_open else tracker.cause.examples[:1]
    for example in examples:
        test = tracker.updated(example.test)
        if example.key in done or test is None:
            continue
        if not is_open and Job(test=test).alone:
            continue
        seeded = replace(test, plan=None)
        if with_plan(seeded) == test:
            test = seeded  # Preferred, because a command line can reproduce it.
        yield _Wanted(example.key, "example", tracker.nearest(example.test), test)


def _other_seeds(tracker: FailureTracker) -> Iterator[_Wanted]:
    """Yield the next round. Real-time reruns are slow: they get one round, and only if no test covers the group."""
    group = tracker.with_repeats()
    example = tracker.cause.examples[0]
    done = group.repeats.tried - tracker.cause.repeats.tried
    limit = max(MOST, tracker.about.plan.size or inf)  # A plan without a size has a time limit instead.
    if done >= limit or (done >= ROUND and is_gone(group)):
        return

    index = tracker.nearest(example.test)
    test = tracker.updated(example.test)
    current = tracker.about.plan.tests[index]
    first_seed = FIRST_SEED + group.repeats.tried
    seed_count = int(min(_round_size(done), limit - done))
    seeds = range(first_seed, first_seed + seed_count)
    if test is None or tracker.is_stuck:
        if not current.alone:
            yield from (_Wanted(example.key, "test", index, _anew(current.test, seed, example.test)) for seed in seeds)
    elif not Job(test=test).alone or (done < ROUND and not tracker.looking(group.samples[0])):
        stored = with_plan(test)
        yield from (_Wanted(example.key, "plan", index, replace(stored, seed=seed)) for seed in seeds)


def _anew(test: Test, seed: int, example: Mapping[str, Any]) -> Test:
    """Adapt a current test to replace an example. It targets all crash points, as the example's may have moved."""
    test = replace(test, seed=seed)
    stored_plan = example.get("plan", {})
    strategy = STRATEGIES[strategy_name(stored_plan)]
    return strategy.renewed(test, stored_plan) if strategy.applies(test) else test


def _measurement(campaign: CampaignRun, group: FailureGroup) -> Iterator[_Wanted]:
    example = group.examples[0]
    job = campaign.plan.job_of(example)
    failures, runs = measured(campaign, example, group)
    is_complete = runs >= ROUND and (failures >= MEASURED or runs >= campaign.tally.count // 10)
    if job.alone or is_complete:
        return

    test = with_plan(job.test)
    index = example.number % len(campaign.plan.tests)
    for offset in range(_round_size(runs)):
        yield _Wanted(str(example.number), "measure", index, replace(test, seed=FIRST_SEED + runs + offset))


def _round_size(done: int) -> int:
    """Return the number of seeds that completes the first round, or else doubles the total."""
    return max(ROUND - done, done)
