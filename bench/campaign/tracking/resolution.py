"""Decides whether enough runs have passed to resolve a failure group that no rerun can confirm, as in real mode.

A rare bug often hides for a whole campaign run, so a few passes prove little. Suppose that 1 of 10 runs failed, and 190
have passed since. If nothing had changed, the one failure could have been any of the 200 runs. The chance that it is
among the first 10 is 10/200 = 0.05, which is just low enough. A bug that failed 3 of 3 runs needs only 3 passes:
3/6 × 2/5 × 1/4 = 0.05.

A group has one `Sample` per test: its `failures` in `runs` until the failure was last seen, and its `passes` since.
Repeating a deterministic seed adds no evidence, so the sample also has the counted seeds, as (start, stop) ranges.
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
UNREACHABLE_SEEDS: Final = 10**9


class Outcome(NamedTuple):
    """One run of a test. `signature` is None if it passed, and `seed` is None if the run is not deterministic."""

    seed: int | None
    operations: int
    signature: FailureSignature | None


def is_resolved(tracked: TrackedFailure) -> bool:
    """Return whether the passes since the last failure would be unlikely if the bug were still present."""
    p_value = prod(chance_of_none(sample.failures, sample.runs, sample.passes) for sample in tracked.samples)
    return round(p_value, 9) <= SIGNIFICANCE_LEVEL  # Rounding keeps an exact 1/20 from exceeding it.


def missing_passes(tracked: TrackedFailure) -> int:
    """Return how many more passes of the test with the highest failure rate would resolve the group."""
    best = max(tracked.samples, key=lambda sample: sample.failures / sample.runs)
    return missing_seeds(tracked, [float(sample is best) for sample in tracked.samples]) or 0


def missing_seeds(tracked: TrackedFailure, passes_per_seed: Sequence[float]) -> int | None:
    """Return the number of seeds that resolves the group if each adds these passes to its samples, or None."""

    def is_enough(seeds: int) -> bool:
        gains = zip(tracked.samples, passes_per_seed, strict=True)
        samples = tuple(replace(sample, passes=sample.passes + seeds * gain) for sample, gain in gains)
        return is_resolved(replace(tracked, samples=samples))

    seeds = bisect_left(range(UNREACHABLE_SEEDS), True, key=is_enough)
    return None if seeds == UNREACHABLE_SEEDS else seeds


def passes_per_run(sample: Sample, outcomes: Sequence[Outcome]) -> float:
    """Return what one run of a test adds to the sample's passes on average, if its seed is new."""
    counted, _ = with_passes(replace(sample, passes=0, passed_seeds=()), outcomes)
    return counted.passes / max(1, len(outcomes))


def chance_of_none(failures: int, runs_before: int, runs_now: float) -> float:
    """Return the probability that all failures fall into the earlier runs by chance (Fisher's exact test)."""
    return prod((runs_before - index) / (runs_before + runs_now - index) for index in range(failures))


def with_failures(sample: Sample, outcomes: Sequence[Outcome], signatures: Container[FailureSignature]) -> Sample:
    """Update a sample after the failure occurred. Earlier passes now count as runs with the bug present."""
    passes = round(sample.passes)
    seeds = _merge_ranges(*sample.seeds, *sample.passed_seeds)
    # The operations of those passes were not stored, so assume the average length.
    operations = sample.operations + passes * sample.operations // max(1, sample.runs)
    new_runs = _uncounted(outcomes, seeds)
    new_failures = sum(outcome.signature in signatures for outcome in new_runs)
    failures = max(1, sample.failures + new_failures)  # The only failure may have been in a rerun.
    return Sample(
        test=sample.test,
        failures=failures,
        runs=max(failures, sample.runs + passes + len(new_runs)),
        operations=operations + sum(run.operations for run in new_runs),
        seeds=_merge_ranges(*seeds, *_seed_ranges(outcomes)),
    )


def with_passes(sample: Sample, outcomes: Sequence[Outcome]) -> tuple[Sample, int]:
    """Update a sample after a campaign run without the failure. Also return the number of new passes.

    Short runs have less chance to fail. If they average under half the earlier length, they are weighted by it: after
    runs of 1,000 operations, 20 passes of 100 operations count as 2.
    """
    passed = [run for run in _uncounted(outcomes, sample.passed_seeds) if run.signature is None]
    full_length_runs = sum(run.operations for run in passed) * sample.runs / (sample.operations or 1)
    weighted_passes = full_length_runs if sample.operations and full_length_runs < len(passed) / 2 else len(passed)
    seeds = _merge_ranges(*sample.passed_seeds, *_seed_ranges(outcomes))
    return replace(sample, passes=sample.passes + weighted_passes, passed_seeds=seeds), len(passed)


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
