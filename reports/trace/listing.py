"""The events that `splitbrain explain` prints: their fields and effects, and then the source that they ran."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from textwrap import wrap
from typing import Final

from msgspec.structs import replace

from ..events.applied_commands import applying_line
from ..events.effects import file_text, ordered_changes
from ..events.row_context import RowContext
from ..events.rows import MAX_PAYLOAD_CHARS, cells_of, change_text, field_texts, message_text
from ..events.schema import COMPLETES, PENDING_TIMERS, TRACEBACK, Change, Event, FinalState, Json, Location, Trace
from ..events.state import field_changes, state_after
from ..events.values import has_key, path_text, text
from ..formatting.text import pluralize, printable, truncate_text
from ..model.trace_summary import TableRow
from ..terminal.event_table import Columns, milliseconds, packed
from ..terminal.line import Line
from .index import Index
from .liveness_events import repetitions
from .relevance import IsLibrary, ranked_functions
from .source_listing import source_lines
from .starting_event import Start, starting_event
from .table_rows import main_events

MAX_LINES: Final = 6
"""The number of an event's changes, file calls or messages that are shown in a long listing."""

FEW_EVENTS: Final = 3
"""Up to this many events are shown with all their changes, and with every function of an external program."""

MAX_VARIABLES: Final = 16
MAX_VALUE_CHARS: Final = 120
_INDENT: Final = " " * 6


@dataclass(frozen=True, kw_only=True)
class Filter:
    """Narrows the key events, or with `all` every event of the trace. Times count from the start of the run."""

    all: bool = False
    nodes: Sequence[str] = ()
    keys: Sequence[str] = ()
    since: int | None = None
    until: int | None = None

    def matches(self, event: Event, origin: int) -> bool:
        """Times are compared as they are printed, so that a printed time selects its event."""
        time = float(milliseconds(event.time - origin))
        if self.since is not None and time < float(milliseconds(self.since)):
            return False
        if self.until is not None and time > float(milliseconds(self.until)):
            return False
        if self.nodes and {event.node, event.sender, event.server, *event.targets}.isdisjoint(self.nodes):
            return False
        return not self.keys or has_key(_contents(event), self.keys)


def listing(
    trace: Trace, event_filter: Filter, width: int, *, is_verbose: bool = False, is_library: IsLibrary = lambda _: False
) -> Iterator[Line]:
    """Yield the events of the table's main rows, and the most relevant source that they ran.

    A filter, or `is_verbose`, also considers the other key events, lists all their functions, and adds the final state
    of a liveness failure.
    """
    context = RowContext.of(trace)
    main = {event.id for event in main_events(trace, context)}
    is_default = event_filter == Filter() and not is_verbose
    matching = [event for event in trace.events if event_filter.matches(event, trace.origin)]
    related = [event for event in matching if event_filter.all or event.key is not None or event.nearby]
    events = [event for event in related if event.id in main] if is_default else related

    start = _starting_handler(trace)
    start_event = start.event if start and start.event in matching else None
    if start and start_event and start.cause:
        yield _start_line(start, trace)
    more = _more_events(len(events), len(related), len(matching))
    yield Line(f"Showing {len(events):,} of {pluralize(trace.total, 'event')}{more}:", "strong")
    if not matching and (event_filter.since or event_filter.until):
        yield Line("Times without a unit are seconds. For the times in the table, add ms, as in --since 120ms.", "dim")
    if event_filter.all and len(trace.events) < trace.total:
        yield Line(f"The trace is complete only in {_window_times(trace)}.", "dim")
    are_few = len(events) <= FEW_EVENTS
    is_compact = is_default and context.has_state
    printer = _Printer(trace, context, width, is_complete=event_filter.all or are_few, is_compact=is_compact)
    yield from printer.events(events)
    with_source = [event for event in events if are_few or event.key is not None]
    if is_default and (blocked := [event.node for event in events if _is_blocked_call(event, trace)]):
        with_source = [event for event in with_source if event.executed_by in blocked]
    with_source += [start_event] if start_event else []
    functions = ranked_functions(trace, _with_client_handlers(trace, with_source), start_event, is_library)
    yield from source_lines(functions, trace.origin, width, is_brief=is_default, is_complete=are_few)
    if is_default:
        return
    state = state_after(trace, trace.failure or 0) if trace.final_states else {}
    for final in trace.final_states:
        if not event_filter.nodes or final.node in event_filter.nodes:
            yield from printer.final_state(final, state.get(final.node, {}).get("memory"))


