"""The data that a report embeds for each run. `static/viewer/types.d.ts` declares the same types for the front end."""

from array import array
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import Final

import msgspec
from msgspec.structs import replace

from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.column_functions import filter_rows, group_equal_rows, take_rows
from splitbrain.histories.columns import NO_TIME, OUTCOMES
from splitbrain.histories.history import History
from splitbrain.histories.labels import Times
from splitbrain.histories.selection import indexes_of, rows_of_indexes, rows_on

from ...events.row_context import RowContext
from ...events.rows import Row, rows_of
from ...events.schema import Event, Trace
from ...formatting.text import error_of, keyed_request, truncate_text
from ...formatting.times import format_of, has_durations
from ...model.checked_run import CheckedRun
from ...model.server_record import LogLine
from ...trace.history_events import response_text
from ...trace.index import Index
from ...trace.liveness_events import repetitions
from ...trace.starting_event import starting_event
from ...trace.table_rows import main_events
from .intervals import Interval, fault_intervals, server_statuses

MAX_OPERATIONS: Final = 100_000
NEIGHBOURS: Final = 50
"""A longer history also keeps this many operations on each side of an operation that a tab draws."""
MAX_UNRESOLVED: Final = 200
MAX_LOG_LINES: Final = 2_000
MAX_LOG_LINE_CHARS: Final = 1_000


class OperationRow(msgspec.Struct, frozen=True, gc=False):
    index: int
    client: str
    server: str
    request: str
    response: str
    outcome: str
    error: str
    start: int
    end: int | None


class RunData(msgspec.Struct, frozen=True, kw_only=True):
    """Times are nanoseconds on the clock of the history."""

    trace: Trace
    """Without its events, which are in `rows`."""
    rows: list[tuple[Event, Row]]
    main_events: list[int]  # The ids of the events in the terminal's table.
    starting_event: int | None  # The id of the event that is selected at first.
    span: tuple[int, int]
    origin: int  # The time that is shown as 0.
    warmed_at: int  # The end of the warm-up, or without one the start of `span`.
    times: Times  # The remaining fields of `TimeFormat`.
    unit: int
    zone: int
    has_durations: bool
    operations: list[OperationRow]
    omitted_spans: list[tuple[int, int]]  # The time ranges whose operations are omitted.
    counterexample: list[int]  # Operation indexes.
    culprit: int | None  # The index of the operation whose response is reported as wrong.
    is_stuck: bool  # Whether the run is a liveness failure.
    roles: list[Interval]
    faults: list[Interval]
    logs: list[LogLine]
    is_redacted: bool = False


def run_data(
    run: CheckedRun,
    trace: Trace,
    counterexample: Evidence | None,
    drawn: Iterable[int] = (),
    *,
    is_redacted: bool = False,
) -> RunData:
    """Collect the viewer's data. `drawn` has the indexes of the operations that the other tabs show."""
    record, history = run.record, run.history
    clock = format_of(history, record.started_at)
    times = [record.started_at, record.ended_at, *(event.time for event in trace.events)]
    start = min(times)
    end = max(times)

    rows = _included_rows(run, trace, counterexample, drawn)
    invoked = history.outline.invoked
    gaps = pairwise((-1, *rows, len(history))) if len(rows) < len(history) else ()
    context = RowContext.of(trace)
    opening = starting_event(Index(trace))
    return RunData(
        trace=replace(trace, events=()),
        rows=_rows(trace, context),
        main_events=[event.id for event in main_events(trace, context)],
        starting_event=opening.event.id if opening else None,
        span=(start, end),
        origin=clock.origin,
        warmed_at=record.warmed_at or start,
        times=clock.labels.times,
        unit=clock.labels.unit,
        zone=clock.labels.zone,
        has_durations=has_durations(history),
        operations=list(_operation_rows(run, array("i", rows))),
        omitted_spans=[(invoked[before + 1], invoked[after - 1]) for before, after in gaps if after > before + 1],
        counterexample=[operation.index for operation in counterexample.operations] if counterexample else [],
        culprit=run.violation.operation if run.violation else None,
        is_stuck=run.violation is not None and run.violation.kind == "liveness",
        roles=server_statuses(run, trace, start, end),
        faults=list(fault_intervals(run, start, end)),
        logs=[] if is_redacted else _logs(run, trace),
        is_redacted=is_redacted,
    )


