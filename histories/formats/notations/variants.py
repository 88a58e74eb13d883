"""Turns variants of enums, typed values and calls in one text into plain fields.

{"op": "put", "args": ["x", 3]}    {"op": {"Put": {"key": "x", "value": 3}}, "result": {"Ok": null}}
"""

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Final

from ...value import SCALARS
from ..inference.field_names import NAMES, RANKS
from ..vocabulary import INVOKE, OPERATIONS, known_meaning, normal, operation, words
from .tables import value_of

_PAIR: Final = 2

_OPERATION: Final = words(NAMES["f"])
_EVENT: Final = words("event type kind phase")


def without_variants(record: dict[str, Any]) -> dict[str, Any]:
    """The record with the name of each variant as a field of its own."""
    changed: dict[str, Any] = {}
    for name in _telling(tuple(record)) if SCALARS.issuperset(map(type, record.values())) else record:
        value = record[name]
        if not isinstance(name, str):
            continue
        if isinstance(value, list) and len(value) == _PAIR and value[0] in ("ok", "error"):  # as Erlang answers
            changed[name] = {"value" if value[0] == "ok" else "error": value[1]}
        elif _is_call(value) and normal(name)[0] in _OPERATION:
            changed[name] = {"op": value[0], "args": value[1:]}
        elif isinstance(value, int) and value in (0, 1) and normal(name)[0] in _FLAGS:
            changed[name] = _FLAGS[normal(name)[0]][value]
        elif isinstance(value, str) and value[-1:] and _CALL.search(value) and normal(name)[0] in _OPERATION:
            f, *rest = _WORDS.findall(value)
            if operation(f) in OPERATIONS:
                changed[name] = {"op": f, "args": [*map(value_of, rest)]}
        elif isinstance(value, list) and len(value) == _PAIR and normal(name)[0] in _INTERVAL:
            changed[name] = {"start": value[0], "end": value[1]}
        elif (
            isinstance(value, list) and [*map(type, value)] == [int, int] and normal(name)[0] in _TIMES
        ):  # as Node's hrtime
            changed[name] = _without_type({"sec": value[0], "nsec": value[1]})
        elif isinstance(value, dict) and (plain := _without_type(value)) is not value:
            changed[name] = plain
        elif isinstance(value, dict) and [*map(type, value)] == [str]:
            [(variant, held)] = value.items()
            if variant in _OPTIONAL:
                changed[name] = held
            elif (variant.endswith(("Ok", "Success")) or variant == "ok") and not _is_flag(variant, held):
                changed[name] = held if isinstance(held, dict) else {"value": held}
            elif variant.endswith(("Err", "Error", "Failure")):
                changed[name] = {"error": held}
            elif normal(name)[0] in _EVENT and ((opens := normal(variant)[0] in INVOKE) or known_meaning(variant)):
                inner = without_variants({"op" if opens else "result": held})
                changed[name] = {"type": variant, **inner}
            elif operation(variant) in OPERATIONS and normal(name)[0] in _OPERATION:
                inside = held if isinstance(held, dict) else {"args" if isinstance(held, list) else "input": held}
                changed[name] = {"op": variant, **inside}
    return {**record, **changed} if changed else record


@lru_cache
def _telling(names: Sequence[str]) -> Sequence[str]:
    """Those fields in which a text, a truth or a number may be a variant."""
    return [name for name in names if normal(str(name))[0] in _OPERATION | _FLAGS.keys()]


_OPTIONAL: Final = words("Some Just Optional")
"""What holds a value that may be missing, in Rust, Haskell and Swift."""

_CALL: Final = re.compile(r"\w(?:\(|\s+\S)")
_WORDS: Final = re.compile(r"[^\s(),]+")
"""An operation with its arguments in one text, as in `SET x 3` or `write(3)`."""

_TIMES: Final = {*RANKS["call"], *RANKS["return"]} - {*RANKS["output"], *RANKS["input"], "sent", "received"}
_INTERVAL: Final = words("interval span times")

_FLAGS: Final = {
    **dict.fromkeys(words("ok success succeeded successful"), (False, True)),
    "isread": ("write", "read"),
    "iswrite": ("read", "write"),
}
"""What fields say that hold a truth, or 0 or 1 for it."""


def _without_type(value: dict[str, Any]) -> Any:
    """The value of an object that only says its type, or that has the two numbers of a clock."""
    if len(value) == _PAIR:
        (seconds, whole), (nanos, rest) = value.items()
        if _SECONDS.fullmatch(str(seconds)) and _NANOS.fullmatch(str(nanos)) and type(whole) is type(rest) is int:
            return whole * 10**9 + rest
    if len(value) == 1:
        [(kind, held)] = value.items()
        if kind == "$date":
            moment = _without_type(held) if isinstance(held, dict) else held
            return moment * 10**6 if isinstance(moment, int) else moment
        if kind in _NUMBERS and re.fullmatch(r"-?[0-9]{1,30}", str(held)):
            return int(held)
        if kind in _TYPES:
            return held
    inside = {name: _without_type(held) if isinstance(held, dict) else held for name, held in value.items()}
    return value if inside == value else inside


_NUMBERS: Final = words("$numberInt $numberLong N")
_TYPES: Final = words("int long float double string boolean S BOOL")
"""What values are held by in the JSON of MongoDB, DynamoDB and Avro."""

_SECONDS: Final = re.compile(r"(?:epoch_?|tv_?)?sec(?:ond)?s?(?:_since_epoch)?", re.IGNORECASE)
_NANOS: Final = re.compile(r"(?:tv_?)?n(?:ano)?s?(?:ec(?:ond)?)?s?(?:_since_epoch)?", re.IGNORECASE)


def _is_call(value: Any) -> bool:
    """Whether this is an operation with its arguments, as in `["put", "x", 3]`."""
    return isinstance(value, list) and bool(value) and isinstance(value[0], str) and operation(value[0]) in OPERATIONS


def _is_flag(variant: str, held: Any) -> bool:
    """Whether this is a field such as `"ok": true`, and no variant that holds an answer."""
    is_truth = isinstance(held, bool) and variant != "Ok"
    return is_truth or (
        isinstance(held, str | int)
        and variant.lower() in _FLAGS
        and not isinstance(held, bool)
        and known_meaning(held) is not None
        and (variant != "Ok" or isinstance(held, str))
    )
