"""Rebuilds the state of nodes from a window's snapshots and the changes of its events."""

from collections.abc import Iterator, Sequence

from msgspec import UNSET

from .schema import Change, Event, Json, Trace, Window


def states(trace: Trace, window: Window) -> Iterator[tuple[Event, dict[str, Json]]]:
    """Each event of the window, with the state of every node after it."""
    current: dict[str, Json] = window.snapshots
    for event in trace.events:
        if window.first <= event.id <= window.last:
            for change in event.changes:
                current = _applied(current, (event.node, *change.path), change)
            yield event, current


def state_after(trace: Trace, event_id: int) -> dict[str, Json]:
    """The state of every node after an event; empty if no state was recorded there."""
    windows = (window for window in trace.windows if window.first <= event_id <= window.last)
    return next((state for window in windows for event, state in states(trace, window) if event.id == event_id), {})


def value_at(value: Json, path: Sequence[str]) -> Json:
    """The part of a value at a path, or UNSET."""
    for segment in path:
        value = value.get(segment, UNSET) if isinstance(value, dict) else UNSET
    return value


def field_changes(change: Change) -> Iterator[Change]:
    """The change split into one change for each field, if it sets or deletes a whole mapping.

    >>> [each.path for each in field_changes(Change(("memory",), "set", after={".data": {".x": 1}, ".term": 2}))]
    [('memory', '.data', '.x'), ('memory', '.term')]
    """
    whole = change.before if change.action == "delete" else change.after
    is_mapping = isinstance(whole, dict) and whole and not any(key.startswith("$") for key in whole)
    if not is_mapping or (change.action == "set" and change.before is not UNSET):
        yield change
        return
    for key in whole:
        before, after = value_at(change.before, (key,)), value_at(change.after, (key,))
        yield from field_changes(Change((*change.path, key), change.action, before, after, change.at))


def _applied(value: Json, path: Sequence[str], change: Change) -> Json:
    """A copy of the value with the change at `path`. It shares all unchanged parts."""
    if path:
        copy = {**value, path[0]: _applied(value.get(path[0], {}), path[1:], change)}
        if copy[path[0]] is UNSET:
            del copy[path[0]]
        return copy
    if change.action != "append":
        return change.after
    return value + change.after if isinstance(value, list) else {"$set": value.get("$set", []) + change.after}
