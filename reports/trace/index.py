"""Looks up the events of a trace by node, by operation and by cause."""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter
from typing import Final

from msgspec.structs import replace

from ..events.schema import Event, Trace
from .steps import HANDLED

_id: Final = attrgetter("id")


class Index:
    """`invocations` and `completions` have the events of operations, by the operation's index."""

    def __init__(self, trace: Trace) -> None:
        self.trace = trace
        self.servers = [node.name for node in trace.nodes if node.kind == "server"]
        self.by_id: dict[int | None, Event] = {event.id: event for event in trace.events}
        self.invocations = {event.operation: event for event in trace.events if event.kind == "invoke"}
        self.completions = {event.operation: event for event in trace.events if event.kind == "complete"}
        self._at: defaultdict[str, list[Event]] = defaultdict(list)
        for event in trace.events:
            self._at[event.node].append(event)

    def at(self, node: str, first: int, last: int) -> Sequence[Event]:
        """Return a node's events with ids from `first` to `last`, inclusive."""
        events = self._at[node]
        return events[bisect_left(events, first, key=_id) : bisect_right(events, last, key=_id)]

    def is_complete(self, first: int, last: int) -> bool:
        """Return whether the trace has every event with an id from `first` to `last`."""
        events = self.trace.events
        return bisect_right(events, last, key=_id) - bisect_left(events, first, key=_id) > last - first

    def handler_before(self, event: Event) -> Event | None:
        """Return the last event that the same node handled before this one."""
        return next((other for other in reversed(self.at(event.node, 0, event.id - 1)) if other.kind in HANDLED), None)

    def causes(self, event: Event) -> Iterator[Event]:
        """Yield the messages and timers that led to an event, latest first. Stop at a periodic timer."""
        while (cause := self.by_id.get(event.cause)) is not None:
            # A timer counts as periodic if it was set at startup, or by a timer of the same name.
            if event.kind == "timer" and (cause.kind == "start" or cause.text == event.text):
                return
            yield cause
            event = cause

    def receipts(self, event: Event) -> list[Event]:
        """Return the events that delivered, dropped or held the messages of an event."""
        return [self.by_id[id] for send in event.sends for id in send.receipts if id in self.by_id]

    def during(self, operation: int) -> Sequence[Event]:
        """Return the events of the operation's client while the operation was open."""
        invocation = self.invocations.get(operation)
        if invocation is None:
            return ()
        return self.at(invocation.node, invocation.id, self.completions.get(operation, self.trace.events[-1]).id)

    def requests(self, operation: int) -> list[Event]:
        """Return the receipts of the messages that the client sent during the operation, in order."""
        receipts = (receipt for event in self.during(operation) for receipt in self.receipts(event))
        return sorted(filter(has_content, receipts), key=_id)


def has_content(event: Event) -> bool:
    """Return whether the event has a program's message, and not an empty TCP segment from the simulated kernel."""
    return event.message is not None and bool(event.message.data or not event.message.connection)


def with_handlers(events: Iterable[Event]) -> Iterator[Event]:
    """Set the cause of each completion, violation, crash and log line to its node's handler at the same instant."""
    handled: dict[str, Event] = {}
    for event in events:
        if event.kind in HANDLED:
            handled[event.node] = event
        handler = handled.get(event.node) if event.kind in ("complete", "violation", "crash", "log") else None
        if handler is None or handler.time != event.time:
            yield event
            continue
        # A completion without a `position` in the event log came from the runner, and not from this timer's handler.
        is_timeout = event.kind == "complete" and handler.kind == "timer" and event.position is None
        yield event if is_timeout else replace(event, cause=handler.id)
