"""Plans the reruns that show whether a tracked failure still occurs.

- Before the tests: rerun the stored examples. If they pass, try the first one's fault schedule with other seeds.
- After the tests: try each observed failure's fault schedule with other seeds. Its failure rate determines how many
  passes will confirm a fix.

Reruns come in rounds. Each round depends only on earlier rows, so a resumed campaign continues where it stopped.

An *example* is a failed run of a group. A *tracker* follows one stored group, which is *open* until it is resolved.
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
from ..execution.row import RerunPurpose, RerunRow, ResultRow
from ..grouping.failure_groups import FailureGroup, failure_groups_of
from .campaign_run import CampaignRun
from .resolution import is_resolved
from .tracker import FailureTracker

FIRST_SEED: Final = 1_000_000
"""The first rerun seed, far from the seeds of the planned tests."""
FIRST_ROUND_SEEDS: Final = 8
"""The number of seeds in the first round. Each later round doubles the total."""
MAX_SEEDS: Final = 32
"""The seed limit per group and campaign run. A plan with more runs raises the limit to its size."""
ENOUGH_FAILURES: Final = 3
"""A measurement stops after the round that reaches this many failures, or a tenth of the campaign's run count."""


class _Rerun(NamedTuple):
    """A pending rerun. `test_index` is the index of the planned test whose limits it uses."""

    of: str  # the key of a stored example, or the job number of a new one
    purpose: RerunPurpose
    test_index: int
    test: Test


