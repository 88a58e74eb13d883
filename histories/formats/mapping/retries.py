"""Merges the attempts of one request into one operation, for stores that promise to apply each request once.

    attempts:  put a ──── timeout      put a ──── ok
    merged:    put a ──────────────────────────── ok

A request has failed only if all of its attempts have: one that timed out can still take effect after a later refusal.
"""

from collections.abc import Hashable, Iterator, Sequence
from typing import Any, Final

from msgspec.structs import replace

from ...field_mapping import FieldMapping, spelled_fields
from ...history import History
from ...operation import Operation
from ..rows.numbering import build_columns
from ..rows.table import Table
from ..vocabulary import READ_ONLY_OPS, is_blank
from .labels import labels_of
from .layout import layout_of

_FIELDS: Final = ("f", "key", "input", "output", "outcome", "invoked", "completed", "node", "error")


def with_merged_retries(mapping: FieldMapping, table: Table, history: History, rows: Sequence[int]) -> History:
    """Return the history with one operation per request. `rows` has the table row of each invocation.

    Raises `HistoryError` if different updates share a request id.
    """
    clients = dict(history.labels.clients)
    ids = request_ids(table, mapping.fields["retry"])
    requests: list[list[Operation]] = []
    by_id: dict[Hashable, list[Operation]] = {}

    for operation, row in zip(history, rows, strict=True):
        identity = ids[row]
        if identity is not None and mapping.names.get(operation.f) in READ_ONLY_OPS:
            # Reads need no deduplication, so recorders often give them the last write's id, or a placeholder.
            identity = identity, clients.get(operation.process, operation.process), _request(operation)
            if any(earlier.outcome == "ok" and earlier.precedes(operation) for earlier in by_id.get(identity, ())):
                del by_id[identity]  # That read has returned, so this one is a new request.
        attempts = [] if identity is None else by_id.setdefault(identity, [])
        if not attempts:
            requests.append(attempts)
        elif _request(attempts[0]) != _request(operation):
            why = f"another request, on line {table.lines[rows[attempts[0].index]]}, has the same id"
            fields = dict.fromkeys((*mapping.fields.get("client", ()), *mapping.fields["retry"]))
            option = spelled_fields("retry", *fields)
            raise table.error_at(row, f"{why}: name all fields that identify a request, as in {option}")
        attempts.append(operation)

    for attempt in _attempts_with_different_responses(requests):
        why = f"the attempt on line {table.lines[rows[attempt.index]]} got a different response than an earlier one"
        # `unjudged` is a reason why the history cannot be called valid.
        history = history.with_source(unjudged=f"{why}, so its request may have been applied twice")
        break
    return _rebuilt(mapping, table, history, [*map(_merged, requests)], rows)


def request_ids(table: Table, fields: Sequence[str]) -> list[Hashable]:
    """The request id of each record; None if a part of it is missing."""
    return [None if any(map(is_blank, parts)) else parts for parts in zip(*map(table.column, fields), strict=True)]


def _request(operation: Operation) -> Hashable:
    return operation.f, operation.key, operation.input


def _attempts_with_different_responses(requests: Sequence[Sequence[Operation]]) -> Iterator[Operation]:
    for attempts in requests:
        succeeded = [attempt for attempt in attempts if attempt.outcome == "ok"]
        yield from (attempt for attempt in succeeded if attempt.output != succeeded[0].output)


def _merged(attempts: Sequence[Operation]) -> Operation:
    """Span from the first call to the earliest success, or else to the last timeout, or else to the last failure."""
    first = attempts[0]
    if succeeded := [attempt for attempt in attempts if attempt.outcome == "ok"]:
        decisive = min(succeeded, key=lambda attempt: attempt.return_ or 0)
    else:
        decisive = next((attempt for attempt in reversed(attempts) if attempt.outcome == "info"), attempts[-1])
    return replace(decisive, index=first.index, process=first.process, call=first.call, invoked=first.invoked)


def _rebuilt(
    mapping: FieldMapping, table: Table, history: History, merged: Sequence[Operation], rows: Sequence[int]
) -> History:
    """Number the processes again, because a client whose retry succeeds continues its session."""
    clients = dict(history.labels.clients)
    rows = [rows[op.index] for op in merged]
    fields: dict[str, Sequence[Any]] = {name: [getattr(op, name) for op in merged] for name in _FIELDS}
    fields["process"] = [clients.get(op.process, op.process) for op in merged]
    fields["line"] = fields["last line"] = [table.lines[row] for row in rows]

    events = []  # (position, n) for the call of operation n, and (position, ~n) for its return
    for number, op in enumerate(merged):
        events.append((op.call, number))
        if op.completed is not None:  # A timeout has no position in the event order.
            events.append((op.call if op.return_ is None else op.return_, ~number))
    order = [event for _, event in sorted(events, key=lambda entry: entry[0])]
    columns, splits = build_columns(table.source.path, fields, order, for_own_model=mapping.is_for_own_model)

    obsolete = history.source.process_splits.warnings()  # about the previous process numbers
    warnings = [warning for warning in history.warnings if warning not in obsolete]
    warnings += [f"retries were merged with their first attempts: {len(history) - len(merged):,}", *splits.warnings()]
    labels = labels_of(mapping, table, layout_of(mapping, table), columns.process, rows)
    return history.with_columns(columns).with_warnings(warnings).with_labels(labels).with_source(process_splits=splits)
