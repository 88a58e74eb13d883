"""Builds the history of a large file, once its field mapping has been inferred from a sample.

The result equals that of `mapping/operations.py`, but is computed on whole columns. Operations that differ only in
ordinary values share a *shape*, and the mapping runs on one example of each:

    operations                      write 7 ok, write 8 timeout, write 9 ok
    shapes                          [0, 1, 0]
    templates["outcome"]            ["ok", "info"]            one entry per shape
    take_rows(outcomes, shapes)     ["ok", "info", "ok"]      like NumPy's `outcomes[shapes]`

The `scan` has all records as columns, the `timeline` has each operation's records and times, and the `excerpt` is the
parsed sample. If a `require` fails, the slower general reader takes over.
"""

from array import array
from collections.abc import Sequence
from itertools import count
from typing import Any

from msgspec.structs import replace

from splitbrain.support.threads import reader_threads

from ...column_functions import (
    LESS,
    compare_columns,
    distinct,
    filter_rows,
    group_equal_rows,
    rows_with,
    scatter,
    take_rows,
)
from ...columns import NO_TIME, OUTCOMES, Columns
from ...field_mapping import FieldMapping
from ...history import History
from ...operation import is_lock_operation
from ...process_splits import ProcessSplits
from ..mapping.cells import Cells
from ..mapping.labels import labels_of
from ..mapping.operations import faults_in, malformed_comparison, with_value_conventions
from ..mapping.urls import holds_urls
from ..parsers.forms import key_of, text_of
from ..rows.numbering import recoded
from ..vocabulary import CONNECT_ERROR
from .excerpt import Excerpt
from .scan import NeedsGeneralReaderError, Scan, require
from .selection import Selection
from .templates import fill_templates, templates_of
from .timeline import Timeline, positions
lazy from ..._native import _reader


def assembled(mapping: FieldMapping, excerpt: Excerpt, timeline: Timeline, selection: Selection) -> History:
    """The history with its responses as they were recorded. Raises NeedsGeneralReaderError."""
    scan = excerpt.scan
    shapes = selection.shapes
    cells = Cells(mapping, excerpt)
    require(CONNECT_ERROR not in excerpt.first_filled(cells.fields("type")), "clients that never connected")

    # 1. Find each operation's outcome, end time and client.
    templates = templates_of(mapping, excerpt, timeline, selection)
    outcomes = take_rows(array("B", map(OUTCOMES.index, templates["outcome"])), shapes)
    completed = _end_times(timeline, outcomes)
    clients, client_names = clients_of(scan, timeline, cells.fields("client"))
    lines = timeline.at_invocation(scan.lines)
    keeps_process = take_rows(_keeps_process(mapping, templates["f"], templates["outcome"]), shapes)

    # 2. Order the events and assign processes. A sorted log of separate invocation and completion events
    # (`mapping.invocations`) keeps its line order. Any other file is ordered by time.
    is_in_line_order = mapping.invocations and not timeline.unsorted_rows
    calls, returns = _line_order(scan, timeline) if is_in_line_order else (timeline.invoked, completed)
    threads = reader_threads(len(scan.data))
    ordered = _reader.order_operations(clients, calls, returns, lines, outcomes, keeps_process, threads)
    if ordered is None:
        raise NeedsGeneralReaderError("an operation without a start, or a huge client number")
    (call_order, process, call, return_), splits, coarse, new_process_pairs = ordered
    del ordered, clients, calls, returns  # Free this memory before the values are decoded.

    # 3. Build the columns, with the operations in call order.
    shapes = take_rows(shapes, call_order)
    rows = [take_rows(column, call_order) for column in timeline.row_columns]
    numbers, values = fill_templates(templates, shapes, scan, rows[0], rows[-1])
    invocation_lines = take_rows(lines, call_order)
    completion_lines = invocation_lines
    if mapping.invocations:
        completion_lines = take_rows(timeline.at_completion(scan.lines), call_order)
    columns = Columns(
        process=process,
        **numbers,
        outcome=take_rows(outcomes, call_order),
        call=call,
        return_=return_,
        invoked=take_rows(timeline.invoked, call_order),
        completed=take_rows(completed, call_order),
        values=values,
        lines=(invocation_lines, completion_lines),
    )

    # 4. Add faults, warnings and labels. `splits` counts the operations that needed a new process.
    named_splits = ProcessSplits(*((number, line, client_names.get(client, client)) for number, line, client in splits))
    warnings = [*excerpt.source.warnings, *cells.layout.warnings, *named_splits.warnings()]
    history = History.from_columns(_normalized(columns, cells), faults_in(cells), warnings, coarse=bool(coarse))
    # Whether each output came from a field of its own, rather than from the event's `value`.
    stated = take_rows(array("B", templates["stated"]), shapes)
    history = with_value_conventions(cells, history, stated).with_source(process_splits=named_splits)
    require(malformed_comparison(mapping, history) is None, "a malformed compare-and-set")
    labels = labels_of(mapping, excerpt, cells.layout, (), ())
    return history.with_labels(replace(labels, clients=_client_labels(client_names, array("q", new_process_pairs))))


