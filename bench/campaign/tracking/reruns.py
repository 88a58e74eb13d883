"""Plans the reruns that show whether a failure of an earlier campaign run still occurs.

Suppose that seed 17 lost a write yesterday, and was stored as an *example* of its failure group. Each rerun has one of
these purposes:

    "example"  Run seed 17 again. A pass may mean a fix, or only that an edit has changed the timing.
    "plan"     So if it passes, run its variations: the same faults at rescaled times, with other seeds.
    "test"     If the example no longer gives a verdict, run the most similar current test instead.
    "measure"  After today's tests, run such variations of each failure. The more often they fail, the
               fewer passes will be needed to confirm a fix. This cannot wait, because the fix removes the bug.

Reruns come in rounds. Each round depends only on earlier rows, so a resumed campaign continues where it stopped. A
*tracker* follows one stored group, which is *open* until it is resolved.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import count
from math import inf
from typing import Any, Final, NamedTuple

from msgspec.structs import asdict, replace

from splitbrain.errors import SplitbrainError
from splitbrain.reports.metrics.search_cost import SearchCost

from ...definition.choices import stands_for_walks
from ...definition.recorded_walk import repeats_walk
from ...definition.test import Test
from ...regression.variations import variation
from ...runner.plan_kind import strategy_name
from ...runner.preparation import plan_of
from ...search.strategies import STRATEGIES
from ..execution.job import Job
from ..execution.row import RerunPurpose, RerunRow, ResultRow
from ..grouping.failure_groups import FailureGroup, failure_groups_of
from ..grouping.tally import SignatureBucket
from .campaign_run import CampaignRun
from .resolution import chance_of_none, is_resolved, is_significant
from .tracker import FailureTracker

FIRST_SEED: Final = 1_000_000
"""The first rerun seed, far from the seeds of the planned tests."""
FIRST_ROUND_SEEDS: Final = 8
"""The number of seeds in the first round. Each later round doubles the total."""
MAX_SEEDS: Final = 32
"""The seed limit per group and campaign run. A plan with more runs raises the limit to its size."""
ENOUGH_FAILURES: Final = 3
"""A measurement stops after the round that reaches this many failures. More would be more precise, but take longer."""


class _Rerun(NamedTuple):
    """A pending rerun. `test_index` is the index of the planned test whose limits it uses."""

    of: str  # the key of a stored example, or the job number of a new one
    purpose: RerunPurpose
    test_index: int
    test: Test
    is_dense: bool = False


class RerunJobs:
    """Produces rerun jobs, one round per call. An empty round means that the phase is complete."""

    def __init__(self, campaign_run: CampaignRun) -> None:
        self._campaign_run = campaign_run
        self._pending: dict[int, _Rerun] = {}
        test_count = len(campaign_run.plan.tests)
        # -1, -2, …, continuing below the reruns of earlier sessions. `_jobs` turns these into job numbers.
        self._negative_numbers = count(
            min((row.number // test_count for row in campaign_run.reruns), default=0) - 1, -1
        )

    def examples(self) -> list[Job]:
        """Return jobs for the examples of open groups, and for each resolved group's first example if simulated."""
        return self._jobs(rerun for tracker in self._active_trackers() for rerun in _examples(tracker))

    def other_seeds(self) -> list[Job]:
        """Return the next round for the open groups that no rerun has reproduced."""
        trackers = (
            tracker for tracker in self._active_trackers() if tracker.tracked.is_open and not tracker.is_reproduced
        )
        return self._jobs(rerun for tracker in trackers for rerun in _other_seeds(tracker))

    def measurements(self) -> list[Job]:
        """Return the next round of failure rate measurements for the groups of this campaign run."""
        failure_groups = (  # No example is saved yet, so there are no directories to look up.
            group for group in failure_groups_of(self._campaign_run.tally, lambda _: None) if group.failed
        )
        return self._jobs(rerun for group in failure_groups for rerun in _measurement(self._campaign_run, group))

    def as_rerun_row(self, row: ResultRow) -> RerunRow:
        """Add the rerun's example, purpose and test to a job's result."""
        rerun = self._pending.pop(row.number)
        return RerunRow(**asdict(row), of=rerun.of, purpose=rerun.purpose, test=rerun.test)

    def as_secondary_failure(self, row: RerunRow) -> RerunRow:
        """Assign a new job number to a rerun that failed differently from the original run."""
        test_count = len(self._campaign_run.plan.tests)
        return replace(
            row, number=next(self._negative_numbers) * test_count + row.number % test_count, purpose="second"
        )

    def _active_trackers(self) -> Iterator[FailureTracker]:
        return (tracker for tracker in self._campaign_run.trackers if tracker.test_indices and tracker.tracked.failed)

    def _jobs(self, reruns: Iterable[_Rerun]) -> list[Job]:
        """Create jobs with negative numbers, which cannot collide with planned jobs.

        As for those, `number % len(tests)` is the test's index. With 3 tests, reruns of test 1 get -2, -5 and so on.
        """
        tests, jobs = self._campaign_run.plan.tests, []
        for rerun in reruns:
            number = next(self._negative_numbers) * len(tests) + rerun.test_index
            self._pending[number] = rerun
            job = replace(tests[rerun.test_index], number=number, test=rerun.test, coverage=False)
            if rerun.is_dense or stands_for_walks(rerun.test):
                jobs.append(replace(job, localizes=True, effort=SearchCost("dense")))
            elif rerun.purpose == "test":
                jobs.append(replace(job, localizes=rerun.test.plan is not None))
            else:
                jobs.append(replace(job, is_stored=True))
        return jobs


