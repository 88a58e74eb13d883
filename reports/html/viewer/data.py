"""The data that a report embeds for each run. `static/viewer/types.d.ts` declares the same types for the front end."""

from bisect import bisect_right
from collections.abc import Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.column_functions import filter_rows
from splitbrain.histories.columns import OUTCOMES
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.histories.selection import rows_of_indexes, rows_on

from ...events.row_context import RowContext
from ...events.rows import Row, rows_of
from ...events.schema import Event, Trace
from ...formatting.text import error_of, keyed_request, truncate_text
from ...formatting.times import format_of
from ...model.checked_run import CheckedRun
from ...model.server_record import LogLine
from ...trace.history_events import response_text
from ...trace.index import Index
from ...trace.liveness_events import repetitions
from ...trace.starting_event import starting_event
from ...trace.table_rows import main_events
from .intervals import Interval, fault_intervals, server_statuses

MAX_OPERATIONS: Final = 1_000
MAX_UNRESOLVED: Final = 200
AXIS_LABELS: Final = 200
MAX_LOG_LINES: Final = 2_000
MAX_LOG_LINE_CHARS: Final = 1_000


class OperationRow(msgspec.Struct, frozen=True, kw_only=True, gc=False):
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
    warmed_at: int  # The end of the warm-up, or 0.
    time_labels: list[tuple[int, str]] | None
    """The text of each time, if a history file has dates or plain numbers."""
    operations: list[OperationRow]
    operations_span: tuple[int, int]
    """The time range in which no operation is omitted."""
    counterexample: list[int]  # Operation indexes.
    culprit: int | None  # The index of the operation whose response is reported as wrong.
    is_stuck: bool  # Whether the run is a liveness failure.
    roles: list[Interval]
    faults: list[Interval]
    logs: list[LogLine]
    is_redacted: bool = False


def run_data(run: CheckedRun, trace: Trace, counterexample: Evidence | None, *, is_redacted: bool = False) -> RunData:
    """Collect the viewer's data. For a long run, include only the operations and log lines around the failure."""
    record, history = run.record, run.history
    clock = format_of(history, record.started_at)
    times = [record.started_at, record.ended_at, *(event.time for event in trace.events)]
    start = min(times)
    end = max(times)

    invoked = history.outline.invoked
    window = _window(run, invoked, MAX_OPERATIONS)
    counterexample_indices = (
        [operation.index for operation in counterexample.operations[-MAX_OPERATIONS:]] if counterexample else []
    )
    culprit = run.violation.operation if run.violation else None
    included_rows = {
        *rows_of_indexes(history, [culprit, *counterexample_indices]),
        *_unresolved(history, window.start, counterexample),
        *range(len(history))[window],
    }
    operations = _operation_rows(run, history.at(sorted(included_rows)))
    times += (time for row in operations for time in (row.start, row.end) if time is not None)
    # The time axis takes its ticks from the labelled times, and needs some outside of the window too.
    times += invoked[:: 1 + len(history) // AXIS_LABELS]

    context = RowContext.of(trace)
    opening = starting_event(Index(trace))
    return RunData(
        trace=replace(trace, events=()),
        rows=_rows(trace, context),
        main_events=[event.id for event in main_events(trace, context)],
        starting_event=opening.event.id if opening else None,
        span=(start, end),
        origin=clock.origin,
        warmed_at=record.warmed_at,
        time_labels=None if clock.is_in_seconds else [(time, clock.at(time)) for time in sorted(set(times))],
        operations=operations,
        operations_span=(
            invoked[window.start] if window.start else start,
            invoked[window.stop] if window.stop < len(history) else end,
        ),
        counterexample=counterexample_indices,
        culprit=culprit,
        is_stuck=run.violation is not None and run.violation.kind == "liveness",
        roles=server_statuses(run, trace, start, end),
        faults=list(fault_intervals(run, start, end)),
        logs=[] if is_redacted else _logs(run, trace),
        is_redacted=is_redacted,
    )


def _rows(trace: Trace, context: RowContext) -> list[tuple[Event, Row]]:
    """Return each event with its row. A repeat count follows the label, where a narrow column does not hide it."""
    counts = repetitions(Index(trace), context)
    return [
        (event, row._replace(detail=f"{counts[event.id]} {row.detail}".strip()) if event.id in counts else row)
        for event, row in rows_of(trace)
    ]


def _window(run: CheckedRun, times: Sequence[int], limit: int) -> slice:
    """Select up to `limit` items, three quarters of them before the failure. A passing run shows its first items."""
    if run.violation is None:
        return slice(0, limit)
    failure = len(times) if run.violated_at is None else bisect_right(times, run.violated_at)
    first = max(0, min(failure - limit * 3 // 4, len(times) - limit))
    return slice(first, first + limit)


def _unresolved(history: History, before: int, counterexample: Evidence | None) -> list[int]:
    """Return the earlier rows on the counterexample's keys that got no response, so they may still take effect."""
    keys = {operation.key for operation in counterexample.operations} if counterexample else set()
    rows = filter_rows(rows_on(history, keys), history.outline.outcome, {OUTCOMES.index("info")})
    return [row for row in rows if row < before][-MAX_UNRESOLVED:]


def _operation_rows(run: CheckedRun, operations: Sequence[Operation]) -> list[OperationRow]:
    servers = run.servers.asked if run.servers else {}  # The contacted server, by operation index.
    return [
        OperationRow(
            index=operation.index,
            client=run.clients[operation.process],
            server=servers.get(operation.index, ""),
            request=keyed_request(operation),
            response=response_text(run, operation),
            outcome=operation.outcome,
            error=error_of(operation) if operation.error else "",
            start=operation.invoked,
            end=operation.completed,
        )
        for operation in operations
    ]


def _logs(run: CheckedRun, trace: Trace) -> list[LogLine]:
    lines = sorted((*run.servers.logs, *run.servers.events), key=lambda line: line.time) if run.servers else []
    lines = lines or [LogLine(event.node, event.time, event.text) for event in trace.events if event.kind == "log"]
    window = _window(run, [line.time for line in lines], MAX_LOG_LINES)
    return [replace(line, text=truncate_text(line.text, MAX_LOG_LINE_CHARS)) for line in lines[window]]
