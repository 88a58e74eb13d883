"""Forms of EDN, and what JSON has for them, as values of histories.

Keywords and symbols become strings, without the colon; sets become sorted lists, maps sorted lists of pairs, and tagged
forms pairs of tag and value.
"""

from collections.abc import Iterable
from typing import Any

import msgspec

from splitbrain.errors import HistoryError

from ...event import NemesisEvent
from ...operation import Value
from ...value import ATOMS, MAX_DEPTH
from ..vocabulary import words
from .edn import Keyword, write

FIELDS = {f":{name}": name for name in words("process type outcome f key value time index node error")}


def value_of(form: Any, depth: int = MAX_DEPTH) -> Value:
    """The form as a value. Raises `HistoryError` if it is nested too deeply."""
    if type(form) is Keyword:
        return form[1:]
    if type(form) in ATOMS:
        return form  # type: ignore[no-any-return]  # mypy does not narrow by membership
    if depth == 0:
        raise HistoryError(f"a value is nested deeper than {MAX_DEPTH}: use a flatter one")
    if isinstance(form, tuple | list):
        return tuple([item if type(item) in ATOMS else value_of(item, depth - 1) for item in form])
    if isinstance(form, frozenset | set):
        return _sorted(value_of(item, depth - 1) for item in form)
    if isinstance(form, dict):
        return _sorted((value_of(key, depth - 2), value_of(value, depth - 2)) for key, value in form.items())
    return form  # type: ignore[no-any-return]


def record_of(fields: dict[Any, Any]) -> dict[str, Any]:
    """The record in a map with Jepsen's fields. `stated` marks an answer that was given as `:output`.

    Raises `HistoryError`.
    """
    found: dict[str, Any] = {}
    for name, value in fields.items():
        if ours := FIELDS.get(name):
            found[ours] = value if type(value) in ATOMS else value_of(value)
    found["type"] = found.pop("outcome", None) or found.get("type")
    if type(fields.get(":value")) is Keyword and found["type"] in ("fail", "info") and found.get("error") is None:
        found["error"] = found["value"]
    if ":output" in fields and found["type"] != "invoke":
        found |= {"value": value_of(fields[":output"]), "stated": True}
    if ":what" in fields and found.get("process") == "nemesis":
        event = {name: value_of(fields.get(f":{name}")) for name in NemesisEvent.__struct_fields__}
        try:
            found["value"] = msgspec.convert(event | {"time": 0, "targets": event["targets"] or ()}, NemesisEvent)
        except msgspec.ValidationError as error:
            raise HistoryError(f"invalid nemesis event: {error}") from None
    return found


def text_of(value: Value) -> str:
    """What people are to read: a string as it stands, anything else in EDN."""
    return value if isinstance(value, str) else write(value)


def key_of(value: Value) -> Value:
    """The value as a key, in which truths and fractions are texts: Python takes 1, 1.0 and True for the same."""
    if isinstance(value, bool | float):
        return write(value)
    return tuple(map(key_of, value)) if isinstance(value, tuple) else value


def are_steps(value: Any) -> bool:
    """Whether the value is a list of lists, as the steps of a transaction are. Their recorders may leave out `f`."""
    return isinstance(value, list | tuple) and bool(value) and all(isinstance(each, list | tuple) for each in value)


def _sorted(values: Iterable[Value]) -> tuple[Value, ...]:
    found = list(values)
    try:
        return tuple(sorted(found))  # type: ignore[type-var]
    except TypeError:
        return tuple(sorted(found, key=repr))
