"""Finds operations that a server executed more than once, in any system whose state names the keys.

For example, a client retries `append x "a"`, and the server's `data.x` goes from "" to "a" to "aa". Each of these is a
`Change` at the path `("memory", ".data", ".x")`. (`before` is UNSET for a new entry, and `after` for a deleted one.)

The report states the result as a fact, so an operation must pass three tests:

1. The same request was delivered more than once.
2. Two changes match the operation. Each was made while handling its request, or has no other possible cause.
3. The first change was not lost before the second, as in a restart. A server may redo lost work.
"""

from collections.abc import Container, Iterator, Sequence
from typing import Final

from msgspec import UNSET

from splitbrain.histories.operation import Operation, Value

from ..events.schema import Change, Event, Json
from ..events.state import field_changes
from ..events.values import encode, has_key, words_in
from ..formatting.implied_values import WRITERS
from ..formatting.operation_values import QUERIES, occurrences, written
from ..formatting.text import format_key
from .index import Index

MAX_WRITES: Final = 200
"""The maximum number of writes before the failure that are examined."""


def executed_twice(
    index: Index, operations: Sequence[Operation], last: Event, preferred: Container[int] = ()
) -> Iterator[tuple[int, Event, Event]]:
    """Yield `(operation index, first execution, second execution)` for each duplicate up to the event `last`.

    The `preferred` operations come first. Otherwise the latest comes first.
    """
    writes = [op for op in operations if op.f not in QUERIES and op.invoked <= last.time]
    latest_first = reversed(writes[-MAX_WRITES:])
    for operation in sorted(latest_first, key=lambda op: op.index not in preferred):
        requests = [
            event for event in index.requests(operation.index) if event.kind == "deliver" and event.id <= last.id
        ]
        distinct_requests = {repr((event.message.fields, event.message.data)) for event in requests if event.message}
        if len(distinct_requests) == len(requests):
            continue  # No request arrived twice.

        effects = {server: list(_effects(index, server, operation, writes, last)) for server in index.servers}
        pairs = [pair for server in index.servers for pair in _on_one_server(index, effects[server], operation)]
        pairs += _duplicate_appends(
            [effect for on_server in effects.values() for effect in on_server], operation, writes
        )
        if pairs:
            yield operation.index, *min(pairs, key=lambda pair: pair[1].id)


def _effects(
    index: Index, server: str, operation: Operation, writes: Sequence[Operation], last: Event
) -> Iterator[tuple[Event, Change]]:
    """Yield the changes that the operation made to a server's memory."""
    # A swap's input has no values, so any change of its keys matches. Being made during its request is not enough.
    request_ids = {event.id for event in index.requests(operation.index) if operation.f != "swap"}
    for event in index.at(server, index.invocations[operation.index].id, last.id):
        # A restart only recovers earlier effects. Changes are not split by field, because a mapping that appears as a
        # whole is a state transfer.
        if event.kind == "start":
            continue
        for change in event.changes:
            if change.is_on_disk or not _is_effect(change, operation):
                continue
            if operation.f == "swap" and not _moves_value(change, writes):
                continue
            others = (op for op in writes if op is not operation and op.invoked <= event.time)
            is_only_cause = operation.f != "txn" and not any(_may_cause(change, op) for op in others)
            if event.id in request_ids or (is_only_cause and not _rolls_back(event, change)):
                yield event, change


def _rolls_back(event: Event, effect: Change) -> bool:
    """Return whether a position or counter of the server decreases, as when an old snapshot is installed.

    The values that such an event sets were copied, and not produced by executing an operation.
    """
    # Only top-level variables, such as `("memory", ".applied")`.
    variables = (
        change for change in event.changes if change is not effect and not change.is_on_disk and len(change.path) == 2
    )
    return any(
        type(change.before) is type(change.after) is int and change.after < change.before for change in variables
    )


