"""Chooses the times at which a replay records source lines. Recording a whole run could take minutes."""

from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.support.units import MILLISECOND

from ....events.schema import Event, Trace
from ....traffic.execution import Intervals, Windows

MARGIN_NS: Final = 20 * MILLISECOND  # Lines are recorded for this long before and after an event.
CONTEXT_EVENTS: Final = 400
"""The number of events before the failure that get source lines, besides the key events and the nearby ones."""
LAST_FAULTS: Final = 4


def windows_of(trace: Trace) -> Windows:
    servers = [node.name for node in trace.nodes if node.kind == "server"]
    earlier = [event for event in trace.events if event.id <= (trace.failure or 0)]
    context = [*earlier[-CONTEXT_EVENTS:], *(event for event in earlier if event.nearby)]
    return Windows(
        key=Intervals((*_around(trace.key_events, servers), *_suspensions(trace.key_events))),
        context=Intervals(_around(context, servers)),
        restarts=Intervals(_downtimes(earlier)),
    )


def _around(events: Sequence[Event], servers: Sequence[str]) -> Iterator[tuple[str, int, int]]:
    """Yield `(server, start, end)` for each event's servers, or for all servers if it names none."""
    for event in events:
        involved = [name for name in servers if name in (event.node, event.sender, event.server, *event.targets)]
        for server in involved or servers:
            time = event.sent if server == event.sender and event.sent is not None else event.time
            yield server, max(0, time - MARGIN_NS), time + MARGIN_NS


def _suspensions(events: Sequence[Event]) -> Iterator[tuple[str, int, int]]:
    """Yield the intervals of thread suspensions, because the other side of a race runs during them."""
    starts: dict[int | None, int] = {}
    for event in events:
        if event.kind == "stall":  # The start and the end of a suspension have this kind, and the same fault id.
            yield event.node, starts.setdefault(event.fault, event.time), event.time


def _downtimes(events: Sequence[Event]) -> Iterator[tuple[str, int, int]]:
    """Yield the intervals in which the targets of the key faults and of the last faults may restart."""
    faults = [event for event in events if event.kind == "fault"]
    ends = {event.fault: event.time for event in events if event.kind == "heal"}
    for fault in (*(event for event in faults if event.key), *faults[-LAST_FAULTS:]):
        end = ends.get(fault.fault, events[-1].time)
        yield from ((server, fault.time, end + MARGIN_NS) for server in fault.targets)
