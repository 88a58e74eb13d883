"""Selects the faults and leader changes that are most likely relevant to a counterexample.

For example, n1 acknowledges a write, a partition isolates n1, and the new leader n2 serves a stale read. Of the run's
many faults, the trace should show that partition, and n2's election. The choice is a heuristic that only selects rows.

`involved` are the faults that delayed the replication of the value that the read missed. A *stop* is a kill or a pause.
`active(faults, start, end)` returns the faults that overlap that time. A `RoleSpan` is a period in which a server
reported one role, and `observed.previous_roles` maps each span, in time order, to its server's previous role.
"""

from collections.abc import Collection, Sequence
from typing import Final

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.nemesis.family import BLOCKING, CLOCKS, KILLS, OPERATIONS, STOPS
from splitbrain.support.units import SECOND

from ...events.schema import ESSENTIAL, IMPORTANT, RELEVANT, KeyEventReason
from ...formatting.fault_spans import active
from ...model.server_record import RoleSpan
from . import refs
from .faults import InjectedFault
from .observed import ExternalTimeline
from .refs import Selected

MAX_SUSPECTS, MIN_SUSPECTS = 3, 2
ELECTION_LAG_NS: Final = SECOND
"""A new leader may be noticed this long after the end of the fault that caused the election."""


def faults_and_failovers(
    observed: ExternalTimeline, operations: Sequence[Operation], involved: Collection[InjectedFault]
) -> Selected:
    """Select the suspects for a counterexample. The last of the `operations` must have the invalid result."""
    failovers = _failovers(observed, [observed.server_of(op) for op in operations], *_extent(operations))
    for index, fault in enumerate(_suspects(observed, operations, failovers, involved)):
        yield fault.ref, KeyEventReason("fault near the counterexample", RELEVANT if index else IMPORTANT)
    failed_at = _extent(operations)[1]
    for fault in [fault for fault in observed.effective_faults(failed_at) if fault.family in OPERATIONS][-1:]:
        yield fault.ref, KeyEventReason("last administrative operation", IMPORTANT)
    for leader in failovers:
        yield refs.role(leader), KeyEventReason("leader change", IMPORTANT)
        for fault in _deposing(observed, leader):
            yield fault.ref, KeyEventReason("fault on the previous leader", IMPORTANT)


def last_changes(observed: ExternalTimeline, server: str, until: int, since: int = 0) -> Selected:
    """Select the last fault that changed the server's data, and the last that restarted it or changed its clock.

    Their effects outlast them, so only the latter must have been active `since` some time. If the server is unknown
    (""), any server counts.
    """
    yield from last_data_change(observed, server, until)
    changes = [fault for fault in _faults_on(observed, server, until) if fault.family in (*KILLS, *CLOCKS)]
    for fault in active(changes, since, until)[-1:]:
        yield fault.ref, KeyEventReason("last restart or clock change of the server", ESSENTIAL)


def last_data_change(observed: ExternalTimeline, server: str, until: int) -> Selected:
    for fault in [fault for fault in _faults_on(observed, server, until) if fault.changes_data][-1:]:
        yield fault.ref, KeyEventReason("last fault that changed the server's data", ESSENTIAL)


def elections(observed: ExternalTimeline, servers: Sequence[str]) -> list[RoleSpan]:
    """Return the new leaders in the groups of these servers. A leader that resumes after a pause is not new."""
    groups = {observed.groups.get(server) for server in servers if server}
    kills = [fault for fault in observed.faults if fault.family in KILLS]
    leaders = []
    last_seen = dict[str, int]()
    for span, previous_role in observed.previous_roles.items():
        previous_span_end = last_seen.get(span.server, 0)
        last_seen[span.server] = span.end
        if span.role in PRIMARY_ROLES and (not groups or observed.groups.get(span.server) in groups):
            has_restarted = any(span.server in kill.targets for kill in active(kills, previous_span_end, span.start))
            if previous_role != span.role or has_restarted:
                leaders.append(span)
    return leaders


def _faults_on(observed: ExternalTimeline, server: str, until: int) -> list[InjectedFault]:
    return [fault for fault in observed.effective_faults(until) if server in fault.targets or not server]


