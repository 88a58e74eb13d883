"""Rewrites language-specific encodings in a record as ordinary fields, so that field inference need not know them.

    encoding        field     recorded value           rewritten value
    enum variant    op        {"Put": {"key": "x"}}    {"op": "Put", "key": "x"}
    enum variant    result    {"Ok": 5}                {"value": 5}
    call as text    op        "SET x 3"                {"op": "SET", "args": ["x", 3]}
    type wrapper    value     {"$numberInt": "5"}      5
    boolean flag    is_read   true                     "read"

`operation(name) in OPERATIONS` tests for a known operation name, and `known_meaning` for a known status word.
"""

import re
from functools import lru_cache
from typing import Any, Final

from ...value import SCALARS
from ..field_names import ARGUMENT_LISTS, NAMES, RANKS, candidate_meanings
from ..vocabulary import INVOKE, OPERATIONS, WRITE_OPS, known_meaning, normalize_name, operation, words
from .lines import Record
from .tables import value_of

_OPERATION: Final = words(NAMES["f"])  # The usual names of the field with the operation name.
# The field names that suggest a time, and never a value.
_TIMES: Final = {*RANKS["call"], *RANKS["return"], *RANKS["time"]} - {*RANKS["output"], *RANKS["input"]}
_FLAGS: Final = dict.fromkeys(words("ok success succeeded successful"), (False, True))
_BOOLEAN_MEANINGS: Final = {**_FLAGS, "isread": ("write", "read"), "iswrite": ("read", "write")}
"""The meanings of false (or 0) and true (or 1) in boolean fields."""

_TYPES: Final = words("int long float double string boolean S BOOL")
"""The type wrappers in the JSON of DynamoDB and Avro."""

_CLOCK: Final = re.compile(
    r"(?i)(epoch_?|tv_?)?sec(ond)?s?(_since_epoch)? (tv_?)?n(ano)?s?(ec(ond)?)?s?(_since_epoch)?"
)
"""Matches the field names of a (seconds, nanoseconds) timestamp."""


def without_variants(record: Record) -> Record:
    """Return the record with its variants converted to plain fields."""
    names = _scalar_fields_to_convert(tuple(record))
    if not SCALARS.issuperset(map(type, record.values())):
        names = [name for name, value in record.items() if type(value) not in SCALARS or name in names]
    for name in names:
        if type(name) is str and (plain := _plain(normalize_name(name)[0], record[name], record)) is not record[name]:
            record = record | {name: plain}
    return record


@lru_cache
def _scalar_fields_to_convert(names: tuple[str, ...]) -> list[str]:
    """Return the fields in which even a scalar may need converting."""
    return [name for name in names if normalize_name(str(name))[0] in _OPERATION | _BOOLEAN_MEANINGS.keys()]


def _plain(field: str, value: Any, record: Record) -> Any:
    """Convert one value. `field` is its normalized field name."""
    if isinstance(value, str):
        return _split_call(value, record) if field in _OPERATION and not value.isalpha() else value
    if isinstance(value, dict):
        if (untyped := _without_type(value)) != value:
            return untyped
        return _variant(field, *next(iter(value.items()))) if [*map(type, value)] == [str] else value
    match value:
        case ["ok" | "error" as kind, held]:  # an Erlang result tuple
            return {"value" if kind == "ok" else "error": held}
        case [f, *args] if field in _OPERATION and isinstance(f, str) and operation(f) in OPERATIONS:
            return {"op": f, "args": args}
        case [dict() as named] if field in ARGUMENT_LISTS and len(named) == 3:  # the arguments of a transfer
            return named
        case [start, end] if field in ("interval", "span", "times"):
            return {"start": start, "end": end}
        case [seconds, nanos] if field in _TIMES and type(seconds) is type(nanos) is int:  # as Node's hrtime
            return seconds * 10**9 + nanos
    return (
        _BOOLEAN_MEANINGS[field][value]
        if field in _BOOLEAN_MEANINGS and isinstance(value, int) and value in (0, 1)
        else value
    )


def _split_call(text: str, record: Record) -> Any:
    """Split a call such as `SET x 3` or `write(3)` into a name and arguments. Return other text unchanged.

    If the record has a separate value field, `get and set` and `write more` are multi-word names.
    """
    f, *args = re.findall(r"[^\s(),]+", text) or [""]
    if operation(f) not in OPERATIONS or not re.search(r"\w(?:\(|\s+\S)", text):
        return text
    recorded_values = [
        value for name, value in record.items() if candidate_meanings(str(name)).keys() & {"input", "value"}
    ]
    argument_is_not_value = (
        operation(f) in WRITE_OPS and len(args) == 1 and any(value not in (None, *args) for value in recorded_values)
    )
    is_multi_word_name = (
        recorded_values and "".join(text.split()).isalpha() and (argument_is_not_value or operation(text) in OPERATIONS)
    )
    return text if is_multi_word_name else {"op": f, "args": [*map(value_of, args)]}


def _variant(field: str, name: str, payload: Any) -> Any:
    """Convert the single-entry map `{name: payload}`, if it is an enum variant."""
    # `{"ok": true}` and `{"success": "yes"}` are status flags, but Rust's `{"Ok": true}` holds a result.
    is_word = type(payload) is str or (type(payload) is int and name != "Ok")
    is_flag = (type(payload) is bool and name != "Ok") or (
        is_word and name.lower() in _FLAGS and known_meaning(payload)
    )
    if name in ("Some", "Just", "Optional"):  # of Rust, Haskell and Swift
        return payload
    if (name.endswith(("Ok", "Success")) or name == "ok") and not is_flag:  # `"ok": true` is a flag, not a result.
        return payload if isinstance(payload, dict) else {"value": payload}
    if name.endswith(("Err", "Error", "Failure")):
        return {"error": payload}
    if field in ("event", "type", "kind", "phase"):  # As in `"event": {"Invoke": ...}`.
        is_invocation = normalize_name(name)[0] in INVOKE
        if is_invocation or known_meaning(name):
            return {"type": name, **without_variants({"op" if is_invocation else "result": payload})}
    if field in _OPERATION and operation(name) in OPERATIONS:
        inputs = payload if isinstance(payload, dict) else {"args" if isinstance(payload, list) else "input": payload}
        return {"op": name, **inputs}
    return {name: payload}


def _without_type(value: Any) -> Any:
    """Unwrap type wrappers such as MongoDB's, and convert (seconds, nanoseconds) objects to nanoseconds."""
    if not isinstance(value, dict):
        return value
    match [*value.items()]:
        case [(a, seconds), (b, nanos)] if type(seconds) is type(nanos) is int and _CLOCK.fullmatch(f"{a} {b}"):
            return seconds * 10**9 + nanos
        case [(b, nanos), (a, seconds)] if type(seconds) is type(nanos) is int and _CLOCK.fullmatch(f"{a} {b}"):
            return seconds * 10**9 + nanos
        case [("type", "Buffer"), ("data", list(data))] if all(type(byte) is int and 0 <= byte < 256 for byte in data):
            return bytes(data).decode(errors="replace")
        case [("$date", held)]:
            date = _without_type(held)
            return date * 10**6 if isinstance(date, int) else date  # MongoDB counts milliseconds.
        case [("$numberInt" | "$numberLong" | "N", held)] if re.fullmatch(r"-?[0-9]{1,30}", str(held)):
            return int(held)
        case [(kind, held)] if kind in _TYPES:
            return held
    return {name: _without_type(held) for name, held in value.items()}
