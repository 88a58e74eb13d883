"""Formats an event as a row. The page, the terminal and the JSON output all show these rows.

An event first becomes `Cells`, whose parts a table can omit to fit its width. A `Row` joins them into four strings.
`RowContext` has the facts about the whole trace that decide which fields and effects matter.
"""

from collections.abc import Sequence
from itertools import takewhile
from operator import eq
from pathlib import PurePath
from typing import Final, NamedTuple

import msgspec
from msgspec import UNSET

from ..formatting.text import pluralize, printable, truncate_text
from .applied_commands import applying_line
from .effects import effects_of, file_text, role_change, shows_disk
from .message_fields import is_short, message_fields
from .row_context import RowContext
from .schema import CLIENT_ERROR, STILL_RUNS, Change, Event, Json, Message, Trace
from .values import is_word, path_text, text

NEMESIS: Final = "nemesis"
MAX_PAYLOAD_CHARS: Final = 300
"""The maximum length of a payload or a log line in a row. The event itself has the complete data."""


class Row(NamedTuple):
    """For example `Row("c0 → s1", "Put", 'key=x value=1', "x = 1")`."""

    place: str
    label: str
    detail: str
    effect: str

    @property
    def text(self) -> str:
        """The row without its node column."""
        event = f"{self.label} {self.detail}".strip()
        return f"{event} ⇒ {self.effect}" if self.effect else event

    @property
    def nodes(self) -> list[str]:
        """The node, or the sender and the receiver."""
        return [] if self.place in ("", NEMESIS) else self.place.split(" → ")

    @property
    def line(self) -> str:
        return f"{self.place}: {self.text}" if self.place else self.text


class Cells(msgspec.Struct, frozen=True, omit_defaults=True):
    """The parts of a row, which a table arranges for its width.

    Attributes:
        fields: The fields of a message, the most informative first. A narrow table omits the last ones.
        required_fields: The number of fields that even a narrow table shows.
        payload: Raw data or a log line. This is the only part that a table may truncate.
        note: A remark that is always shown, such as the age of a delayed message.
        code: The source location, such as `server.py:92 on_Put`.
        marks_omissions: Whether a table adds an ellipsis if it omits a field. Some wire formats leave out zero values,
            so an external program's message would otherwise seem to lack the field.
    """

    place: str
    label: str
    fields: tuple[str, ...] = ()
    required_fields: int = 0
    payload: str = ""
    note: str = ""
    effects: tuple[str, ...] = ()
    code: str = ""
    marks_omissions: bool = False

    @property
    def as_row(self) -> Row:
        detail = " ".join(filter(None, (*self.fields, self.payload, self.note)))
        return Row(*map(printable, (self.place, self.label, detail, "; ".join(self.effects))))


def rows_of(trace: Trace) -> list[tuple[Event, Row]]:
    """Return each event of a trace with its row."""
    context = RowContext.of(trace)
    return [(event, cells_of(event, context, all_effects=True).as_row) for event in trace.events]


def row_of(event: Event, keys: Sequence[str] = ()) -> Row:
    """Return the row of a single event. Changes of the `keys` come first."""
    return cells_of(event, RowContext(keys=keys), all_effects=True).as_row


def cells_of(event: Event, context: RowContext, *, all_effects: bool = False) -> Cells:
    effects = effects_of(event, context)
    visible_effects = effects.main + effects.others if all_effects else effects.main
    return msgspec.structs.replace(_event_cells(event, context), effects=visible_effects, code=_code(event, context))


def field_texts(message: Message) -> list[str]:
    """Return every field of a message as `name=value`, with class names."""
    return [f"{name}={_field_text(value)}" for name, value in message.fields.items()]


def message_text(message: Message) -> str:
    """Format the content of a message, without its type."""
    fields = field_texts(message)
    size = pluralize(message.size, "byte") if message.size and not fields else ""
    return " ".join(filter(None, (*fields, message.data or size)))


def change_text(change: Change, limit: int = 40) -> str:
    """Format a change, as in `term: 1 → 2` or `log += [7]`."""
    if change.appended is not UNSET:
        return f"{path_text(change.path)} += {text(change.appended, limit)}"
    before, after = text(change.before, 10_000), text(change.after, 10_000)
    common = sum(takewhile(bool, map(eq, before, after, strict=False)))  # The length of the common prefix.
    if common > limit // 2 and max(len(before), len(after)) > limit:  # Show long values where they differ.
        start = common - limit // 4
        before, after = f"…{before[start:]}", f"…{after[start:]}"
    return f"{path_text(change.path)}: {truncate_text(before, limit)} → {truncate_text(after, limit)}"