def measured_counts(campaign_run: CampaignRun, example: ResultRow, group: FailureGroup) -> tuple[int, int]:
    """Return the failure count and the run count of an example's fault schedule with other seeds."""
    rows = [row for row in campaign_run.reruns if row.purpose == "measure" and row.of == str(example.number)]
    names = {part.bucket.name for part in group.parts}
    return sum(row.name in names for row in rows if row.found_by), len(rows)


def skips_measurement(campaign: CampaignRun, bucket: SignatureBucket) -> bool:
    """Return whether a simulated failure is so frequent that one passing repeat of a small campaign resolves it.

    A large campaign always measures: that is cheap by comparison, and lets a short one confirm the fix. Known failures
    are measured too, because their reruns can reveal other bugs.
    """
    if bucket.known or _measurement_limit(campaign) > FIRST_ROUND_SEEDS:
        return False
    runs = campaign.tally.runs_of(bucket.tests)
    is_frequent = is_significant(chance_of_none(bucket.count, runs, runs))
    return is_frequent and not campaign.plan.job_of(bucket.examples[0]).is_real_time


def rerun_limit(tracker: FailureTracker, planned_runs: float) -> float:
    """Return how many other seeds a campaign run of this size may try for an open group."""
    tracked = tracker.tracked
    example_test = tracker.adapted_test(tracked.examples[0].test)
    is_still_planned = bool(tracker.equivalent_tests(tracked.samples[0]))
    if example_test is not None and not tracker.is_stuck:
        if Job(test=example_test).is_real_time:  # These are slow, so they only stand in for a test that was removed.
            return 0 if is_still_planned else FIRST_ROUND_SEEDS
        if tracked.rerun_counts.skipped and is_still_planned:  # A pass of the test itself counts for much more.
            return FIRST_ROUND_SEEDS
    return max(MAX_SEEDS, planned_runs)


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
        test = tracker.with_knobs_of(example, test)
        from_seed_only = replace(test, plan=None)
        if with_plan(from_seed_only) == test:
            test = from_seed_only  # The seed generates the same faults, so a command line can reproduce the run.
        yield _Rerun(example.key, "example", tracker.nearest(example.test), test)


def _other_seeds(tracker: FailureTracker) -> Iterator[_Rerun]:
    """Yield the group's next round of "plan" or "test" reruns, unless it is resolved or has used up its seeds."""
    group = tracker.with_reruns()
    example = tracker.tracked.examples[0]
    seeds_done = group.rerun_counts.tried - tracker.tracked.rerun_counts.tried  # in this campaign run
    limit = rerun_limit(tracker, tracker.metadata.plan.size or inf)  # A plan without a size has a time limit instead.
    if seeds_done >= limit or (seeds_done >= FIRST_ROUND_SEEDS and is_resolved(group)):
        return

    test_index = tracker.nearest(example.test)
    example_test = tracker.adapted_test(example.test)
    nearest_job = tracker.metadata.plan.tests[test_index]
    first_seed = FIRST_SEED + group.rerun_counts.tried
    seed_count = int(min(_round_size(seeds_done), limit - seeds_done))
    seeds = range(first_seed, first_seed + seed_count)
    if example_test is None or tracker.is_stuck:  # The example cannot run, or gives no verdict.
        if not nearest_job.is_real_time:
            current = tracker.with_knobs_of(example, nearest_job.test)
            is_dense = example_test is not None and repeats_walk(example_test) and STRATEGIES["dense"].applies(current)
            for seed in seeds:
                yield _Rerun(example.key, "test", test_index, _substitute_test(current, seed, example.test), is_dense)
    else:
        pinned = with_plan(tracker.with_knobs_of(example, example_test))
        yield from (_Rerun(example.key, "plan", test_index, variation(pinned, seed)) for seed in seeds)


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
    is_complete = runs >= FIRST_ROUND_SEEDS and (failures >= ENOUGH_FAILURES or runs >= _measurement_limit(campaign))
    if job.is_real_time or is_complete or skips_measurement(campaign, group.parts[0].bucket):
        return

    test = with_plan(job.test)
    index = example.number % len(campaign.plan.tests)
    for offset in range(_round_size(runs)):
        yield _Rerun(str(example.number), "measure", index, variation(test, FIRST_SEED + runs + offset))


def _measurement_limit(campaign: CampaignRun) -> int:
    """A schedule that rarely fails is given up once it has cost a tenth as many runs as the campaign itself."""
    return campaign.tally.count // 10


def _round_size(done: int) -> int:
    """Return the number of seeds that completes the first round, or else doubles the total."""
    return max(FIRST_ROUND_SEEDS - done, done)
