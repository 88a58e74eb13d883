"""Searches for a seed whose run a test needs, because no seed keeps its faults when the planner changes.

A search is for runs that are common: at least about one seed in ten. A rarer run belongs into stored_plans.py.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import cycle

from splitbrain import RunResult, System, Test, run
from splitbrain.bench.definition import catalogue

SEEDS = 300
"""A run that one seed in thirty gives is missed by one search in 26,000."""


def failing(system: str | System, **options: object) -> RunResult:
    """The first run that is invalid."""
    return first(seeds(system, **options), lambda result: result.grade == "invalid")


def passing(system: str | System, **options: object) -> RunResult:
    """The first run that is valid. Runs that prove nothing are skipped, and one that fails is an AssertionError."""
    result = first(seeds(system, **options), lambda result: not is_inconclusive(result))
    assert result, result
    return result


def first(tests: Iterable[Test], wanted: Callable[[RunResult], object]) -> RunResult:
    """The first of the runs that is wanted. Raises AssertionError if there is none."""
    for result in map(run, tests):
        if wanted(result):
            return result
    raise AssertionError("no seed gives the run that this test needs")


def seeds(system: str | System, count: int = SEEDS, **options: object) -> Iterator[Test]:
    """The test with each seed from 0."""
    return (Test(system, seed=seed, **options) for seed in range(count))


def seeds_and_workloads(system: str, bug: str, count: int = SEEDS) -> Iterator[Test]:
    """Tests of a planted bug with each seed from 0. The workloads of the system take turns."""
    workloads = cycle(catalogue.system(system).workloads)
    return (Test(system, bug=bug, seed=seed, workload=next(workloads)) for seed in range(count))


def is_inconclusive(result: RunResult) -> bool:
    """Whether the faults had no effect or left no client served, which happens to correct systems too."""
    return result.grade in ("inert", "vacuous")
