"""Finds a time in the fault phase in which a healthy cluster served no client for longer than it may.

A cluster is *healthy* at its start, and again once no fault has been active for a whole liveness bound. Two kinds of
`Period` have a limit on the time without service:

    a calm      no fault is active                                   the liveness bound
    an outage   one fault takes a minority of a healthy cluster      three times `failover`, or else the liveness bound

An outage shows a slow failover, and also a replica that has not caught up, because the majority then needs it.

The rule must hold for any requests, since shrinking removes them. A request that a follower rejects shows nothing. So
every remaining server must have had a request after the limit, with the full timeout.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import FILE_ERRORS, KILLS, type_of
from splitbrain.nemesis.fault import Effect, Unit
from splitbrain.nemesis.faults.stops import max_unavailable, tolerated_absences
from splitbrain.nemesis.topology import split
from splitbrain.reports.formatting.text import duration
from splitbrain.reports.model.record import Liveness
from splitbrain.support.lists import listed
from splitbrain.systems.database import NONVOTER, READS
from splitbrain.systems.system import FaultModel
from splitbrain.systems.traits import promises_progress

from .run_metrics import RunMetrics

FAILOVERS_PER_OUTAGE: Final = 3
REQUESTS: Final = (*READS, "write", "put", "set", "append", "cas")
"""Other operations, such as acquiring a lock, may wait for another client."""
OUTAGES: Final = {"kill": "down", "crash": "down", "pause": "paused", "partition": "isolated"}
MIN_CLIENTS: Final = 3
"""This many clients must have tried, if their servers are unknown."""


class Period(NamedTuple):
    """`away` are the servers that the fault of an outage has taken."""

    start: int
    end: int
    limit: int
    fault: Effect | None = None
    away: tuple[str, ...] = ()


def outage_limit(model: FaultModel) -> int:
    """Return how long a healthy cluster may be unavailable while a minority is away."""
    return FAILOVERS_PER_OUTAGE * (model.failover or 0) or model.liveness or 0


def declares_availability(model: FaultModel, groups: Iterable[str]) -> bool:
    """Whether the declaration says that the system serves every key without a minority of these groups.

    Otherwise the absent servers may be the only ones that have a key. Then only a key that the run has written without
    them must be served.
    """
    if all(max_unavailable(model.tolerance(group)) for group in groups):
        return True
    return bool(model.failover) and len(model.groups) == 1


def missed_progress(run: RunMetrics, contacts: Sequence[str]) -> Liveness | None:
    """Return the first violation. `contacts` has the server of each client thread, or is empty if that is unknown."""
    if run.test.beyond_tolerance or run.finished.summary.lost or not promises_progress(run.system):
        return None
    model = run.system.fault_model
    successes = sorted(op.completed or 0 for op in run.finished.history.operations if _was_answered(op))
    shortest_limit = min(outage_limit(model), model.liveness or 0)
    gaps = [(start, end) for start, end in pairwise((*successes, run.faults_end)) if end - start > shortest_limit]
    for gap_start, gap_end in gaps:
        for period in _periods(run):
            start, end = max(period.start, gap_start), min(period.end, gap_end)
            unserved = _unserved(run, start, end) if end - start > period.limit else []
            is_unserved = bool(unserved) and _has_tried_everywhere(run, period, unserved, contacts)
            if is_unserved and (period.fault is None or _is_promised(run, period, unserved[0])):
                return _violation(run, period, unserved)
    return None


def with_suspect(liveness: Liveness, run: RunMetrics, away: Sequence[str]) -> Liveness:
    """Name the remaining server that a fault has hit last. In a shrunk run, it is the one that has not caught up."""
    since = liveness.since or 0
    earlier = [effect for effect in run.effective_faults if effect.stopped is not None and effect.stopped <= since]
    units = {unit.fault.unit: unit for unit in run.finished.summary.units}
    groups = {run.groups[name] for name in away}
    for effect in sorted(earlier, key=lambda effect: -(effect.stopped or 0)):
        hit = units[effect.unit].chosen if effect.family == "partition" else effect.targets
        if suspects := [name for name in hit if run.groups.get(name) in groups and name not in away]:
            note = f"the last earlier fault of the remaining servers ({effect.family}) hit {listed(suspects)}"
            return replace(liveness, sentence=f"{liveness.sentence}; {note}", notes=(*liveness.notes, note))
    return liveness


def _periods(run: RunMetrics) -> Iterator[Period]:
    model, summary = run.system.fault_model, run.finished.summary
    assert model.liveness is not None
    disturbances = sorted(_disturbances(run), key=lambda each: each[:2])
    next_starts = (*(start for start, _, _ in disturbances[1:]), run.faults_end)
    calm_since, healthy_at = None, summary.started_at + model.repair
    for (start, stop, effect), next_start in zip(disturbances, next_starts, strict=False):
        if effect is not None and start >= healthy_at and (away := _taken_by(run, effect)):
            end = min(stop, next_start, summary.undone_at.get(effect.unit, stop))
            yield Period(start, end, outage_limit(model), effect, away)
        calm_since = max(calm_since or stop, stop)
        healthy_at = calm_since + max(model.liveness, model.repair)
        yield Period(calm_since, next_start, model.liveness)


def _disturbances(run: RunMetrics) -> Iterator[tuple[int, int, Effect | None]]:
    """Yield the start and the end of each fault of the fault phase, and of whatever else may keep a server away."""
    end = run.faults_end
    begun = [effect for effect in run.finished.effects if effect.started is not None and effect.started < end]
    for effect in begun:
        start, stop = effect.started or 0, min(end, effect.stopped or end)
        if type_of(effect.family).loses_durable_data:
            stop = end
        elif effect.family in FILE_ERRORS and effect.count:  # Its server may refuse requests until it restarts.
            restarts = (each for each in begun if each.family in KILLS and {*each.targets} >= {*effect.targets})
            stop = min((each.started or 0 for each in restarts if (each.started or 0) >= stop), default=end)
        yield start, stop, effect
    yield from ((start, stop, None) for start, stop in run.finished.runtime.backoffs if start < end)
    yield from ((crash.time, crash.time, None) for crash in run.finished.summary.crashes if crash.time < end)


def _taken_by(run: RunMetrics, effect: Effect) -> tuple[str, ...]:
    """Return the servers that the fault has stopped, or has cut off from all others and left nothing else cut."""
    unit = next((unit for unit in run.finished.summary.units if unit.fault.unit == effect.unit), None)
    if unit is None or effect.family not in OUTAGES:
        return ()
    return unit.nodes or (unit.chosen if _is_isolation(unit, [*run.groups]) else ())


def _is_isolation(partition: Unit, servers: Sequence[str]) -> bool:
    others = [name for name in servers if name not in partition.chosen]
    return {*partition.chosen} <= {*servers} and {*partition.grudge} == {*split(partition.chosen, others)}


def _was_answered(op: Operation) -> bool:
    return op.outcome == "ok" or (op.outcome == "fail" and not op.error)  # The latter is a `cas` that does not match.


def _unserved(run: RunMetrics, start: int, end: int) -> list[Operation]:
    within = (op for op in run.operations if op.invoked >= start and op.completed is not None and op.completed <= end)
    return [op for op in within if op.f in REQUESTS and not _was_answered(op)]


def _has_tried_everywhere(
    run: RunMetrics, period: Period, unserved: Sequence[Operation], contacts: Sequence[str]
) -> bool:
    timeouts, full_timeout = run.finished.summary.timeouts, run.test.timeout
    late = [op for op in unserved if op.invoked >= unserved[0].invoked + period.limit]
    threads = {op.process % run.test.clients for op in late if timeouts.get(op.index, full_timeout) >= full_timeout}
    if not contacts:
        return len(threads) >= MIN_CLIENTS
    groups = run.system.database.groups if run.system.database else {}
    with_clients = {name for name, group in run.groups.items() if not groups or groups[group].clients}
    return with_clients.difference(period.away) <= {contacts[thread] for thread in threads}


def _is_promised(run: RunMetrics, outage: Period, request: Operation) -> bool:
    model = run.setup.fault_model
    nonvoters = _nonvoters(run, outage.start)
    groups = {run.groups[name] for name in outage.away}
    for group in groups:
        voters = [name for name in run.groups if run.groups[name] == group and name not in nonvoters]
        if not 0 < tolerated_absences(model, group, len(voters)) >= len({*voters}.intersection(outage.away)):
            return False
    return declares_availability(model, groups) or _dispensable(run, request).issuperset(outage.away)


def _nonvoters(run: RunMetrics, time: int) -> set[str]:
    servers = run.finished.runtime.servers
    spans = sorted(servers.roles if servers else run.finished.runtime.roles, key=lambda span: span.start)
    latest = {span.server: span.role for span in spans if span.start <= time}
    return {name for name, role in latest.items() if role == NONVOTER}


def _dispensable(run: RunMetrics, request: Operation) -> set[str]:
    """Return the servers without which the request's key has been written. An isolated one may still serve clients."""
    finished = run.finished
    asked = finished.runtime.servers.asked if finished.runtime.servers else {}
    writes = [op for op in run.operations if op.key == request.key and op.f not in READS and op.outcome == "ok"]
    servers: set[str] = set()
    for effect in finished.effects:
        start, end = effect.started or 0, finished.summary.undone_at.get(effect.unit, 0)
        during = [op for op in writes if start < op.invoked and (op.completed or 0) < end]
        away = _taken_by(run, effect) if during else ()
        if effect.family != "partition" or any(asked.get(op.index) not in (None, *away) for op in during):
            servers.update(away)
    return servers


def _violation(run: RunMetrics, period: Period, unserved: Sequence[Operation]) -> Liveness:
    since, until = unserved[0].invoked, max(op.completed or 0 for op in unserved)
    length = duration(until - since)
    summary = f"no client was served for {length}, although no fault was active"
    calm = Liveness(
        promised=True, met=False, sentence=summary, summary=summary, since=since, until=until, reason="calm"
    )
    if period.fault is None:
        return calm
    groups = {run.groups[name] for name in period.away}
    remaining = [name for name, group in run.groups.items() if group in groups and name not in period.away]
    state = OUTAGES[period.fault.family]
    declaration = "three times `failover`" if run.system.fault_model.failover else "`liveness`"
    summary = (
        f"{listed(remaining)} served no client for {length}, with {listed(period.away)} {state}; "
        f"the limit is {duration(period.limit)}, which is {declaration}"
    )
    problem = "no service from a majority"
    outage = replace(calm, sentence=summary, summary=summary, reason="outage", problem=problem, unit=period.fault.unit)
    return with_suspect(outage, run, period.away)