def _nodes_text(event: Event) -> str:
    if event.sender:  # A message, whose receiver is `node`.
        return f"{event.sender} → {event.node}"
    if event.kind == "send" and event.sends:
        return f"{event.node} → {event.sends[0].to}"
    if event.server:  # An operation, whose client is `node`.
        return f"{event.node} → {event.server}" if event.kind == "invoke" else f"{event.server} → {event.node}"
    return event.node or (NEMESIS if event.kind in ("fault", "heal") else "")


def _event_cells(event: Event, context: RowContext) -> Cells:
    nodes = _nodes_text(event)
    if event.kind == "send" and event.sends:
        return _message_cells(event.sends[0].message, event.node, event.sends[0].to, event, context)
    if event.message is not None:
        return _message_cells(event.message, event.sender, event.node, event, context)
    if event.kind == "file" and event.files:
        file = event.files[0]
        label = f"{file_text(file)}:" if file.data else file_text(file)
        return Cells(nodes, label, payload=truncate_text(file.data, MAX_PAYLOAD_CHARS), note=event.text)
    if event.kind == "role":
        source = "(inferred)" if event.is_inferred else "(polled)" if event.approximate_time else ""
        return Cells(nodes, "role", note=f"{role_change(event)} {source}".strip())
    if event.kind == "complete" and event.server and CLIENT_ERROR in event.details:
        # A server's rejection. Its error is not part of `text`, which redacted reports include.
        return Cells(nodes, event.text, payload=f"({event.details[CLIENT_ERROR]})")
    if event.kind == "timer":
        return _timer_cells(event, context)
    if event.kind in ("log", "event", "crash"):
        label = "event:" if event.kind == "event" else event.kind  # Without the colon, it reads as the text's subject.
        if STILL_RUNS in event.details:
            label = f"logged failure ({STILL_RUNS})"
        return Cells(nodes, label, payload=truncate_text(event.text, MAX_PAYLOAD_CHARS))
    return Cells(nodes, truncate_text(event.text, 2 * MAX_PAYLOAD_CHARS) or event.kind)


def _timer_cells(event: Event, context: RowContext) -> Cells:
    """If a nested node's timer, such as `log/flush`, applies a command, name the function that it ran in the parent."""
    nested_node = event.text.rpartition("/")[0]
    if nested_node and (applied := applying_line(event, context.functions, context.keys)):
        return Cells(event.node, context.functions[applied.function].name, note=f"(via {nested_node})")
    return Cells(event.node, "timer", note=event.text)


def _message_cells(message: Message, sender: str, receiver: str, event: Event, context: RowContext) -> Cells:
    fate = {"drop": "dropped", "hold": "held", "send": "send"}.get(event.kind, "")
    name = f"#{message.connection}" if message.is_decoded else message.type  # Transactions interleave by connection.
    size = pluralize(message.size, "byte") if message.size and not message.fields else ""
    fields = tuple(message_fields(message, sender, receiver, event, context))
    # For external programs, a long field may be the only clue, as a request id that changes in a retry is.
    for_clients = len(fields) if message.connection else sum(map(is_short, fields))
    return Cells(
        _nodes_text(event),
        f"{fate} {name}".strip(),
        fields=fields,
        required_fields=for_clients if {sender, receiver} & context.clients else 0,
        payload=truncate_text(message.data, MAX_PAYLOAD_CHARS) or size,
        note=event.text,
        marks_omissions=bool(message.connection and fields),
    )


def _code(event: Event, context: RowContext) -> str:
    """Return the line that applied a nested node's command, or that of the row's only disk write, or the handler."""
    if not context.functions:
        return ""
    locations = [*(change.at for change in event.changes), *(file.at for file in event.files)]
    writes = set(filter(None, locations))
    if applied := applying_line(event, context.functions, context.keys):
        function = context.functions[applied.function]
        line = applied.line
    elif len(writes) == 1 and shows_disk(event, context) and event.kind != "kill":
        (write,) = writes
        function = context.functions[write.function]
        line = write.line
    elif event.code:  # The executed functions, with the handler first.
        function = context.functions[event.code[0].function]
        line = event.code[0].entry or function.first_line  # `entry` is where it began or resumed.
    else:
        return ""
    return f"{PurePath(function.file).name}:{line} {function.name.rpartition('.')[2]}"


def _field_text(value: Json) -> str:
    return truncate_text(value, MAX_PAYLOAD_CHARS) if is_word(value) else text(value, MAX_PAYLOAD_CHARS)
