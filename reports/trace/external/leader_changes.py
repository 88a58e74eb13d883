"""Selects the leader changes that concern a counterexample.

`active(faults, start, end)` returns the faults that overlap that time. A `RoleSpan` is a period in which a server
reported one role, and `observed.previous_roles` maps each span, in time order, to its server's previous role.
"""

from collections.abc import Sequence

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.nemesis.family import KILLS

from ...formatting.fault_spans import active
from ...model.server_record import RoleSpan
from . import refs
from .observed import ExternalTimeline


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


def failovers(observed: ExternalTimeline, operations: Sequence[Operation]) -> list[RoleSpan]:
    """Return the first and last election during the operations, or else the last earlier one during their faults.

    The last operation has the invalid result. If its server was elected and then replaced, that election counts as the
    first.
    """
    servers = [observed.server_of(op) for op in operations]
    start, end = min(op.invoked for op in operations), max(refs.outcome(op).time for op in operations)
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
