"""Our own format, `splitbrain`: a header, and then one event in each line. docs/histories.md specifies it."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Annotated, Any, Final, TypeAlias

import msgspec
from msgspec.structs import asdict

from ...errors import HistoryError
from ..column_functions import distinct
from ..columns import OUTCOMES
from ..event import Completion, Event, Invocation, NemesisEvent
from ..history import History
from ..operation import BY_KEY, Value
from ..quick_dataclasses import replace
from ..value import require_key, to_value
from .detect import first_line
from .notations.lines import UNDECODABLE, RawValue, Source, describe
from .rows import plain

VERSIONS: Final = (1, 2)

Int64: TypeAlias = Annotated[int, msgspec.Meta(ge=-(2**63), le=2**63 - 1)]


class _Line(msgspec.Struct, omit_defaults=True, forbid_unknown_fields=True, gc=False):
    """A line of the file. The field `type` of an event has the tag of its class."""


class _Header(_Line):
    format: str
    version: int
    warnings: tuple[str, ...] = ()
    initial: RawValue = None


class _Invoke(_Line, tag="invoke"):
    operation: Int64
    process: Int64
    time: Int64
    f: str
    key: RawValue = None
    input: RawValue = None
    node: str | None = None


class _Completion(_Line):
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


_COMPLETIONS: Final[Any] = {each: msgspec.defstruct(each, (), bases=(_Completion,), tag=each) for each in OUTCOMES}
_encode = msgspec.json.Encoder().encode
_decode = msgspec.json.Decoder(
    _Invoke | _COMPLETIONS["ok"] | _COMPLETIONS["fail"] | _COMPLETIONS["info"] | _Nemesis
).decode


def read(path: str, data: bytes) -> History:
    """The history in the file's bytes. A torn last line is left out with a warning. Raises `HistoryError`."""
    number, line, end = first_line(data)
    source = Source(path, data, number)
    try:
        header = msgspec.json.decode(line, type=_Header)
    except UNDECODABLE as error:
        raise source.blame(describe(error, line)) from None
    if header.format != "splitbrain":
        raise source.blame(f"the format is {header.format!r}, not 'splitbrain'")
    if header.version not in VERSIONS:
        raise source.blame(f"version {header.version} of the format, but the newest known is {VERSIONS[-1]}: upgrade")
    with suppress(*plain.NOT_PLAIN):
        if (raw := plain.read("ours", data, end)) and plain.has_texts(columns := plain.to_columns(raw)):
            require_key(tuple(map(columns.values.__getitem__, distinct(columns.key))))
            nemesis: Any = [_to_event(msgspec.json.decode(each, type=_Nemesis)) for each in plain.others(data, raw)]
            return History.from_columns(columns, nemesis, header.warnings, initial=to_value(header.initial))
    source.warnings += header.warnings
    try:
        history = History.from_events(map(_to_event, source.lines(_decode, number + 1)), source.warnings)
    except HistoryError as error:  # the event at fault is the one that was read last
        raise source.blame(error.reason) from None
    return history if header.initial is None else replace(history, initial=to_value(header.initial))


def _to_event(line: _Line) -> Event:
    if isinstance(line, _Completion):
        return Completion(outcome=type(line).__name__, **asdict(line))  # type: ignore[arg-type]
    return (Invocation if isinstance(line, _Invoke) else NemesisEvent)(**asdict(line))


def write(history: History) -> bytes:
    """The history as a file. `read` gives an equal one. Raises `HistoryError` for what is not a value."""
    return b"".join((to_header(history.warnings, history.initial), *map(to_line, history.events())))


def to_header(warnings: Sequence[str] = (), initial: Value = None) -> bytes:
    """The first line of a file, with its newline."""
    version = 2 if isinstance(initial, tuple) and initial[:1] == (BY_KEY,) else 1
    return _encode(_Header("splitbrain", version, tuple(warnings), initial)) + b"\n"


def to_line(event: Event) -> bytes:
    """The event as one line, with its newline. Raises `HistoryError` if it holds something that is not a value."""
    if isinstance(event, Invocation):
        key, given = to_value(event.key), to_value(event.input)
        line: _Line = _Invoke(event.operation, event.process, event.time, event.f, key, given, event.node)
    elif isinstance(event, Completion):
        line = _COMPLETIONS[event.outcome](
            event.operation, event.process, event.time, to_value(event.output), event.error
        )
    else:
        line = _Nemesis(**asdict(event))
    try:
        return _encode(line) + b"\n"
    except UnicodeEncodeError:
        raise HistoryError("a string holds half of a surrogate pair, which is not text: replace it") from None
    except ValueError:
        raise HistoryError("an integer has more than 4300 digits: use a string") from None
