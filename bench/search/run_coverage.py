"""Summarizes the crash and suspension points of a run, for the coverage table and the multi-seed summary.

A *site* is the name of such a point. An effect has a `place` if its fault began at one, and "stall" is a suspension.
"""

from splitbrain.nemesis.family import KILLS
from splitbrain.nemesis.injection.point_kinds import coverage_key, family_at
from splitbrain.reports.metrics.crash_points import RunCoverage

from ..pipeline.run import RunResult


def coverage_of(result: RunResult) -> RunCoverage | None:
    """Return the run's coverage, or None if it has no trigger events or suspended threads."""
    stalled = tuple(effect.place.site for effect in result.record.effects if effect.place and effect.family == "stall")
    if not (result.moments or stalled):
        return None
    record, aim = result.record, result.plan.aim
    points = [effect.place for effect in record.effects if effect.place is not None and effect.family in KILLS]
    # `moments` has the events at which a fault could have begun. The `type` of a "point" event is its site.
    seen = {trigger.type for trigger in result.moments if trigger.moment == "point"}
    # The sites that no earlier run tried, and for which this run has a fault type.
    new = set() if aim is None else {site for site in seen - dict(aim.tried).keys() if family_at(site, aim)}
    return RunCoverage(
        seen=tuple(sorted(seen)),
        untried=len(new - {point.site for point in points}),
        operations=result.file_operations,
        tried=tuple(coverage_key(point.site, in_upgrade=point.in_upgrade) for point in points),
        interrupted=tuple(sorted({point.operation for point in points})),
        stalled=stalled,
        blamed=result.plan.blamed,
        # The failure was traced to the `blamed` sites, but faults at `only` those did not reproduce it.
        needs_earlier_faults=aim is not None and bool(aim.blamed) and not aim.only,
        has_sites=bool(result.file_operations),
        first_start=result.timing.first_start,
    )


def pairs_of(result: RunResult) -> list[str]:
    """Name the moment and the move of each fault of a walk that had an effect."""
    pairs = result.timing.walk.pairs if result.timing.walk else {}
    return [pairs[effect.unit] for effect in result.record.effects if effect.count and effect.unit in pairs]
