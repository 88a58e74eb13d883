"""Finds whether a truncated file may lack whole operations, and the time before which it is still complete.

A recorder that was killed loses more than its last line. With one record per operation, the other clients' pending
operations have no record yet. But a client runs one operation at a time, so each lost operation began after the last
recorded one of its client.
"""

import re
from bisect import bisect_right
from collections.abc import Callable, Sequence
from functools import partial
from itertools import accumulate
from typing import Final

from .columns import NO_TIME
from .field_mapping import FieldMapping
from .formats.parsers.lines import Record, Source
from .history import History
from .source import LastLine, Truncation
lazy from .formats.parsers.records import fields_of

_OWN_HEADER: Final = rb'\s*[^\n]{0,200}"format"\s*:\s*"splitbrain"'
"""Matches the first line of a history that a run has written."""

_SETTLED_OPERATIONS: Final = 100
"""If no new client appears in this many final operations, a record without a readable client is from a known one."""


def with_lost_records(
    history: History, line: LastLine, data: bytes, fields: Callable[[], Record], files: int = 1
) -> History:
    """Record that the `line` of `data` was ignored. `fields` returns its readable fields."""
    history = history.with_source(last_line=line)
    if files == 1 and _shows_pending_operations(history, data):
        return history
    complete_before = partial(_complete_before, history, fields, files)
    truncation = Truncation(line.location, complete_before, line.is_doubtful)
    return history.with_source(truncation=truncation)


def with_unclosed_record(history: History, mapping: FieldMapping, source: Source) -> History:
    """Call `with_lost_records` if the parser of `source` has skipped a last record whose brackets are not closed."""
    if source.truncation_error is None:
        return history
    line = LastLine(f"line {source.truncation_error.line}")
    marked = with_lost_records(history.with_source(reading=mapping), line, source.data, source.truncated_record.copy)
    return marked.with_source(reading=history.reading)


def _shows_pending_operations(history: History, data: bytes) -> bool:
    """Whether each operation is recorded when it begins, so that the file is a complete history of an earlier time."""
    if history.source.shows_pending is not None:
        return history.source.shows_pending
    mapping = history.reading
    if mapping is None:
        return re.match(_OWN_HEADER, data) is not None
    if mapping.invocations:
        return history.columns.lines is None or not _may_lack_clients(history, history.columns.lines[0])
    return mapping.format in ("events", "elle", "jepsen", "jepsen-log") and b"invoke" in data


def _complete_before(history: History, fields: Callable[[], Record], files: int) -> int | None:
    """Return the earliest time at which a client began its last operation, or None if that is no limit."""
    has_sequential_clients = not history.labels.anonymous and not history.source.process_splits.while_open[0]
    if history.reading is None or not has_sequential_clients or history.labels.times in ("positions", "none"):
        return None
    columns = history.columns
    last_calls = {client: columns.invoked[rows[-1]] for client, rows in _outermost_rows(history).items()}
    if files > 1:  # If each client has its own file, none is missing.
        is_bounded = len(last_calls) == files
    else:
        has_all_clients = columns.lines is not None and not _may_lack_clients(history, columns.lines[0])
        is_bounded = has_all_clients and _has_known_client(history, fields())
    return min(last_calls.values()) if is_bounded and len(last_calls) > 1 else None


def _has_known_client(history: History, record: Record) -> bool:
    """Whether the truncated record is from a client with earlier ones. Nothing limits the start of a first one."""
    rows_by_client = _outermost_rows(history)
    client_fields = history.reading.fields.get("client", ()) if history.reading else ()
    clients = [value for name, value in fields_of(record) if (name,) == tuple(client_fields)]
    if clients:
        return str(clients[0]) in map(str, rows_by_client)
    return len(history) - max((rows[0] for rows in rows_by_client.values()), default=0) > _SETTLED_OPERATIONS


def _may_lack_clients(history: History, lines: Sequence[int]) -> bool:
    """Whether the file lists one client after another: a client's first operation ended before earlier lines began."""
    columns = history.columns
    first_line_from = [*accumulate(reversed(lines), min)][::-1]  # For each row, the least line of it and later rows.
    for first, _ in _outermost_rows(history).values():
        end = columns.completed[first]
        later = bisect_right(columns.invoked, end)
        if end != NO_TIME and later < len(lines) and first_line_from[later] < lines[first]:
            return True
    return False


def _outermost_rows(history: History) -> dict[int | str, tuple[int, int]]:
    """Return the rows of each client's first and last operation. A client may have several processes."""
    process = history.columns.process
    rows = range(len(process))
    first_rows = dict(zip(reversed(process), reversed(rows), strict=True))
    client_of = dict(history.labels.clients)
    found: dict[int | str, tuple[int, int]] = {}
    for number, last in dict(zip(process, rows, strict=True)).items():  # In the order of their first operations.
        client = client_of.get(number, number)
        first, earlier_last = found.get(client, (first_rows[number], last))
        found[client] = first, max(last, earlier_last)
    return found