def _starting_handler(trace: Trace) -> Start | None:
    """Return the starting event if its code is worth reading. A stuck or failing operation is only a symptom."""
    start = starting_event(Index(trace))
    if start is None or not start.event.code:
        return None
    return None if start.event.id == trace.stall_start or start.event.kind == "complete" else start


def _start_line(start: Start, trace: Trace) -> Line:
    event = start.event
    handler = trace.functions[event.code[0].function]
    place = f"{handler.name} on {event.executed_by or event.node} at {milliseconds(event.time - trace.origin)} ms"
    return Line(printable(f"Start at: {place} ({start.cause})"), "strong")


def _is_blocked_call(event: Event, trace: Trace) -> bool:
    """Return whether the event is the run's failure, and reports a handler that never returned."""
    return event.id == trace.failure and event.kind == "violation" and TRACEBACK in event.details


def _with_client_handlers(trace: Trace, events: Sequence[Event]) -> list[Event]:
    """Add the handlers that completed the operations. The completion of a client node has no code of its own."""
    ids = {event.id for event in events}
    causes = {event.cause for event in events if event.kind == "complete"}
    return [event for event in trace.events if event.id in ids or (event.id in causes and COMPLETES in event.details)]


def _more_events(shown: int, related: int, matching: int) -> str:
    options = []
    if related > shown:
        options.append(f"-v for {related - shown:,} related")
    if matching > related:
        options.append(f"--all for {matching - shown:,} more")
    return f" (use {', or '.join(options)})" if options else ""


