"""Marks events of a trace as key events. Both the selection rules and the later reruns use this."""

from collections.abc import Collection, Sequence
from itertools import islice

from msgspec.structs import replace

from ..events.schema import Event, KeyEventReason, Trace


def with_ranked_faults(trace: Trace, units: Collection[int], key: KeyEventReason) -> Trace:
    """Mark the starts and ends of the faults with these ids as key events, up to the last existing key event."""
    last = max((event.id for event in trace.key_events), default=0)
    events = [event for event in trace.events if event.id <= last and (event.fault in units or event.kind == "heal")]
    return with_key_reasons(trace, {event.id: key for unit in units for event in events_of_fault(events, unit)})


def with_key_reasons(trace: Trace, keys: dict[int, KeyEventReason]) -> Trace:
    events = (replace(event, key=keys[event.id]) if event.id in keys else event for event in trace.events)
    return replace(trace, events=tuple(events))


def events_of_fault(events: Sequence[Event], unit: int | None) -> list[Event]:
    """Return the start and end of a fault. If it stops nodes, return their events, such as kill and restart."""
    own = [event for event in events if event.fault == unit and (unit is not None or event.kind == "fault")]
    if at_nodes := [event for event in own if event.node]:
        return at_nodes
    if len(own) != 1:
        return own
    # The fault has no end event, so it lasted until all faults were healed.
    heals = (event for event in events if event.kind == "heal" and event.fault is None and event.id > own[0].id)
    return [*own, *islice(heals, 1)]
