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

from collections.abc import Sequence
from itertools import accumulate, pairwise
from operator import attrgetter, sub
from typing import Any, Final, TypeAlias

import msgspec

from ....errors import HistoryError
from ...event import NemesisEvent
from ...history import History
from ...operation import Value
from ...value import ATOMS
from ..notations.atoms import shorten
from ..notations.edn import Keyword
from ..notations.lines import Source
from ..rows.pairing import in_columns, pair
from ..rows.processes import Processes
from ..vocabulary import NEMESIS
from . import nemesis as jepsen_nemesis
from .forms import key_of, text_of, value_of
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


Ops: TypeAlias = list[tuple[int, Op]]
"""The lines, each with its number (from 1)."""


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
    if found.f is None and not isinstance(value, dict) and _is_transaction(found.value):
        found.f = TXN
    if ":output" in fields:
        found.output = value_of(get(":output"))
    if ":what" in fields:
        found.nemesis = jepsen_nemesis.recorded(fields, found.time or 0)
    return found


def history(source: Source, ops: Ops) -> History:
    """The history in these lines. Raises `HistoryError` with path, line and reason."""
    ops = _in_order(source, ops)
    if not all(op.time is not None for _, op in ops):
        for position, (_, op) in enumerate(ops):
            op.time = position
    lines, events = [line for line, _ in ops], [each for _, each in ops]
    own = [(row, e.process, e.type, e.f, e.key, None) for row, e in enumerate(events) if e.process != NEMESIS]
    for row, _, kind, *_ in (each for each in own if each[2] not in ("invoke", "ok", "fail", "info")):
        raise HistoryError(f"unknown type {kind!r}: use invoke, ok, fail or info", source.path, lines[row])
    pairs = pair(source.path, lines, own)
    asked = [events[row] for row in pairs.asked]
    ended = [_UNANSWERED if row is None else events[row] for row in pairs.answered]
    for first, last, call, end in zip(pairs.asked, pairs.answered, asked, ended, strict=True):
        if last is not None and (end.time or 0) < (call.time or 0):
            why = f"{end.type} of process {end.process} at {end.time} ns, before it invoked that on line {lines[first]}"
            raise HistoryError(why, source.path, lines[last])
    given = {name: [*map(attrgetter(field), asked)] for name, field in _ASKED.items()}
    given |= {name: [*map(attrgetter(field), ended)] for name, field in _ENDED.items()}
    given["line"] = [lines[row] for row in pairs.asked]
    given["last line"] = [lines[row or 0] for row in pairs.answered]
    outright = [each.output is not msgspec.UNSET for each in ended]
    given["output"] = [
        e.output if e.output is not msgspec.UNSET else e.value if e.type == "ok" else None for e in ended
    ]
    processes = Processes(given["process"])
    columns = in_columns(source.path, given, pairs.order, processes)
    has_keys = any(each.has_key for each in events if each.process != NEMESIS)
    try:
        return understood(columns, outright, has_keys, faults(events), [*source.warnings, *processes.warnings()])
    except MisreadError as error:
        raise HistoryError(error.reason, source.path, lines[own[error.rank][0]]) from None


_UNANSWERED: Final = Op(0, "info", None, None, None, None, None, None, None, False)
_ASKED: Final = {"process": "process", "f": "f", "key": "key", "input": "value", "invoked": "time", "node": "node"}
_ENDED: Final = {"outcome": "type", "completed": "time", "error": "error"}


def faults(lines: Sequence[Op]) -> list[NemesisEvent]:
    """The events of the nemesis in these lines."""
    nemesis, found = jepsen_nemesis.Nemesis(), []
    for each in lines:
        if each.process == NEMESIS and each.nemesis is not None:
            found.append(msgspec.structs.replace(each.nemesis, time=each.time or 0))
        elif each.process == NEMESIS:
            found += nemesis.events(each.f or each.type, each.value, each.time or 0)
    return found


SLACK: Final = 100
"""Times may go back by a hundredth of the whole: threads that take the time race for their place in the file."""


def _in_order(source: Source, ops: Ops) -> Ops:
    """The lines in the order in which things happened: that of `:index`, or else of the times."""
    operations = [op for _, op in ops if op.process != NEMESIS]
    places = [op.index for op in operations if op.index is not None]
    if places and len(places) == len(operations):
        if all(earlier < later for earlier, later in pairwise(places)):
            return ops
        if len(set(places)) == len(places) and all(op.index is not None for _, op in ops):
            source.warnings.append("the lines are not in the order of :index, and were sorted by it")
            return sorted(ops, key=lambda line: line[1].index or 0)
    times = [op.time for op in operations if op.time is not None]
    if len(times) < len(operations) or not times or only_raced(times):
        return ops
    if any(op.time is None for _, op in ops):
        return ops
    source.warnings.append("the lines are not in the order of :time, and were sorted by it")
    return sorted(ops, key=lambda line: line[1].time or 0)


def only_raced(times: Sequence[int]) -> bool:
    """Whether the times never go back by more than `SLACK` allows."""
    return bool(max(map(sub, accumulate(times, max), times)) <= (max(times) - min(times)) // SLACK)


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


def _is_transaction(value: Value) -> bool:
    """Whether this is a list of micro-operations. Who records those often leaves out `:f`."""
    return isinstance(value, tuple) and bool(value) and all(isinstance(each, tuple) for each in value)