def _on_one_server(
    index: Index, effects: Sequence[tuple[Event, Change]], operation: Operation
) -> Iterator[tuple[Event, Event]]:
    """Yield consecutive events that made the operation's change at the same path, unless the first was undone."""
    last_effect_at: dict[tuple[str, ...], tuple[Event, Change]] = {}
    for event, change in effects:
        if change.path in last_effect_at:
            first, first_change = last_effect_at[change.path]
            # An add or append that starts from the same value again was undone in between. This does not apply to
            # `WRITERS` (write and put), which ignore the old value.
            is_relative = change.action == "set" and operation.f not in WRITERS
            is_reverted = is_relative and change.before == first_change.before
            between = index.at(event.node, first.id + 1, event.id - 1)
            is_other_txn_request = operation.f == "txn" and first.message != event.message
            if (
                not is_reverted
                and not is_other_txn_request
                and not any(_loses(other, change.path) for other in between)
            ):
                yield first, event
        last_effect_at[change.path] = event, change


def _loses(event: Event, path: tuple[str, ...]) -> bool:
    """Return whether the event discards the value at `path`, by a restart, a deletion or a rollback."""
    changes = (field for change in event.changes for field in field_changes(change) if field.path == path)
    return any(event.kind == "start" or change.action == "delete" or _rolls_back(event, change) for change in changes)


def _duplicate_appends(
    effects: Sequence[tuple[Event, Change]], operation: Operation, writes: Sequence[Operation]
) -> Iterator[tuple[Event, Event]]:
    """Find a unique piece being appended to a string that already has it, even if another server appended it first."""
    piece = operation.input
    if operation.f != "append" or not isinstance(piece, str):
        return
    texts = (op.input for op in writes if op is not operation and isinstance(op.input, str))
    if any(occurrences(text, piece) for text in texts):
        return
    for event, change in effects:
        if isinstance(change.before, str) and occurrences(change.before, piece):
            yield min((other for other, _ in effects), key=lambda event: event.id), event


def _is_effect(change: Change, operation: Operation) -> bool:
    """Return whether the change matches the operation's effect on one of its keys."""
    before, after = change.before, change.after
    for key, value in _writes(operation):
        if after is UNSET or (key is not None and not has_key(change.path[-2:], [format_key(key)])):
            continue
        if operation.f == "append" and isinstance(after, str) and isinstance(value, str):
            is_effect = after == f"{before or ''}{value}"
        elif operation.f == "txn":  # A multi-version store wraps the value.
            is_effect = _is_at(change, key) and words_in(value) <= words_in(after)
        elif change.action == "append" or (before is UNSET and after == [value]):
            is_effect = after == [value]
        elif operation.f == "transfer" and before is UNSET:  # The account had its opening balance.
            is_effect = type(after) is int and _is_at(change, key)
        elif operation.f in ("add", "transfer"):
            is_effect = type(after) is type(value) is int and (before or 0) == after - value
        else:
            is_effect = _is_at(change, key) and (operation.f == "swap" or after == value)
        if is_effect:
            return True
    return False


def _is_at(change: Change, key: Value) -> bool:
    return key is not None and has_key(change.path[-1], [format_key(key)])


def _moves_value(change: Change, writes: Sequence[Operation]) -> bool:
    """Return whether the change stores or removes a value that a client wrote. A lock on the same key does not."""
    values = (value for op in writes for _, value in _writes(op) if value is not None)
    return any(value in (change.before, change.after) for value in values)


def _may_cause(change: Change, operation: Operation) -> bool:
    """Return whether the operation may have caused the change, alone or in a batch with others."""
    if operation.f in ("add", "transfer") and change.action != "append":
        return any(key is None or _is_at(change, key) for key, _ in _writes(operation))
    if operation.f == "append" and isinstance(change.after, str) and isinstance(operation.input, str):
        return change.after.endswith(operation.input) and occurrences(change.after, operation.input) > 0
    return _is_effect(change, operation)


def _writes(operation: Operation) -> list[tuple[Value, Json]]:
    """Return the keys that the operation changes, each with the encoded value that it writes or adds."""
    parts = operation.input if isinstance(operation.input, tuple) else ()
    rows = [part for part in parts if isinstance(part, tuple)]
    match operation.f, parts:
        case "txn", _:
            return [(row[1], encode(row[2])) for row in rows if len(row) == 3 and row[0] in ("append", "w", "write")]
        case "multi_put", _:
            return [(row[0], encode(row[1])) for row in rows if len(row) == 2]
        case "swap", _:
            return [(key, None) for key in parts]
        case "transfer", (source, target, int(amount)):
            return [(source, -amount), (target, amount)]
    return [] if written(operation) is None else [(operation.key, encode(written(operation)))]
