"""Estimates how many seeds another campaign run needs to resolve a failure group, if its bug is fixed.

Each seed adds one run of every test, and allows as many reruns of the group's example (reruns.py). Not all of these
count in full: some are inconclusive, and some are short. The estimate assumes that they count as they did today.
It is only advice. Whether the group is resolved depends on the runs that actually pass (resolution.py).
"""

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from ...checking.command_result import RUNS_PER_INCONCLUSIVE
from .failure_db import Sample, TrackedFailure
from .reruns import rerun_limit
from .resolution import Outcome, is_resolved, with_passes
from .tracker import FailureTracker

SAFETY_FACTOR: Final = 1 - 1 / RUNS_PER_INCONCLUSIVE["campaign"]
"""Allows for as many further inconclusive runs as a passing campaign may have."""
UNREACHABLE_SEEDS: Final = 10**9


def seeds_to_resolve(
    tracker: FailureTracker, tracked: TrackedFailure, outcomes: Mapping[int, Sequence[Outcome]]
) -> int | None:
    """Return the number of new seeds, or None if no number suffices. `tracked` includes today's passes."""
    passes_per_seed = [
        sum(_passes_per_run(sample, outcomes[index]) for index in indices)
        for sample, indices in tracker.tests_by_sample()
    ]
    before, now = tracker.tracked.rerun_counts, tracked.rerun_counts
    reruns_today = max(1, now.tried - before.tried)

    def is_enough(seeds: int) -> bool:
        samples = tuple(
            replace(sample, passes=sample.passes + SAFETY_FACTOR * seeds * rate)
            for sample, rate in zip(tracked.samples, passes_per_seed, strict=True)
        )
        scale = SAFETY_FACTOR * rerun_limit(tracker, seeds * len(tracker.metadata.plan.tests)) / reruns_today
        reruns = replace(
            now,
            passes=now.passes + int(scale * (now.passes - before.passes)),
            test_passes=now.test_passes + int(scale * (now.test_passes - before.test_passes)),
        )
        return is_resolved(replace(tracked, samples=samples, rerun_counts=reruns))

    seeds = bisect_left(range(UNREACHABLE_SEEDS), True, lo=1, key=is_enough)
    return None if seeds == UNREACHABLE_SEEDS else seeds


def _passes_per_run(sample: Sample, outcomes: Sequence[Outcome]) -> float:
    """Return what one run of a test adds to the sample's passes on average, if its seed is new."""
    counted, _ = with_passes(replace(sample, passes=0, passed_seeds=()), outcomes)
    return counted.passes / max(1, len(outcomes))
