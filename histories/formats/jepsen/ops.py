"""Jepsen's operations, whichever notation they are written in.

* A process has one operation open. One that invokes before the last is completed has given that up: its outcome is
  unknown, as that of one that ended `info` is.
* `fail`: it certainly did not happen. `info`: unknown. The value of neither says anything; that of an `ok` does, and so
  does that of an invocation: see `value_conventions`.
* The process `nemesis` writes two lines for each thing that it does: before and after.
* Times are nanoseconds. Unless every line has one, the position in the file stands in for all.

Of our own, which Jepsen's tools pass over: `:key`, `:node`; `:outcome` and `:output`, where `:type` and `:value` say
something else; and the fields of a `NemesisEvent`.
"""

from collections.abc import Iterable, Sequence
from operator import attrgetter
from typing import Any, Final

import msgspec

from ....errors import HistoryError
from ...event import NemesisEvent
from ...history import History
from ...operation import Value
from ...value import ATOMS
from ..notations.edn import Keyword
from ..notations.lines import Source, shorten
from ..rows.numbering import in_columns
from ..rows.pairing import Events
from ..vocabulary import NEMESIS
from . import nemesis as jepsen_nemesis
from .forms import are_steps, key_of, text_of, value_of
from .value_conventions import TXN, MisreadError, understood


class Op(msgspec.Struct, gc=False):
    """One line of Jepsen's: an invocation, a completion, or something that the nemesis did."""

    process: int | str
    type: str
    time: int | None
    index: int | None
    f: str | None
    key: Value
    value: Value
    node: str | None
    error: str | None
    has_key: bool
    output: Any = msgspec.UNSET
    """The output, if that is not what the value says."""
    nemesis: NemesisEvent | None = None
    """What the nemesis did, if that is not to be guessed from `f`."""


def op(fields: dict[str, Any]) -> Op:
    """Make an `Op` of a line's fields, whose values may be any EDN. Raises `HistoryError` if they do not make one."""
    get = fields.get
    kind = _name(":type", get(":outcome") or get(":type"))
    process = get(":process")
    if type(process) is float and process.is_integer():
        process = int(process)
    if type(process) is not int:
        process = _name(":process", process)
    time, index, f, value, error = get(":time"), get(":index"), get(":f"), get(":value"), get(":error")
    key, node = get(":key"), get(":node")
    if error is None and type(value) is Keyword and kind in ("fail", "info"):
        error = value
    found = Op(
        process=_integer(":process", process) if type(process) is int else process,
        type=kind,
        time=None if time is None else _integer(":time", time),
        index=index if type(index) is int else None,
        f=None if f is None else _name(":f", f),
        key=None if key is None else key_of(value_of(key)),
        value=value if type(value) in ATOMS else value_of(value),
        node=None if node is None else text_of(value_of(node)),
        error=None if error is None else text_of(value_of(error)),
        has_key=":key" in fields,
    )
    if found.f is None and not isinstance(value, dict) and are_steps(found.value):
        found.f = TXN
    if ":output" in fields:
        found.output = value_of(get(":output"))
    if ":what" in fields:
        found.nemesis = jepsen_nemesis.recorded(fields, found.time or 0)
    return found


def history(source: Source, lines: Sequence[int], ops: Sequence[Op]) -> History:
    """The history in the lines of these numbers. Raises `HistoryError` with path, line and reason."""
    own, others = ([row for row, each in enumerate(ops) if (each.process == NEMESIS) is it] for it in (False, True))
    for row in (row for row in own if ops[row].type not in ("invoke", "ok", "fail", "info")):
        raise HistoryError(f"unknown type {ops[row].type!r}: use invoke, ok, fail or info", source.path, lines[row])
    named = {name: [*map(attrgetter(name), ops)] for name in Events.__struct_fields__[3:]}
    layout = Events(source.path, "jepsen", lines, **named).layout(own, others)
    asked, ended = (
        [_UNANSWERED if row is None else ops[row] for row in each] for each in (layout.asked, layout.answered)
    )
    given: dict[str, Sequence[Any]] = {
        **{name: [*map(attrgetter(name), asked)] for name in ("process", "f", "key", "node")},
        "input": [each.value for each in asked],
        "output": [e.output if e.output is not msgspec.UNSET else e.value if e.type == "ok" else None for e in ended],
        "outcome": [each.type for each in ended],
        "error": [each.error for each in ended],
        "invoked": layout.invoked,
        "completed": layout.completed,
        "line": [lines[row] for row in layout.asked],
        "last line": [lines[row or 0] for row in layout.answered],
    }
    columns, splits = in_columns(source.path, given, layout.order)
    outright = [ended[each].output is not msgspec.UNSET for each in layout.order if each >= 0]
    nemesis = faults((ops[row], time) for row, time in layout.faults)
    warnings = [*source.warnings, *layout.warnings, *splits]
    try:
        found = understood(columns, outright, any(ops[row].has_key for row in own), nemesis, warnings)
    except MisreadError as error:
        raise HistoryError(error.reason, source.path, given["line"][layout.order[error.rank]]) from None
    return History.from_columns(found.columns, nemesis, found.warnings, coarse=True) if layout.coarse else found


_UNANSWERED: Final = Op(0, "info", None, None, None, None, None, None, None, False)


def faults(lines: Iterable[tuple[Op, int]]) -> list[NemesisEvent]:
    """The events in these lines of the nemesis, each of which comes with its time."""
    nemesis, found = jepsen_nemesis.Nemesis(), []
    for each, time in lines:
        if each.nemesis is not None:
            found.append(msgspec.structs.replace(each.nemesis, time=time))
        else:
            found += nemesis.events(each.f or each.type, each.value, time)
    return found


def _name(field: str, form: Any) -> str:
    if isinstance(form, Keyword):
        return form[1:]
    if isinstance(form, str):
        return form
    if form is None:
        raise HistoryError(f"an operation without {field}")
    raise HistoryError(f"{field} is {text_of(value_of(form))}: it must be a name")


def _integer(field: str, form: Any) -> int:
    if type(form) is int and -(2**63) <= form < 2**63:
        return form
    raise HistoryError(f"{field} is {shorten(text_of(value_of(form)))}: it must be an integer of at most 64 bits")
