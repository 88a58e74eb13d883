"""The format `jepsen`: a history.edn, as Jepsen, Knossos and Elle read and write it, and Porcupine's kv tests too.

    {:type :invoke, :f :cas, :value [1 5], :process 5, :time 1273576117207, :index 0}
    {:type :ok, :f :cas, :value [1 5], :process 5, :time 1273578614803, :index 1}
    {:type :info, :f :start-partition, :value nil, :process :nemesis, :time 1276528267050, :index 2}

One map per operation's invocation and completion, in real-time order, one after the other or in a vector or list; each
may have a tag such as `#jepsen.history.Op`. Porcupine's have a `:key`. For what the fields mean see `ops`.
"""

import re
from collections.abc import Iterator
from itertools import chain
from typing import Any, Final

from ....errors import HistoryError
from ...event import Completion, Event, Invocation
from ...history import History
from ...operation import Value
from ...reading import NO_OPTIONS, Options
from ...value import to_value
from ..notations import edn
from ..notations.lines import Source
from ..rows.known_formats import constant, is_complete, names_fields, read_natively
from ..rows.table import Table
from ..vocabulary import NEMESIS, words
from .forms import value_of
from .ops import history, op

_FIELDS: Final = words(":process :type :f :value :key :time :index :node :error :output :outcome")
_TYPES: Final = (":invoke", ":ok", ":fail", ":info", None)


def read(path: str, data: bytes, options: Options = NO_OPTIONS) -> History | Table:
    """The history in the file; its records if they have other fields than Jepsen's. A torn last event is left out.

    Raises `HistoryError` with path, line and reason.
    """
    if not names_fields(options) and (plain := read_natively(data, "jepsen")):
        return plain
    source = Source(path)
    records: list[tuple[int, dict[str, Any]]] = []
    text = decoded(path, data)
    try:
        for number, form in edn.elements(path, text):
            source.number = number
            fields = edn.untagged(form)
            if not isinstance(fields, dict):
                raise HistoryError("an operation is no map")
            records.append((number, fields))
    except edn.CutOffError as error:
        if error.begun <= text.rstrip().count("\n"):
            raise  # not the last line is torn but an earlier one, and all that follows seems to be part of it
        source.torn = error
        source.warnings.append(f"the file is torn on line {error.line}, its end was left out: {error.reason}")
    except HistoryError as error:
        raise (error if error.path else source.blame(error.reason)) from None
    own = [each for _, each in records if each.get(":process") not in (f":{NEMESIS}", NEMESIS)]
    unused = [str(value_of(name)) for name in dict.fromkeys(chain.from_iterable(own)) if name not in _FIELDS]
    is_jepsen = all(each.get(":type") in _TYPES and each.get(":outcome") in _TYPES for each in own)
    if not names_fields(options) and (
        is_jepsen or (not unused and any(each.get(":type") == ":invoke" for each in own))
    ):
        try:
            found = history(source, [number for number, _ in records], [op(each) for source.number, each in records])
            if is_complete(found, "jepsen", unused):
                return found.with_reading(constant("jepsen", len(records), unused))
        except HistoryError as error:
            if not unused or (unused == ["what"] and ":f" in own[0]):
                raise (error if error.path else source.blame(error.reason)) from None
    return Table(source, (_with_names(fields) for source.number, fields in records), "jepsen")


def _with_names(form: edn.Form) -> Any:
    """The form as JSON would have it: maps stay maps, and keywords become texts."""
    if isinstance(form, dict):
        return {value_of(name): _with_names(held) for name, held in form.items()}
    return value_of(form)


def decoded(path: str, data: bytes) -> str:
    """The file as text. Raises `HistoryError` with path, line and reason if it is not UTF-8."""
    try:
        return data.decode()
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise HistoryError(f"not UTF-8 text: see byte {error.start + 1:,} of the file", path, line) from None


def write(history: History) -> bytes:
    """The history as a history.edn. `read` gives an equal one, but for warnings.

    Values do not hold the key, which is a field of its own: Knossos and Elle, which know no such field, check one key
    at a time. A compare-and-set that answered false is a `:fail`, as Jepsen has it. Raises `HistoryError` for what
    cannot be written.
    """
    invoked: dict[int, Invocation] = {}
    lines = (_line(index, event, invoked) for index, event in enumerate(history.events()))
    try:
        return "".join(lines).encode()
    except UnicodeEncodeError:
        raise HistoryError("a string holds half of a surrogate pair, which is not text: replace it") from None
    except ValueError:
        raise HistoryError("an integer has more than 4300 digits: use a string") from None


_KEYWORD: Final = re.compile("[A-Za-z][A-Za-z0-9_-]*")


def _line(index: int, event: Event, invoked: dict[int, Invocation]) -> str:
    fields = {"index": str(index)} | dict(_fields(event, invoked))
    return "{" + ", ".join(f":{name} {text}" for name, text in fields.items()) + "}\n"


def _fields(event: Event, invoked: dict[int, Invocation]) -> Iterator[tuple[str, str]]:
    """The names and values, in EDN, of the fields of an event's line. Notes what is invoked."""
    if isinstance(event, Invocation):
        invoked[event.operation] = event
        yield from {"type": ":invoke", "process": str(event.process), "f": _keyword(event.f)}.items()
        yield "key", _edn(event.key)
        yield "value", _edn(event.input)
        optional: dict[str, Value] = {"node": event.node}
    elif isinstance(event, Completion):
        asked = invoked.pop(event.operation)
        optional = {"error": event.error}
        yield from _completed(asked, event).items()
    else:
        f = f"{event.what}-{event.fault}" if event.fault else event.what
        yield from {"type": ":info", "process": ":nemesis", "f": _keyword(f)}.items()
        yield "value", _edn(event.detail)
        optional = {name: getattr(event, name) for name in ("what", "unit", "fault", "detail")}
        optional["targets"] = event.targets or None
    yield "time", str(event.time)
    for name, value in optional.items():
        if value is not None:
            yield name, _edn(value)


def _completed(asked: Invocation, event: Completion) -> dict[str, str]:
    ok, output = event.outcome == "ok", _edn(event.output)
    refused = ok and asked.f == "cas" and event.output is False
    value = event.output if ok and asked.f != "cas" and event.output is not None else asked.input
    fields = {
        "type": ":fail" if refused else f":{event.outcome}",
        "process": str(event.process),
        "f": _keyword(asked.f),
        "key": _edn(asked.key),
        "value": _edn(value),
    }
    if refused:
        fields["outcome"] = ":ok"
    if asked.f in ("cas", "read", "get", "txn"):
        is_implied = event.output is True if asked.f == "cas" else output == _edn(value)
    else:
        is_implied = event.output is None and (asked.input is None or asked.f in ("write", "put", "enqueue", "append"))
    if not (is_implied if ok else event.output is None):
        fields["output"] = output
    return fields


def _keyword(name: str) -> str:
    return f":{name}" if _KEYWORD.fullmatch(name) else edn.write(name)


def _edn(value: Any) -> str:
    return edn.write(to_value(value))
