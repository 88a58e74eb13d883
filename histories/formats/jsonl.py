"""Our own format, `splitbrain`: a header, and then one event in each line. docs/reference/histories.md specifies it."""

from array import array
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Annotated, Any, Final

import msgspec
from msgspec.structs import asdict, astuple

from splitbrain.errors import HistoryError

from ..event import Completion, Event, Invocation, NemesisEvent
from ..history import History
from ..operation import BY_KEY, Outcome, Value
from ..value import ATOMS, to_value
from .detect import first_line
from .parsers.lines import UNDECODABLE, RawValue, Source, describe_json_error
from .rows.plain import read_ours

VERSIONS: Final = (1, 2, 3, 4, 5)

type Int64 = Annotated[int, msgspec.Meta(ge=-(2**63), le=2**63 - 1)]


class _Line(msgspec.Struct, omit_defaults=True, forbid_unknown_fields=True, gc=False):
    """A line of the file. The field `type` of an event has the tag of its class."""


class _Header(_Line):
    format: str
    version: int
    warnings: tuple[str, ...] = ()
    initial: RawValue = None
    coarse: bool = False
    literal: bool = False
    unresolved: str = ""


class _Invoke(_Line, tag="invoke"):
    operation: Int64
    process: Int64
    time: Int64
    f: str
    key: RawValue = None
    input: RawValue = None
    node: str | None = None


class _Ok(_Line, tag="ok"):
    operation: Int64
    process: Int64
    time: Int64
    output: RawValue = None
    error: str | None = None


class _Nemesis(_Line, tag="nemesis"):
    what: str
    time: Int64
    unit: Int64 | None = None
    fault: str | None = None
    targets: tuple[str, ...] = ()
    detail: str | None = None


_Fail: Any = msgspec.defstruct("_Fail", (), bases=(_Ok,), tag="fail")
_Info: Any = msgspec.defstruct("_Info", (), bases=(_Ok,), tag="info")
_COMPLETIONS: Final[dict[Outcome, type[_Ok]]] = {"ok": _Ok, "fail": _Fail, "info": _Info}
_OUTCOMES: Final = {kind: outcome for outcome, kind in _COMPLETIONS.items()}

_encode = msgspec.json.Encoder().encode
_decode = msgspec.json.Decoder(_Invoke | _Ok | _Fail | _Info | _Nemesis).decode


def read(path: str, data: bytes) -> History:
    """Parse a history. A truncated last line is skipped with a warning.

    Raises `HistoryError` with the path, line and reason.
    """
    number, line, end = first_line(data)
    source = Source(path, data, number)
    try:
        header = msgspec.json.decode(line, type=_Header)
    except UNDECODABLE as error:
        raise source.error_here(describe_json_error(error, line)) from None
    if header.format != "splitbrain":
        raise source.error_here(f"the format is {header.format!r}, not 'splitbrain'")
    if header.version not in VERSIONS:
        raise source.error_here(
            f"format version {header.version} is not supported (newest: {VERSIONS[-1]}): upgrade Splitbrain"
        )

    if plain := read_ours(data, end):  # The native fast path. Python reads all other files, and reports all errors.
        columns, nemesis_lines = plain
        with suppress(*UNDECODABLE):
            nemesis = [NemesisEvent(**asdict(msgspec.json.decode(text, type=_Nemesis))) for text in nemesis_lines]
            return History.from_columns(
                columns, nemesis, header.warnings, coarse=header.coarse, initial=to_value(header.initial)
            ).with_source(is_literal=header.literal, unresolved=header.unresolved)

    source.warnings += header.warnings
    invocation_lines: dict[int, int] = {}  # by operation number
    completion_lines: dict[int, int] = {}

    def events() -> Iterator[Event]:
        for event in map(_to_event, source.lines(_decode, number + 1)):
            if not isinstance(event, NemesisEvent):
                lines = invocation_lines if isinstance(event, Invocation) else completion_lines
                lines[event.operation] = source.number
            yield event

    try:
        history = History.from_events(events(), source.warnings)
    except HistoryError as error:  # the event at fault is the one that was read last
        raise source.error_here(error.reason) from None
    history = history.with_source(is_literal=header.literal, unresolved=header.unresolved)
    if header.initial is not None or header.coarse:
        history = replace(history, initial=to_value(header.initial), coarse=header.coarse)
    ends = array("i", [completion_lines.get(operation, 0) for operation in invocation_lines])
    return history.with_lines((array("i", invocation_lines.values()), ends))


def _to_event(line: _Line) -> Event:
    if isinstance(line, _Invoke):
        number, process, time, f, key, input_value, node = astuple(line)
        return Invocation(operation=number, process=process, f=f, key=key, input=input_value, time=time, node=node)
    if isinstance(line, _Ok):
        outcome = _OUTCOMES[type(line)]
        number, process, time, output, error = astuple(line)
        return Completion(operation=number, process=process, outcome=outcome, output=output, time=time, error=error)
    return NemesisEvent(**asdict(line))


def write(history: History) -> bytes:
    """Serialize the history, so that `read` returns an equal one. Raises `HistoryError` for invalid values."""
    literal, unresolved = history.source.is_literal, history.source.unresolved
    header = to_header(history.warnings, history.initial, coarse=history.coarse, literal=literal, unresolved=unresolved)
    return b"".join((header, *map(to_line, history.events())))


def to_header(
    warnings: Sequence[str] = (),
    initial: Value = None,
    *,
    coarse: bool = False,
    literal: bool = False,
    unresolved: str = "",
) -> bytes:
    """The first line of a file, with its newline."""
    # Use the oldest version that suffices, so that earlier releases can read the file.
    if unresolved:
        version = 5
    elif literal:
        version = 4
    elif coarse:
        version = 3
    elif isinstance(initial, tuple) and initial[:1] == (BY_KEY,):
        version = 2
    else:
        version = 1
    return _encode(_Header("splitbrain", version, tuple(warnings), initial, coarse, literal, unresolved)) + b"\n"


def to_line(event: Event) -> bytes:
    """The event as one line, with its newline. Raises `HistoryError` if it holds something that is not a value."""
    if isinstance(event, Invocation):
        key = event.key if type(event.key) in ATOMS else to_value(event.key)
        input_value = event.input if type(event.input) in ATOMS else to_value(event.input)
        line: _Line = _Invoke(event.operation, event.process, event.time, event.f, key, input_value, event.node)
    elif isinstance(event, Completion):
        output = event.output if type(event.output) in ATOMS else to_value(event.output)
        line = _COMPLETIONS[event.outcome](event.operation, event.process, event.time, output, event.error)
    else:
        line = _Nemesis(**asdict(event))
    try:
        return _encode(line) + b"\n"
    except UnicodeEncodeError:
        raise HistoryError("a string contains an unpaired Unicode surrogate: replace it") from None
    except ValueError:
        raise HistoryError("an integer has more than 4300 digits: use a string") from None
