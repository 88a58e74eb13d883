"""The format `jepsen`: a history.edn, as Jepsen, Knossos and Elle read and write it (see docs/reference/histories.md).

Jepsen's tools pass over our own fields: `:key` and `:node`; `:outcome` and `:output`, where `:type` and `:value` say
something else; and the fields of a `NemesisEvent`.
"""

import re
from collections.abc import Iterator
from itertools import chain
from typing import Any, Final

from msgspec.structs import asdict

from splitbrain.errors import HistoryError

from ...event import Completion, Event, Invocation
from ...history import History
from ...time_limit import in_time
from ...value import to_value
from ..known_formats import history_of, is_complete
from ..parsers import edn
from ..parsers.forms import FIELDS, record_of, value_of
from ..parsers.lines import Source
from ..rows.table import Table
from ..vocabulary import NEMESIS

_USED: Final = {*FIELDS, ":output"}
_TYPES: Final = (":invoke", ":ok", ":fail", ":info")


def read(path: str, data: bytes, is_constant: bool = True, *, for_own_model: bool = False) -> History | Table:
    """The history by the constant reading; the records if that does not explain them. Raises `HistoryError`."""
    source = Source(path, data)
    maps = [*in_time(_maps(source))]
    own = [each for _, each in maps if each.get(":process") not in (f":{NEMESIS}", NEMESIS)]
    unused = [str(value_of(name)) for name in dict.fromkeys(chain.from_iterable(own)) if name not in _USED]
    if is_constant and all(map(_is_op, own)):
        try:
            table = Table(source, (record_of(each) for source.number, each in maps), "jepsen")
            found = history_of(table, unused, for_own_model=for_own_model)
            if not unused if for_own_model else is_complete(found, data):
                return found
        except HistoryError as error:
            if not unused:
                raise (error if error.path else source.blame(error.reason)) from None
    return Table(source, (_with_names(each) for source.number, each in maps), "jepsen")


def _maps(source: Source) -> Iterator[tuple[int, dict[str, Any]]]:
    """Each map in the file, with its line. A torn last one is left out."""
    try:
        for number, form in edn.elements(source.path, text := source.text()):
            while isinstance(form, edn.Tagged):
                form = form.form
            if not isinstance(form, dict):
                raise HistoryError("an operation must be a map", source.path, number)
            yield number, form
    except edn.CutOffError as error:
        if error.begun <= text.rstrip().count("\n"):
            raise  # not the last line is torn but an earlier one, and all that follows seems to be part of it
        source.torn = error
        source.warnings.append(f"the file is truncated at line {error.line}, and the rest was ignored: {error.reason}")


def _is_op(fields: dict[str, Any]) -> bool:
    """Whether the map has a process, and its type and time are as Jepsen writes them."""
    has_type = fields.get(":type") in _TYPES and fields.get(":outcome", ":ok") in _TYPES
    return has_type and ":process" in fields and isinstance(fields.get(":time"), int | None)


def _with_names(form: edn.Form) -> Any:
    """The form as JSON would have it: maps stay maps, and keywords become texts."""
    if isinstance(form, dict):
        return {value_of(name): _with_names(held) for name, held in form.items()}
    return value_of(form)


def write(history: History) -> bytes:
    """The history as a history.edn. `read` gives an equal one, but for warnings.

    Values do not hold the key, which is a field of its own: Knossos and Elle, which know no such field, check one key
    at a time. A compare-and-set that answered false is a `:fail`, as Jepsen has it. Raises `HistoryError` for what
    cannot be written.
    """
    invoked: dict[int, Invocation] = {}
    maps = ({"index": index, **_fields(event, invoked)} for index, event in enumerate(history.events()))
    try:
        return "".join(f"{{{', '.join(map(_entry, each, each.values()))}}}\n" for each in maps).encode()
    except UnicodeEncodeError:
        raise HistoryError("a string contains an unpaired Unicode surrogate: replace it") from None
    except ValueError:
        raise HistoryError("an integer has more than 4300 digits: use a string") from None


def _entry(name: str, value: Any) -> str:
    is_keyword = name in ("type", "process", "f", "outcome") and re.fullmatch("[A-Za-z][A-Za-z0-9_-]*", str(value))
    return f":{name} :{value}" if is_keyword else f":{name} {edn.write(to_value(value))}"


def _fields(event: Event, invoked: dict[int, Invocation]) -> dict[str, Any]:
    """The fields of an event's line. Notes what is invoked."""
    if isinstance(event, Invocation):
        invoked[event.operation] = event
        fields = {"type": "invoke", "process": event.process, "f": event.f, "key": event.key, "value": event.input}
        optional: dict[str, Any] = {"node": event.node}
    elif isinstance(event, Completion):
        fields, optional = _completed(invoked.pop(event.operation), event), {"error": event.error}
    else:
        f = f"{event.what}-{event.fault}" if event.fault else event.what
        fields, optional = {"type": "info", "process": NEMESIS, "f": f, "value": event.detail}, asdict(event)
    return fields | {"time": event.time} | {name: each for name, each in optional.items() if each not in (None, ())}


def _completed(asked: Invocation, event: Completion) -> dict[str, Any]:
    ok, output = event.outcome == "ok", event.output
    value = output if ok and asked.f != "cas" and output is not None else asked.input
    fields = {"type": event.outcome, "process": event.process, "f": asked.f, "key": asked.key, "value": value}
    if ok and asked.f == "cas" and output is False:
        fields |= {"type": "fail", "outcome": "ok"}
    if asked.f in ("cas", "read", "get", "txn"):
        is_implied = output is (True if asked.f == "cas" else value)
    else:
        is_implied = output is None and (asked.input is None or asked.f in ("write", "put", "enqueue", "append"))
    return fields if (is_implied if ok else output is None) else fields | {"output": output}
