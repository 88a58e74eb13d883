"""The time intervals that the viewer draws: faults, and the status of each server."""

from collections import defaultdict
from collections.abc import Iterable, Iterator

import msgspec
from msgspec.structs import replace

from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.nemesis.family import STOPS

from ...events.schema import Trace
from ...formatting.fault_spans import active, spans
from ...formatting.text import sanitize_text, truncate_text
from ...model.checked_run import CheckedRun
from ...trace.history_events import fault_text


class Interval(msgspec.Struct, frozen=True):
    """`name` is a fault type, or a server's status: `leader`, `role` (any other role), `unknown` or `stopped`."""

    name: str
    text: str
    nodes: tuple[str, ...]
    start: int
    end: int


def fault_intervals(run: CheckedRun, start: int, end: int) -> Iterator[Interval]:
    """Yield the faults that had targets."""
    for fault in active(spans(run.history), start, end):
        text = truncate_text(fault_text(fault.family, fault.detail or ", ".join(fault.targets)), 300)
        stop = end if fault.stop is None else fault.stop
        yield Interval(sanitize_text(fault.family), text, fault.targets, fault.start, stop)


def server_statuses(run: CheckedRun, trace: Trace, start: int, end: int) -> list[Interval]:
    """Return the statuses of all servers. Where intervals overlap, as a role and a pause do, the later one applies."""
    roles = list(_roles(run))
    known = [*roles, *_downtimes(run, trace, end)]
    servers_with_roles = dict.fromkeys(role.nodes[0] for role in roles)
    unknown = [gap for server in servers_with_roles for gap in _gaps(server, known, start, end)]
    return unknown + known


def _roles(run: CheckedRun) -> Iterator[Interval]:
    roles = run.servers.roles if run.servers else ()
    for span in roles:
        name = "leader" if span.role in PRIMARY_ROLES else "role"
        text = sanitize_text(span.role) + (" (inferred)" if span.is_inferred else "")
        yield Interval(name, text, (span.server,), span.start, span.end)


def _downtimes(run: CheckedRun, trace: Trace, end: int) -> list[Interval]:
    """Return the kills and pauses. If a paused server is killed, its pause ends then."""
    # A server runs during the disk stall of a `power` fault, whose second event is the power failure.
    last_event_times = {event.fault: event.time for event in trace.events if event.kind == "fault"}
    by_server: defaultdict[str, list[Interval]] = defaultdict(list)
    for fault in spans(run.history):
        if fault.family not in STOPS:
            continue
        start = last_event_times.get(fault.unit, fault.start) if fault.family == "power" else fault.start
        stop = end if fault.stop is None else fault.stop
        for server in fault.targets:
            downtimes = by_server[server]
            if downtimes and downtimes[-1].end > fault.start:
                downtimes[-1] = replace(downtimes[-1], end=fault.start)
            downtimes.append(Interval("stopped", fault.family, (server,), start, stop))
    # A power failure never happens if another fault stops the server during the disk stall.
    return [downtime for downtimes in by_server.values() for downtime in downtimes if downtime.start <= downtime.end]


def _gaps(server: str, known: Iterable[Interval], start: int, end: int) -> Iterator[Interval]:
    """Yield the times without a status, such as from a restart to the next poll. An empty lane would look dead."""
    covered = sorted((status.start, status.end) for status in known if server in status.nodes)
    for next_start, next_end in [*covered, (end, end)]:
        if start < next_start:
            yield Interval("unknown", "role unknown", (server,), start, next_start)
        start = max(start, next_end)
