"""The `jepsen` format: history.edn, as used by Jepsen, Knossos and Elle (see docs/reference/histories.md).

We add fields that Jepsen's tools ignore: `:key` and `:node`; `:outcome` and `:output`, where they differ from `:type`
and `:value`; and the fields of a `NemesisEvent`.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Any, Final

from msgspec.structs import asdict

from splitbrain.errors import HistoryError
from splitbrain.support.time_limit import with_deadline_checks

from ...event import Completion, Event, Invocation
from ...field_mapping import NO_OPTIONS, OWN_MODEL, Options
from ...history import History
from ...value import to_value
from ..known_formats import has_extra_fields, has_usual_values, history_of
from ..parsers import edn
from ..parsers.forms import FIELDS, record_of, value_of
from ..parsers.lines import Record, Source
from ..rows.table import Table
from ..vocabulary import NEMESIS
lazy from ..extra_fields import are_ignored

_USED: Final = {*FIELDS.values(), "output"}
_TYPES: Final = (":invoke", ":ok", ":fail", ":info")


def read(path: str, data: bytes, allow_fixed_mapping: bool = True, options: Options = NO_OPTIONS) -> History | Table:
    """Return the history under the fixed mapping, or a `Table` if it needs inference. Raises `HistoryError`."""
    source = Source(path, data)
    maps = [*with_deadline_checks(_maps(source))]
    client_maps = [fields for _, fields in maps if fields.get(":process") not in (f":{NEMESIS}", NEMESIS)]
    unused = unused_fields(client_maps)
    for_own_model = OWN_MODEL in options

    def table_of(convert: Callable[[dict[str, Any]], Record]) -> Table:
        # The loop assigns `source.number`, from which `Table` takes each record's line.
        return Table(source, (convert(fields) for source.number, fields in maps), "jepsen")

    if not allow_fixed_mapping or not all(map(_is_op, client_maps)) or (for_own_model and unused):
        return table_of(_to_record)
    if has_extra_fields("jepsen", unused):
        table = table_of(_to_record)
        if not are_ignored(unused, table, options):
            return table
    try:
        history = history_of(table_of(record_of), unused, for_own_model=for_own_model)
        if for_own_model or has_usual_values(history):
            return history
    except HistoryError as error:
        if not unused:  # Otherwise, inference may find the missing data in the extra fields.
            raise (error if error.path else source.error_here(error.reason)) from None
    return table_of(_to_record)


def records(source: Source) -> Iterator[Record]:
    """Yield the records for field inference, setting `source.number` to each one's line. Raises `HistoryError`."""
    return (_to_record(fields) for source.number, fields in _maps(source))


def unused_fields(events: Iterable[Record]) -> list[str]:
    """Return the names of the events' fields that the fixed mapping does not use."""
    names = (str(value_of(name)) for name in dict.fromkeys(chain.from_iterable(events)))
    return [name for name in names if name not in _USED]


def _maps(source: Source) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield each map with its line number. A truncated last line is skipped with a warning."""
    try:
        text = source.text()
        for number, form in edn.elements(source.path, text):
            while isinstance(form, edn.Tagged):
                form = form.form
            if not isinstance(form, dict):
                raise HistoryError("an operation must be a map", source.path, number)
            yield number, form
    except edn.CutOffError as error:
        if error.start_line <= text.rstrip().count("\n"):
            raise  # The unclosed form starts on an earlier line, and has swallowed the rest of the file.
        source.truncation_error = error
        source.warnings.append(f"line {error.line}, the last, is truncated and was ignored: {error.reason}")


def _is_op(fields: dict[str, Any]) -> bool:
    """Whether the map has a process, and its keys, type and time are as Jepsen writes them."""
    has_type = fields.get(":type") in _TYPES and fields.get(":outcome", ":ok") in _TYPES
    has_keywords = _USED.isdisjoint(fields)  # The fixed mapping would miss a field such as `"value"`.
    return has_type and has_keywords and ":process" in fields and isinstance(fields.get(":time"), int | None)


def _to_record(fields: dict[str, Any]) -> Record:
    """Convert an event's map. A `:value` with numbered keys, such as the balances `{0 10, 1 5}`, has no fields."""
    record: Record = _to_json_like(fields)
    value = fields.get(":value")
    first_key = next(iter(value), None) if isinstance(value, dict) else None
    if type(first_key) is int and first_key >= 0:
        record["value"] = value_of(value)
    return record


def _to_json_like(form: edn.Form) -> Any:
    """Convert an EDN form to JSON-like data: maps stay maps, and keywords become strings."""
    if isinstance(form, dict):
        return {value_of(name): _to_json_like(held) for name, held in form.items()}
    return value_of(form)


def write(history: History) -> bytes:
    """Serialize the history as history.edn. `read` returns an equal history, except for warnings.

    The key is a separate field, which Knossos and Elle do not know, so they must check one key at a time. Following
    Jepsen, a compare-and-set that returned false is a `:fail`. Raises `HistoryError` for values that cannot be written,
    and for an unresolved history.
    """
    if history.source.unresolved:
        raise HistoryError(f"save it as JSON Lines, because EDN cannot record that {history.source.unresolved}")
    invoked: dict[int, Invocation] = {}
    maps = ({"index": index, **_fields(event, invoked)} for index, event in enumerate(history.events()))
    try:
        return "".join(
            f"{{{', '.join(map(_entry, fields, fields.values(), strict=False))}}}\n" for fields in maps
        ).encode()
    except UnicodeEncodeError:
        raise HistoryError("a string contains an unpaired Unicode surrogate: replace it") from None
    except ValueError:
        raise HistoryError("an integer has more than 4300 digits: use a string") from None


def _entry(name: str, value: Any) -> str:
    is_keyword = name in ("type", "process", "f", "outcome") and re.fullmatch("[A-Za-z][A-Za-z0-9_-]*", str(value))
    return f":{name} :{value}" if is_keyword else f":{name} {edn.write(to_value(value))}"


def _fields(event: Event, invoked: dict[int, Invocation]) -> dict[str, Any]:
    """Return the fields of an event's line, and track pending invocations in `invoked`."""
    if isinstance(event, Invocation):
        invoked[event.operation] = event
        fields = {"type": "invoke", "process": event.process, "f": event.f, "key": event.key, "value": event.input}
        optional: dict[str, Any] = {"node": event.node}
    elif isinstance(event, Completion):
        fields = _completion_fields(invoked.pop(event.operation), event)
        optional = {"error": event.error}
    else:
        f = f"{event.what}-{event.fault}" if event.fault else event.what
        fields = {"type": "info", "process": NEMESIS, "f": f, "value": event.detail}
        optional = asdict(event)
    return fields | {"time": event.time} | {name: value for name, value in optional.items() if value not in (None, ())}


def _completion_fields(invocation: Invocation, event: Completion) -> dict[str, Any]:
    ok = event.outcome == "ok"
    output = event.output
    value = output if ok and invocation.f != "cas" and output is not None else invocation.input
    fields = {"type": event.outcome, "process": event.process, "f": invocation.f, "key": invocation.key, "value": value}
    if ok and invocation.f == "cas" and output is False:
        fields |= {"type": "fail", "outcome": "ok"}
    # `:output` is omitted if the reader can derive it from `:type` and `:value`.
    if not ok:
        is_implied = output is None
    elif invocation.f in ("cas", "read", "get", "txn"):
        is_implied = output is (True if invocation.f == "cas" else value)
    else:
        is_plain_write = invocation.f in ("write", "put", "enqueue", "append")
        is_implied = output is None and (invocation.input is None or is_plain_write)
    return fields if is_implied else fields | {"output": output}
