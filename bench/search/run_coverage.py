"""Sums up the sites of a run, for the table of sites and for the summary of many runs."""

from splitbrain.nemesis.injection.point_kinds import family_at
from splitbrain.reports.metrics.crash_points import RunCoverage

from ..run import RunResult


def sites_of(result: RunResult) -> RunCoverage | None:
    """None if the run's world does not see the files of its servers."""
    stalled = tuple(each.place.site for each in result.record.effects if each.place and each.family == "stall")
    if not (result.moments or stalled):
        return None
    record, aim = result.record, result.plan.aim
    places = [effect.place for effect in record.effects if effect.place is not None and effect.family != "stall"]
    seen = {each.type for each in result.moments if each.moment == "point"}
    new = set() if aim is None else {site for site in seen - dict(aim.tried).keys() if family_at(site, aim)}
    return RunCoverage(
        seen=tuple(sorted(seen)),
        untried=len(new - {place.site for place in places}),
        operations=result.file_operations,
        tried=tuple(place.site for place in places),
        interrupted=tuple(sorted({place.operation for place in places})),
        stalled=stalled,
        blamed=result.plan.blamed,
        needs_earlier_faults=aim is not None and bool(aim.blamed) and not aim.only,
        has_sites=bool(result.file_operations),
    )
