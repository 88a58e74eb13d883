"""Predicts when a search first reaches each feature (bench/search/features.py), by planning its runs.

The scheduler gets the recorded results of the finished runs. It assumes that a later run costs as much as the last one
of its strategy, so the prediction is exact for a schedule's fixed first runs, and an estimate after them.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from splitbrain.errors import SplitbrainError
from splitbrain.reports.metrics.crash_points import RunCoverage

from ...search.features import planned_features
from ...search.rotation import Variant
from ...search.scheduler import Scheduler
from .job import Job

HORIZON: Final = 300
"""The number of runs that are scheduled. Every schedule has used all its variants well before."""
PLANS_PER_VARIANT: Final = 2
"""Only a variant's first runs are planned in full. The second may have the moves that a search begins without."""


class Estimate(NamedTuple):
    """A feature needs `more` further runs. The next search makes them if it has `seeds` runs."""

    seeds: int
    more: int


@dataclass(frozen=True)
class Forecast:
    """The features that one test's search can have. Those that the options or the system rule out are absent."""

    upcoming: Mapping[str, Estimate] = field(default_factory=dict)
    attempted: frozenset[str] = frozenset()
    """The features of the plans of finished runs. A run may have ended before its feature had an effect."""
    pairs: tuple[tuple[str, str], ...] = ()
    """The activities and faults that its walks can combine."""
    never_tested: tuple[str, ...] = ()
    """The faults and activities that the system's declaration rules out, each with its remedy."""


@dataclass(frozen=True)
class Outlook:
    """The forecasts of each system's tests, except those with a fault schedule."""

    forecasts: Mapping[str, Sequence[Forecast]] = field(default_factory=dict)
    with_default_faults: frozenset[str] = frozenset()
    """The systems that have a test with the default selection of faults."""
    is_search: bool = True
    """False if the runs had only random faults, and the forecasts are for a search instead."""


def forecast(
    scheduler: Scheduler,
    outcomes: Mapping[int, tuple[int, RunCoverage]],
    plan: Callable[[int], Job],
    *,
    continues: bool,
    horizon: int = HORIZON,
) -> Forecast:
    """`scheduler` is unused so far, `plan` plans a run with it, and `outcomes` are as in `Scheduler.outcomes`.

    The next search either `continues` where this one stopped, or begins again.
    """
    upcoming: dict[str, Estimate] = {}
    attempted: set[str] = set()
    turns: Counter[Variant] = Counter()
    has_tried_crash_points = False
    more = 0
    for number in range(min(horizon, HORIZON)):
        variant = scheduler.variant_of(number)
        turns[variant] += 1
        # Servers are assumed to write files, until a crash-point run has shown whether they do.
        work, coverage = outcomes.get(number, (0, RunCoverage(has_sites=not has_tried_crash_points)))
        is_finished = number in outcomes
        more += not is_finished
        if turns[variant] <= PLANS_PER_VARIANT:
            for feature in _features(plan, number):
                if is_finished:
                    attempted.add(feature)
                elif feature not in attempted and feature not in scheduler.position.settled:
                    upcoming.setdefault(feature, Estimate(more if continues else number + 1, more))
        has_tried_crash_points |= work > 0 and variant.kind == "aimed"
        scheduler.learn(number, work, coverage)

    avoided = {name for _, coverage in outcomes.values() for name in coverage.avoided}
    return Forecast(
        {feature: estimate for feature, estimate in upcoming.items() if feature not in avoided},
        frozenset(attempted - avoided),
    )


def _features(plan: Callable[[int], Job], number: int) -> list[str]:
    with suppress(SplitbrainError):  # The system refuses the run's settings, so it would test nothing.
        job = plan(number)
        if job.effort is not None:
            return [*planned_features(job.test, job.effort)]
    return []