def _end_times(timeline: Timeline, outcomes: array[int]) -> array[int]:
    """Without a recorded end, a failure ends at once, and a success at the end of the history."""
    # A missing end is NO_TIME, which is less than any start.
    endless = rows_with(compare_columns(timeline.completed, timeline.invoked), {LESS})
    failed, succeeded = (filter_rows(endless, outcomes, {OUTCOMES.index(outcome)}) for outcome in ("fail", "ok"))
    completed = timeline.completed[:] if failed or succeeded else timeline.completed
    scatter(completed, failed, take_rows(timeline.invoked, failed))
    if succeeded:
        scatter(completed, succeeded, max(max(timeline.invoked), max(completed)))
    return completed


def _line_order(scan: Scan, timeline: Timeline) -> tuple[array[int], array[int]]:
    """Return the record numbers of the invocations and the completions, for use instead of their times."""
    rows = positions(len(scan))
    return timeline.at_invocation(rows), timeline.at_completion(rows, NO_TIME)


def _keeps_process(mapping: FieldMapping, functions: Sequence[str], outcomes: Sequence[str]) -> array[int]:
    """Return whether the client keeps its process after each shape. A lock's holder is identified by its process."""
    are_locks = [is_lock_operation(f) and not mapping.is_for_own_model for f in functions]
    return array("B", [is_lock or outcome != "info" for is_lock, outcome in zip(are_locks, outcomes, strict=True)])


def clients_of(scan: Scan, timeline: Timeline, fields: Sequence[str]) -> tuple[array[int], dict[int, str]]:
    """The client number of each operation, and the names of the clients that have no number in the file."""
    require(fields, "operations without clients")
    columns = [timeline.at_invocation(scan.column(field)) for field in fields]
    combination, first = group_equal_rows(*columns)
    parts = [scan.values(take_rows(column, first)) for column in columns]
    are_usual = (type(value) is str or (type(value) is int and 0 <= value < 2**61) for part in parts for value in part)
    require(all(are_usual), "a client that is neither a name nor a natural number")
    clients: list[Any] = parts[0] if len(parts) == 1 else [*map(text_of, zip(*parts, strict=True))]
    first_free = 1 + max((client for client in clients if type(client) is int), default=-1)
    numbers = dict(zip(dict.fromkeys(client for client in clients if type(client) is str), count(first_free)))
    column = take_rows(array("q", [numbers.get(client, client) for client in clients]), combination)
    return column, {number: name for name, number in numbers.items()}


def _client_labels(names: dict[int, str], new_process_pairs: array[int]) -> tuple[tuple[int, int | str], ...]:
    """Return (process, client) pairs for reports. `new_process_pairs` is flat: process, client number, process, ..."""
    fresh = zip(new_process_pairs[::2], new_process_pairs[1::2], strict=True)
    return (*names.items(), *((process, names.get(client, client)) for process, client in fresh))


def _normalized(columns: Columns, cells: Cells) -> Columns:
    """Convert the keys and the nodes, which the templates only copied."""
    keys = [columns.values[number] for number in distinct(columns.key)]
    require(not any(holds_urls(field, keys) for field in cells.fields("key")), "URLs as keys")
    if not {*map(type, keys)} <= {int, str, type(None)}:
        columns = recoded(columns, "key", key_of)
    if cells.fields("node"):
        columns = recoded(columns, "node", lambda node: None if node is None else text_of(node))
    return columns
