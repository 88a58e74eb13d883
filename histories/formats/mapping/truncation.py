"""Finds the time before which a truncated file with one record per operation is still complete.

A recorder that was killed loses more than its last line: the other clients' pending operations have no record yet. But
a client runs one operation at a time, so each lost operation began after the last recorded one of its client.
"""

from ...field_mapping import FieldMapping
from ...history import History
from ...source import Truncation
from ..parsers.records import fields_of
from ..rows.table import Table


def truncation_of(mapping: FieldMapping, table: Table, history: History) -> Truncation | None:
    """Describe the records that the table's history lacks. An event log lacks none, because it has the invocations."""
    error = table.source.truncation_error
    if error is None or mapping.invocations:
        return None
    readable = dict(fields_of(table.source.truncated_record))
    client_fields = mapping.fields.get("client", ())
    # Nothing limits the start of a client's first operation.
    has_known_client = all(field in readable and readable[field] in table.column(field) for field in client_fields)
    has_sequential_clients = not history.labels.anonymous and not history.source.process_splits.while_open[0]
    is_bounded = has_known_client and has_sequential_clients and history.labels.times != "positions"
    return Truncation(f"line {error.line}", _earliest_last_call(history) if is_bounded else None)


def _earliest_last_call(history: History) -> int | None:
    """Return the earliest time at which a client began its last operation, or None if whole clients may be missing.

    They may be missing from a file that lists one client after another.
    """
    columns = history.columns
    if columns.lines is None:
        return None
    client_of = dict(history.labels.clients)
    last_calls: dict[int | str, int] = {}
    latest_call = None
    for _, process, call, end in sorted(
        zip(columns.lines[0], columns.process, columns.invoked, columns.completed, strict=True)
    ):
        client = client_of.get(process, process)
        if client not in last_calls and latest_call is not None and end < latest_call:
            return None
        last_calls[client] = max(call, last_calls.get(client, call))
        latest_call = call if latest_call is None else max(call, latest_call)
    return min(last_calls.values()) if len(last_calls) > 1 else None
