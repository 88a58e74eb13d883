"""Rebuilds the state of nodes from a window's snapshots and the changes of its events.

A *window* is a range of events for which state was recorded. States are nested dicts, such as `{"s1": {"memory":
{".term": 2}, "disk": {}}}`. UNSET stands for an absent value.
"""

from collections.abc import Iterator, Sequence

from msgspec import UNSET

from .schema import Change, Event, Json, Trace, Window


def states(trace: Trace, window: Window) -> Iterator[tuple[Event, dict[str, Json]]]:
    """Yield each event of the window, with the state of every node after it."""
    current: dict[str, Json] = window.snapshots
    for event in trace.events:
        if window.first <= event.id <= window.last:
            for change in event.changes:
                current = _applied(current, (event.node, *change.path), change)
            yield event, current


def state_after(trace: Trace, event_id: int) -> dict[str, Json]:
    """Return the state of every node after an event, or an empty dict if no state was recorded there."""
    windows = (window for window in trace.windows if window.first <= event_id <= window.last)
    return next((state for window in windows for event, state in states(trace, window) if event.id == event_id), {})


def value_at(value: Json, path: Sequence[str]) -> Json:
    """Return the part of a value at a path, or UNSET."""
    for segment in path:
        value = value.get(segment, UNSET) if isinstance(value, dict) else UNSET
    return value


def field_changes(change: Change) -> Iterator[Change]:
    """Split a change into one change per field, if it adds or deletes a mapping, or replaces a record.

    >>> [each.path for each in field_changes(Change(("memory",), "set", after={".data": {".x": 1}, ".term": 2}))]
    [('memory', '.data', '.x'), ('memory', '.term')]
    """
    before, after = change.before, change.after
    if _is_record(before) and _is_record(after) and before.keys() == after.keys() and before.get("$") == after.get("$"):
        keys = [key for key in before if before[key] != after[key]]
    elif before is UNSET or after is UNSET:
        whole = after if before is UNSET else before
        is_mapping = _is_record(whole) and "$" not in whole  # `$` holds an object's class (values.py).
        keys = list(whole) if is_mapping else []
    else:
        keys = []

    if not keys:
        yield change
    for key in keys:
        field = Change((*change.path, key), change.action, value_at(before, [key]), value_at(after, [key]), change.at)
        yield from field_changes(field)


def _is_record(value: Json) -> bool:
    """Return whether it encodes a mapping or an object. Sets and opaque values are dicts too, but have no fields."""
    return isinstance(value, dict) and "$set" not in value and "$raw" not in value


def _applied(value: Json, path: Sequence[str], change: Change) -> Json:
    """Return a copy of the value with the change applied at `path`. Unchanged parts are shared."""
    if path:
        copy = {**value, path[0]: _applied(value.get(path[0], {}), path[1:], change)}
        if copy[path[0]] is UNSET:
            del copy[path[0]]
        return copy
    if change.action != "append":
        return change.after
    return value + change.after if isinstance(value, list) else {"$set": value.get("$set", []) + change.after}