class RerunJobs:
    """Produces rerun jobs, one round per call. An empty round means that the phase is complete."""

    def __init__(self, campaign_run: CampaignRun) -> None:
        self._campaign_run = campaign_run
        self._pending: dict[int, _Rerun] = {}
        tests = len(campaign_run.plan.tests)
        # -1, -2, …, continuing below the reruns of earlier sessions. `_jobs` turns these into job numbers.
        self._negative_numbers = count(min((row.number // tests for row in campaign_run.reruns), default=0) - 1, -1)

    def examples(self) -> list[Job]:
        """Return jobs for the examples of open groups, and for each resolved group's first example if simulated."""
        return self._jobs(each for tracker in self._active_trackers() for each in _examples(tracker))

    def other_seeds(self) -> list[Job]:
        """Return the next round for the open groups that no rerun has reproduced."""
        trackers = (
            tracker for tracker in self._active_trackers() if tracker.tracked.is_open and not tracker.is_reproduced
        )
        return self._jobs(each for tracker in trackers for each in _other_seeds(tracker))

    def measurements(self) -> list[Job]:
        """Return the next round of failure rate measurements for the groups of this campaign run."""
        failure_groups = (  # No example is saved yet, so there are no directories to look up.
            group for group in failure_groups_of(self._campaign_run.tally, lambda _: None) if group.failed
        )
        return self._jobs(each for group in failure_groups for each in _measurement(self._campaign_run, group))

    def as_rerun_row(self, row: ResultRow) -> RerunRow:
        """Add the rerun's example, purpose and test to a job's result."""
        rerun = self._pending.pop(row.number)
        return RerunRow(**asdict(row), of=rerun.of, purpose=rerun.purpose, test=rerun.test)

    def as_secondary_failure(self, row: RerunRow) -> RerunRow:
        """Assign a new job number to a rerun that failed differently from the original run."""
        tests = len(self._campaign_run.plan.tests)
        return replace(row, number=next(self._negative_numbers) * tests + row.number % tests, purpose="second")

    def _active_trackers(self) -> Iterator[FailureTracker]:
        return (tracker for tracker in self._campaign_run.trackers if tracker.test_indices and tracker.tracked.failed)

    def _jobs(self, reruns: Iterable[_Rerun]) -> list[Job]:
        """Create jobs with negative numbers. As for planned jobs, `number % len(tests)` is the test's index."""
        tests, jobs = self._campaign_run.plan.tests, []
        for rerun in reruns:
            number = next(self._negative_numbers) * len(tests) + rerun.test_index
            self._pending[number] = rerun
            blames = rerun.purpose == "test" and rerun.test.plan is not None
            jobs.append(
                replace(tests[rerun.test_index], number=number, test=rerun.test, coverage=False, localizes=blames)
            )
        return jobs


def measured_counts(campaign_run: CampaignRun, example: ResultRow, group: FailureGroup) -> tuple[int, int]:
    """Return the failure count and the run count of an example's fault schedule with other seeds."""
    rows = [row for row in campaign_run.reruns if row.purpose == "measure" and row.of == str(example.number)]
    names = {part.bucket.name for part in group.parts}
    return sum(row.name in names for row in rows if row.found_by), len(rows)


def with_plan(test: Test) -> Test:
    """Pin the fault schedule that the test's seed generates. If generation fails, return the test unchanged."""
    with suppress(SplitbrainError):
        return replace(test, plan=plan_of(test))
    return test


def _examples(tracker: FailureTracker) -> Iterator[_Rerun]:
    done = {row.of for row in tracker.reruns if row.purpose == "example"}
    is_open = tracker.tracked.is_open
    examples = tracker.tracked.examples if is_open else tracker.tracked.examples[:1]
    for example in examples:
        test = tracker.adapted_test(example.test)
        if example.key in done or test is None:
            continue
        if not is_open and Job(test=test).is_real_time:
            continue
        seeded = replace(test, plan=None)
        if with_plan(seeded) == test:
            test = seeded  # Preferred, because a command line can reproduce it.
        yield _Rerun(example.key, "example", tracker.nearest(example.test), test)


def _other_seeds(tracker: FailureTracker) -> Iterator[_Rerun]:
    """Yield the next round. Real-time reruns are slow: they get one round, and only if no test covers the group."""
    group = tracker.with_reruns()
    example = tracker.tracked.examples[0]
    done = group.rerun_counts.tried - tracker.tracked.rerun_counts.tried  # in this campaign run
    limit = max(MAX_SEEDS, tracker.metadata.plan.size or inf)  # A plan without a size has a time limit instead.
    if done >= limit or (done >= FIRST_ROUND_SEEDS and is_resolved(group)):
        return

    index = tracker.nearest(example.test)
    test = tracker.adapted_test(example.test)
    current = tracker.metadata.plan.tests[index]
    first_seed = FIRST_SEED + group.rerun_counts.tried
    seed_count = int(min(_round_size(done), limit - done))
    seeds = range(first_seed, first_seed + seed_count)
    is_first_round = done < FIRST_ROUND_SEEDS
    if test is None or tracker.is_stuck:  # The example cannot run or gives no verdict, so use a current test instead.
        if not current.is_real_time:
            yield from (
                _Rerun(example.key, "test", index, _substitute_test(current.test, seed, example.test)) for seed in seeds
            )
    elif not Job(test=test).is_real_time or (is_first_round and not tracker.equivalent_tests(group.samples[0])):
        stored = with_plan(test)
        yield from (_Rerun(example.key, "plan", index, replace(stored, seed=seed)) for seed in seeds)


def _substitute_test(test: Test, seed: int, example: Mapping[str, Any]) -> Test:
    """Adapt a current test to replace an example. It targets all crash points, as the example's may have moved."""
    test = replace(test, seed=seed)
    stored_plan = example.get("plan", {})
    strategy = STRATEGIES[strategy_name(stored_plan)]
    return strategy.replan(test, stored_plan) if strategy.applies(test) else test


def _measurement(campaign: CampaignRun, group: FailureGroup) -> Iterator[_Rerun]:
    example = group.examples[0]
    job = campaign.plan.job_of(example)
    failures, runs = measured_counts(campaign, example, group)
    is_complete = runs >= FIRST_ROUND_SEEDS and (failures >= ENOUGH_FAILURES or runs >= campaign.tally.count // 10)
    if job.is_real_time or is_complete:
        return

    test = with_plan(job.test)
    index = example.number % len(campaign.plan.tests)
    for offset in range(_round_size(runs)):
        yield _Rerun(str(example.number), "measure", index, replace(test, seed=FIRST_SEED + runs + offset))


def _round_size(done: int) -> int:
    """Return the number of seeds that completes the first round, or else doubles the total."""
    return max(FIRST_ROUND_SEEDS - done, done)
