"""Decides whether enough runs have passed for a failure group to count as resolved.

A rare bug often hides for a whole campaign run. So the passes since its last failure are compared with its earlier
failure rate: a bug that failed 3 of 3 runs needs 3 passes, but one that failed 1 of 10 needs 190.

A group has one `Sample` per test: its `failures` in `runs` until the failure was last seen, and its `passes` since.
"""

from bisect import bisect_left
from collections.abc import Container, Sequence
from math import prod
from typing import Final, NamedTuple

from msgspec.structs import replace

from ..grouping.signature import FailureSignature
from .failure_db import Sample, Seeds, TrackedFailure

SIGNIFICANCE_LEVEL: Final = 0.05
"""The p-value at or below which a group is resolved."""


class Outcome(NamedTuple):
    """One run of a test. `signature` is None if it passed, and `seed` is None if the run is not deterministic."""

    seed: int | None
    operations: int
    signature: FailureSignature | None


def is_resolved(tracked: TrackedFailure) -> bool:
    """Return whether the passes since the last failure would be unlikely if the bug were still present."""
    return round(_p_value(tracked), 9) <= SIGNIFICANCE_LEVEL  # Rounding keeps an exact 1/20 from exceeding it.


def missing_passes(tracked: TrackedFailure) -> int:
    """Return how many more passes of the test with the highest failure rate would resolve the group."""
    best = max(tracked.samples, key=lambda each: each.failures / each.runs)

    def is_enough(more: int) -> bool:
        samples = tuple(replace(each, passes=each.passes + more) if each is best else each for each in tracked.samples)
        return is_resolved(replace(tracked, samples=samples))

    # The upper bound suffices even for a single failure, where p = runs / (runs + passes).
    return bisect_left(range(round(best.runs / SIGNIFICANCE_LEVEL)), True, key=is_enough)


def chance_of_none(failures: int, runs_before: int, runs_now: float) -> float:
    """Return the probability that all failures fall into the earlier runs by chance (Fisher's exact test)."""
    return prod((runs_before - index) / (runs_before + runs_now - index) for index in range(failures))


def with_failures(sample: Sample, outcomes: Sequence[Outcome], signatures: Container[FailureSignature]) -> Sample:
    """Update a sample after the failure occurred. Earlier passes now count as runs with the bug present."""
    passes = round(sample.passes)
    seeds = _merge_ranges(*sample.seeds, *sample.passed_seeds)
    # The operations of those passes were not stored, so assume the average length.
    operations = sample.operations + passes * sample.operations // max(1, sample.runs)
    fresh = _uncounted(outcomes, seeds)
    new_failures = sum(outcome.signature in signatures for outcome in fresh)
    failures = max(1, sample.failures + new_failures)  # The only failure may have been in a rerun.
    return Sample(
        test=sample.test,
        failures=failures,
        runs=max(failures, sample.runs + passes + len(fresh)),
        operations=operations + sum(each.operations for each in fresh),
        seeds=_merge_ranges(*seeds, *_seed_ranges(outcomes)),
    )


def with_passes(sample: Sample, outcomes: Sequence[Outcome]) -> tuple[Sample, int]:
    """Update a sample after a campaign run without the failure. Also return the number of new passes.

    Runs that average under half the operations of the earlier ones are weighted by their length.
    """
    passed = [each for each in _uncounted(outcomes, sample.passed_seeds) if each.signature is None]
    # The number of runs of the earlier average length that these operations amount to.
    by_length = sum(each.operations for each in passed) * sample.runs / (sample.operations or 1)
    weight = by_length if sample.operations and by_length < len(passed) / 2 else len(passed)
    seeds = _merge_ranges(*sample.passed_seeds, *_seed_ranges(outcomes))
    return replace(sample, passes=sample.passes + weight, passed_seeds=seeds), len(passed)


def _p_value(tracked: TrackedFailure) -> float:
    """Return the product of the p-values of each test, and of the example's fault schedule with other seeds.

    If that schedule never failed with other seeds, its passes count for its test instead. They are discounted if it may
    fail less often than the test: no failure in n runs is treated as half a failure in n + 1.
    """
    reruns = tracked.rerun_counts
    first, *others = tracked.samples  # The first sample is that of the example's test.
    weight = 0.0
    if not reruns.failures:
        runs_per_failure = first.runs / first.failures
        weight = min(1.0, runs_per_failure / 2 / (reruns.runs + 1))
    first = replace(first, passes=first.passes + reruns.test_passes + weight * reruns.passes)
    of_tests = prod(chance_of_none(each.failures, each.runs, each.passes) for each in (first, *others))
    return of_tests * chance_of_none(reruns.failures, reruns.runs, reruns.passes)


def _uncounted(outcomes: Sequence[Outcome], counted: Seeds) -> list[Outcome]:
    return [
        outcome
        for outcome in outcomes
        if outcome.seed is None or not any(start <= outcome.seed < stop for start, stop in counted)
    ]


def _seed_ranges(outcomes: Sequence[Outcome]) -> list[tuple[int, int]]:
    return [(each.seed, each.seed + 1) for each in outcomes if each.seed is not None]


def _merge_ranges(*ranges: tuple[int, int]) -> Seeds:
    joined: list[tuple[int, int]] = []
    for first, end in sorted(ranges):
        if joined and first <= joined[-1][1]:
            joined[-1] = joined[-1][0], max(end, joined[-1][1])
        else:
            joined.append((first, end))
    return tuple(joined)