class _Printer:
    def __init__(self, trace: Trace, context: RowContext, width: int, *, is_complete: bool, is_compact: bool) -> None:
        self._trace = trace
        self._width = width
        self._value_width = min(width, MAX_PAYLOAD_CHARS) - len(self._labelled("", ".").text)
        self._is_complete = is_complete  # Whether to show all changes, instead of the first few.
        self._is_compact = is_compact  # Whether changes share lines, and the code is a column.
        self._index = Index(trace)
        self._repetitions = repetitions(self._index, context)

    def events(self, events: Sequence[Event]) -> Iterator[Line]:
        rows = list(map(self._row, events))
        columns = Columns.fitting(rows, self._trace.origin, self._width)
        if events:
            yield columns.header
        for event, row in zip(events, rows, strict=True):
            yield from columns.lines(row)
            yield from self._wrapped(self._details(event))

    def final_state(self, final: FinalState, memory: Json) -> Iterator[Line]:
        yield Line("")
        yield Line(f"{final.node} at the end{'' if final.is_up else ': down'}", "strong")
        if not final.is_up:
            return
        yield self._labelled("timers", ", ".join(final.timers) or "none")
        yield self._labelled("inbound", pluralize(final.in_flight, "message"))
        yield from self._wrapped(self._labelled("task", task) for task in final.tasks)
        # Treat the memory as one change, to split it into variables. Those of subnodes (`log/votes`) come last.
        fields = field_changes(Change(("memory",), "set", after=memory)) if memory else ()
        in_order = sorted(fields, key=lambda field: ("/" in field.path[1], len(field.path)))
        lines = [self._labelled("state", f"{path_text(field.path)} = {text(field.after)}") for field in in_order]
        yield from self._wrapped(self._truncated(lines, MAX_VARIABLES))

    def _row(self, event: Event) -> TableRow:
        """Return a row with every field of the message. The effects follow on separate lines."""
        message = event.sends[0].message if event.kind == "send" and event.sends else event.message
        fields = tuple(field_texts(message)) if message else ()
        cells = cells_of(event, RowContext(keys=self._trace.keys, functions=self._trace.functions))
        # Unlike a payload, a note is never truncated.
        note = " ".join(filter(None, (cells.payload, cells.note, self._repetitions.get(event.id))))
        code = cells.code if self._is_compact else ""
        cells = replace(cells, fields=fields, required_fields=len(fields), payload="", note=note, effects=(), code=code)
        return TableRow(time=event.time, cells=cells, is_failure=event.id == self._trace.marked)

    def _details(self, event: Event) -> Iterator[Line]:
        if event.message is not None and len(event.message.data) > MAX_PAYLOAD_CHARS:  # The row has only its start.
            parts = wrap(printable(event.message.data), self._value_width)
            yield from self._truncated([self._labelled("data", part) for part in parts])
        if event.code and not self._is_compact:
            yield self._labelled("code", self._function(Location(event.code[0].function, event.code[0].entry)))
            if applied := applying_line(event, self._trace.functions, self._trace.keys):
                yield self._labelled("calls", self._function(applied))
        if event.previous_role is not None and event.kind not in ("role", "kill"):
            yield self._labelled("role", f"{event.previous_role or 'none'} → {event.role or 'none'}")
        yield from self._changes(event)
        files = () if event.kind == "file" else event.files
        yield from self._truncated(
            [self._labelled("file", f"{file_text(file)} {file.data}", file.at) for file in files]
        )
        if event.synced:
            yield self._labelled("disk", "sync")
        if event.kind != "send":
            yield from self._truncated(list(self._sends(event)))
        yield from (Line(f"{_INDENT}raised  {error}", "unsure") for error in event.errors)
        for label, value in event.details.items():
            if label == PENDING_TIMERS and self._is_compact:  # A stuck client's timers are summarized above the events.
                continue
            if label == TRACEBACK and _is_blocked_call(event, self._trace):  # So are these stacks.
                continue
            yield from (
                Line(f"{_INDENT}{label}: {truncate_text(line, 400)}", "dim") for line in value.splitlines()[:20]
            )

    def _changes(self, event: Event) -> list[Line]:
        # Disk changes would only repeat the event's file calls.
        changes = [
            change for change in ordered_changes(event, self._trace.keys) if not (event.files and change.is_on_disk)
        ]
        if not self._is_compact:
            return self._truncated(
                [self._labelled("state", change_text(change, MAX_VALUE_CHARS), change.at) for change in changes]
            )
        if event.is_first_start:
            return []
        texts = [change_text(change, MAX_VALUE_CHARS) for change in changes]
        if len(texts) > MAX_LINES + 1 and not self._is_complete:
            texts[MAX_LINES:] = [f"… {len(texts) - MAX_LINES} more with --all"]
        lines = packed(texts, self._value_width, "; ")
        return [self._labelled("" if position else "state", line) for position, line in enumerate(lines)]

    def _sends(self, event: Event) -> Iterator[Line]:
        receivers: dict[tuple[str, Location | None], list[str]] = {}
        for send in event.sends:
            fates = {self._index.by_id[id].kind for id in send.receipts if id in self._index.by_id}
            message = f"{send.message.type} {message_text(send.message)}"
            receivers.setdefault((message, send.at), []).append(send.to + (" (dropped)" if fates == {"drop"} else ""))
        for (message, at), nodes in receivers.items():
            yield self._labelled("send", f"{', '.join(nodes)}: {message}", at)

    def _labelled(self, label: str, value: str, at: Location | None = None) -> Line:
        where = "" if at is None else f"  {self._trace.functions[at.function].file.rpartition('/')[2]}:{at.line}"
        return Line(truncate_text(f"{_INDENT}{label:7} {value}".rstrip(), MAX_PAYLOAD_CHARS) + where, "dim")

    def _wrapped(self, lines: Iterable[Line]) -> Iterator[Line]:
        for line in lines:
            parts = wrap(line.text, self._width, subsequent_indent=_INDENT + " " * 10, break_on_hyphens=False)
            yield from (Line(part, line.tone) for part in parts)

    def _function(self, location: Location) -> str:
        function = self._trace.functions[location.function]
        return f"{function.file}:{location.line or function.first_line} {function.name}"

    def _truncated(self, lines: list[Line], limit: int = MAX_LINES) -> list[Line]:
        if self._is_complete or len(lines) <= limit + 1:  # The note takes a line itself.
            return lines
        return [*lines[:limit], self._labelled("", f"… {len(lines) - limit} more with --all")]


def _contents(event: Event) -> Json:
    """The recorded data of an event, without ids and line numbers."""
    messages = filter(None, (event.message, *(send.message for send in event.sends)))
    return [
        event.text,
        [[*message.fields.values(), message.data] for message in messages],
        [[change.path, change.before or None, change.after or None] for change in event.changes],
        [[file.path, file.data] for file in event.files],
    ]


def _window_times(trace: Trace) -> str:
    spans = []
    for window in trace.windows:
        times = [event.time - trace.origin for event in trace.events if window.first <= event.id <= window.last]
        if times and times[0] < times[-1]:
            spans.append(f"{milliseconds(times[0])}–{milliseconds(times[-1])} ms")
    return " and ".join(spans) or "parts of the run"