def _failovers(observed: ExternalTimeline, servers: Sequence[str], start: int, end: int) -> list[RoleSpan]:
    """Return the first and last election in the period, or else the last earlier one during an overlapping fault.

    If the last of the `servers`, which sent the invalid result, was elected and then replaced, that election counts as
    the first.
    """
    leaders = elections(observed, servers)
    in_period = [span for span in leaders if start < span.start <= end]
    # The run's first election is no failover, so omit it if there are others.
    in_period = [span for span in in_period if span is not leaders[0]] or in_period
    overlapping_faults = active(observed.faults, start, end)
    before_period = [
        span for span in leaders if any(fault.start <= span.start <= start for fault in overlapping_faults)
    ]
    deposed = [span for span in in_period[:-1] if span.server == servers[-1] != in_period[-1].server]
    return [*(deposed[-1:] or in_period[:1]), *in_period[-1:]] or before_period[-1:]


def _deposing(observed: ExternalTimeline, leader: RoleSpan) -> list[InjectedFault]:
    """Return at most one fault that stopped or isolated the group's previous leader shortly before the election."""
    group = observed.groups.get(leader.server)
    group_spans = (span for span in observed.previous_roles if observed.groups.get(span.server) == group)
    earlier_leaders = [span for span in group_spans if span.role in PRIMARY_ROLES and span.start < leader.start]
    if not earlier_leaders:
        return []
    recent = active(observed.faults, min(earlier_leaders[-1].end, leader.start) - ELECTION_LAG_NS, leader.start)
    on_old_leader = [
        fault for fault in recent if earlier_leaders[-1].server in fault.targets and fault.family in BLOCKING
    ]
    return _by_weight(on_old_leader)[:1]


def _suspects(
    observed: ExternalTimeline,
    operations: Sequence[Operation],
    failovers: Sequence[RoleSpan],
    involved: Collection[InjectedFault],
) -> list[InjectedFault]:
    """Return the suspect faults, most likely first.

    The order is: faults that reruns or the traffic implicate, data losses, a stop of the responding server, and the
    fault during the last failover.
    """
    *others, culprit = operations
    start, end = _extent(operations)
    server = observed.server_of(culprit)
    # A fault is recent if it was active since the last other operation began, or the culprit if that began earlier.
    recent_since = min(culprit.invoked, max((op.invoked for op in others), default=culprit.invoked))
    all_begun = active(observed.faults, 0, end)
    overlapping = active(observed.faults, start, end)
    recent = active(observed.faults, recent_since, end)

    # Corruption counts at any time, and lost unsynced changes (`harms_files`) only if they are recent. Keep the first
    # data loss and one other, preferably a torn write.
    data_losses = [fault for fault in all_begun if fault.corrupts_files or (fault.harms_files and fault in recent)]
    data_losses[1:] = sorted(data_losses[1:], key=lambda fault: not any(loss.is_torn for loss in fault.losses))[:1]
    stops = [fault for fault in recent if fault.family in STOPS and server in fault.targets]
    at_failover = [fault for leader in failovers[-1:] for fault in active(overlapping, leader.start, leader.start)]
    implicated = [fault for fault in all_begun if fault.is_localized or fault in involved]
    likely = list(dict.fromkeys((*implicated, *data_losses, *stops[:1], *_by_weight(at_failover)[:1], *stops[-1:])))
    if len(likely) >= MIN_SUSPECTS:
        return likely[: max(MAX_SUSPECTS, len(implicated) + 1)]

    # Too few are likely, so fill up with other faults from that time.
    possible = (*likely, *_by_weight(recent), *_by_weight(overlapping))
    return list(dict.fromkeys(possible))[:MIN_SUSPECTS]


def _extent(operations: Sequence[Operation]) -> tuple[int, int]:
    return min(op.invoked for op in operations), max(refs.outcome(op).time for op in operations)


def _by_weight(faults: Sequence[InjectedFault]) -> list[InjectedFault]:
    """Sort stops and partitions first, then other faults on servers. Within each class, the latest comes first."""
    return sorted(
        faults, key=lambda fault: (fault.family not in (*STOPS, "partition"), not fault.targets, -fault.start)
    )
