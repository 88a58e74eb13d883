"""Chooses the event at which the viewer opens, and at which `explain` and its source listing start.

It is derived from the trace instead of being stored in it, so the traces of earlier releases have one too.
"""

from typing import NamedTuple

from ..events.schema import Event
from .index import Index


class Start(NamedTuple):
    """`cause` says why the event is a likely cause. It is "" if the event only shows the failure."""

    event: Event
    cause: str = ""


def starting_event(index: Index) -> Start | None:
    """Return the recorded event that is closest to the cause, or None if the trace has no failure."""
    trace = index.trace
    failure = index.by_id.get(trace.failure)
    if handler := _violating_handler(index):
        return Start(handler, "the first violation")
    if undone := index.by_id.get(trace.conclusions.undone_change):
        return Start(undone, "undone by the power failure")
    if stall_start := index.by_id.get(trace.stall_start):
        return Start(stall_start)
    if failure and trace.final_states:  # A liveness failure of an earlier release, which stored no `stall_start`.
        return Start(failure)
    decisive = index.by_id.get(trace.conclusions.point_of_no_return)
    if decisive and _is_server_handler(decisive, index):
        return Start(decisive, "the point of no return")

    event = failure
    while event is not None:
        if _is_server_handler(event, index):
            return Start(event)
        event = index.by_id.get(event.cause)
    return None if failure is None else Start(failure)


def _violating_handler(index: Index) -> Event | None:
    """Return the handler that broke the first invariant. That can be long before a client notices."""
    trace = index.trace
    violation = next((event for event in trace.key_events if event.kind == "violation"), None)
    if violation is None or (violation.id == trace.failure and trace.stall_start is not None):  # A missed deadline.
        return None
    handler = index.by_id.get(violation.cause)
    return handler if handler is not None and handler.code else None


def _is_server_handler(event: Event, index: Index) -> bool:
    return bool(event.code) and event.node in index.servers