def window_of(run: CheckedRun, times: Sequence[int], limit: int) -> slice:
    """Select up to `limit` items, three quarters of them before the failure, or else the last ones."""
    failure = len(times) if run.violated_at is None else bisect_right(times, run.violated_at)
    first = max(0, min(failure - limit * 3 // 4, len(times) - limit))
    return slice(first, first + limit)


def _rows(trace: Trace, context: RowContext) -> list[tuple[Event, Row]]:
    """Return each event with its row. A repeat count follows the label, where a narrow column does not hide it."""
    counts = repetitions(Index(trace), context)
    return [
        (event, row._replace(detail=f"{counts[event.id]} {row.detail}".strip()) if event.id in counts else row)
        for event, row in rows_of(trace)
    ]


def _included_rows(
    run: CheckedRun, trace: Trace, counterexample: Evidence | None, drawn: Iterable[int]
) -> Sequence[int]:
    """Return all rows of the history, or of a long one those around the failure and around the `drawn` operations."""
    history = run.history
    all_rows = range(len(history))
    if len(history) <= MAX_OPERATIONS:
        return all_rows
    window = window_of(run, history.outline.invoked, MAX_OPERATIONS)
    rows = {*all_rows[window], *_unresolved(history, window.start, counterexample)}
    rows.update(rows_of_indexes(history, (event.operation for event in trace.events)))
    for row in rows_of_indexes(history, drawn):
        rows.update(all_rows[max(0, row - NEIGHBOURS) : row + NEIGHBOURS + 1])
    return sorted(rows)


def _unresolved(history: History, before: int, counterexample: Evidence | None) -> list[int]:
    """Return the earlier rows on the counterexample's keys that got no response, so they may still take effect."""
    keys = {operation.key for operation in counterexample.operations} if counterexample else set()
    rows = filter_rows(rows_on(history, keys), history.outline.outcome, {OUTCOMES.index("info")})
    return [row for row in rows if row < before][-MAX_UNRESOLVED:]


def _operation_rows(run: CheckedRun, rows: array[int]) -> Iterator[OperationRow]:
    """Format the operations in these rows. Formatting is slow, so equal operations share their texts."""
    history, columns = run.history, run.history.columns
    servers = run.servers.asked if run.servers else {}  # The contacted server, by operation index.
    content = (columns.f, columns.key, columns.input, columns.output, columns.outcome, columns.error)
    groups, firsts = group_equal_rows(*(take_rows(column, rows) for column in content))
    texts = [
        (keyed_request(operation), response_text(run, operation), operation.outcome, error_of(operation))
        for operation in history.at(take_rows(rows, firsts))
    ]
    indexes = indexes_of(history)
    for row, group in zip(rows, groups, strict=True):
        index, client, end = indexes[row], run.clients[columns.process[row]], columns.completed[row]
        times = columns.invoked[row], None if end == NO_TIME else end
        yield OperationRow(index, client, servers.get(index, ""), *texts[group], *times)


def _logs(run: CheckedRun, trace: Trace) -> list[LogLine]:
    lines = sorted((*run.servers.logs, *run.servers.events), key=lambda line: line.time) if run.servers else []
    lines = lines or [LogLine(event.node, event.time, event.text) for event in trace.events if event.kind == "log"]
    window = window_of(run, [line.time for line in lines], MAX_LOG_LINES)
    return [replace(line, text=truncate_text(line.text, MAX_LOG_LINE_CHARS)) for line in lines[window]]
