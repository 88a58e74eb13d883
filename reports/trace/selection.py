"""The state and helpers that the key event rules share. key_events.py explains the terms."""

from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from typing import Final

from ..events.schema import CONTEXT, Change, Event, KeyEventReason
from ..events.values import has_key, is_key
from ..model.record import Crash
from .focus import Focus
from .index import Index

RECENT_COUNT: Final = 3
"""The number of recent events to select per category, such as the writers of the key on one server."""


class Selection:
    """The key events selected so far. An event keeps the best rank that any rule gives it."""

    def __init__(self, index: Index, focus: Focus, shard_paths: Collection[tuple[str, ...]]) -> None:
        self.index = index
        self.focus = focus
        self.shard_paths = shard_paths
        self.groups = {node.name: node.group for node in index.trace.nodes if node.kind == "server"}
        self.reasons: dict[int, KeyEventReason] = {}
        self.failure = self._failure_event()
        counterexample = filter(None, (focus.culprit, *focus.conflicting, *focus.others))
        ends = (index.completions.get(operation.index) for operation in counterexample)
        last = max(event.id for event in (self.failure, *ends) if event is not None)
        self.last_id = last if focus.stalled_since is None else self.failure.id  # No later event is selected.
        self.events = [event for event in index.trace.events if event.id <= self.last_id]
        self.handler: Event | None = None
        """The event whose code produced the failure."""
        self.violator: Event | None = None
        """The handler before the first broken invariant. It is usually closer to the bug than a later response."""
        self.responders: list[Event] = []
        """The servers' events that responded to the culprit and to the operation that it contradicts."""

    def add(self, events: Iterable[Event | None], rank: int, reason: str) -> None:
        rank = min(rank, CONTEXT)
        for event in events:
            if (
                event
                and event.id <= self.last_id
                and (event.id not in self.reasons or rank < self.reasons[event.id].rank)
            ):
                self.reasons[event.id] = KeyEventReason(reason, rank)

    def is_responder(self, node: str) -> bool:
        """Return whether the node ran the handler that produced the failure."""
        return self.handler is not None and self.handler.node == node

    def changes_key(self, change: Change) -> bool:
        keys = self.focus.keys
        if change.path in self.shard_paths or any(is_key(segment, keys) for segment in change.path[1:]):
            return True
        # A storage key often has a prefix, as in `value/x`. A number in it is usually a log index.
        if change.is_on_disk and has_key(change.path[1:], [key for key in keys if not key.isdigit()]):
            return True
        return _has_entry(change.before, keys) or _has_entry(change.after, keys)

    def removes_key(self, change: Change) -> bool:
        return has_key(change.before, self.focus.keys) and not has_key(change.after, self.focus.keys)

    def _failure_event(self) -> Event:
        index, focus, source = self.index, self.focus, self.focus.source
        event: Event | None = None
        if source is not None:
            identity = "crash" if isinstance(source, Crash) else "violation", source.node, source.time
            event = next(
                (event for event in index.trace.events if (event.kind, event.node, event.time) == identity), None
            )
        elif focus.stalled_since is not None:
            event = next((event for event in reversed(index.trace.events) if event.kind == "violation"), None)
        elif focus.culprit is not None:
            event = index.completions.get(focus.culprit.index) or index.invocations.get(focus.culprit.index)
        return event or index.trace.events[-1]


def last_of_each(events: Sequence[Event], category: Callable[[Event], Hashable]) -> list[Event]:
    """Return the last event of each category, in trace order. Pass reversed events to get the first of each."""
    return sorted({category(event): event for event in events}.values(), key=lambda event: event.id)


def link_of(event: Event) -> tuple[str, str]:
    return event.sender, event.node


def message_type(event: Event) -> str:
    return event.message.type if event.message else event.text


def behavior_of(event: Event) -> Hashable:
    """Return a key that is equal for events that handle the same message type with the same lines of code."""
    return event.kind, message_type(event), event.code


def is_missed(receipt: Event) -> bool:
    """Return whether the message was not delivered, or its handler ran without changing or sending anything."""
    return receipt.kind != "deliver" or (bool(receipt.code) and not receipt.changes and not receipt.sends)


def _has_entry(value: object, keys: Sequence[str]) -> bool:
    """Return whether nested mappings have an entry for one of the keys."""
    if not isinstance(value, dict) or "$" in value:  # `$` marks an encoded object, whose entries are attributes.
        return False
    return any(is_key(segment, keys) or _has_entry(item, keys) for segment, item in value.items())
