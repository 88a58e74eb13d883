"""Converts parsed EDN and JSON to history values.

Keywords and symbols become strings, without the colon. Sets become sorted lists, maps become sorted lists of pairs, and
tagged forms become (tag, value) pairs.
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
        # A map adds two levels: the list, and its pairs.
        return _sorted((value_of(key, depth - 2), value_of(value, depth - 2)) for key, value in form.items())
    return form  # type: ignore[no-any-return]


def record_of(fields: dict[Any, Any]) -> dict[str, Any]:
    """Convert a map with Jepsen's fields to a record. `stated` marks a response that came from `:output`.

    Raises `HistoryError`.
    """
    record: dict[str, Any] = {}
    for name, value in fields.items():
        if field := FIELDS.get(name):
            record[field] = value if type(value) in ATOMS else value_of(value)
    # Our own EDN files have `:outcome` where it differs from `:type`: a cas that returned false is `:fail` but ok.
    record["type"] = record.pop("outcome", None) or record.get("type")
    if type(fields.get(":value")) is Keyword and record["type"] in ("fail", "info") and record.get("error") is None:
        record["error"] = record["value"]  # as in `:type :info, :value :timed-out`
    if ":output" in fields and record["type"] != "invoke":
        record |= {"value": value_of(fields[":output"]), "stated": True}
    if ":what" in fields and record.get("process") == "nemesis":  # a `NemesisEvent` that we wrote
        event = {name: value_of(fields.get(f":{name}")) for name in NemesisEvent.__struct_fields__}
        try:
            # The time is a placeholder, which `nemesis.faults` replaces.
            record["value"] = msgspec.convert(event | {"time": 0, "targets": event["targets"] or ()}, NemesisEvent)
        except msgspec.ValidationError as error:
            raise HistoryError(f"invalid nemesis event: {error}") from None
    return record


def text_of(value: Value) -> str:
    """Format a value for display: a string unchanged, and anything else as EDN."""
    return value if isinstance(value, str) else write(value)


def key_of(value: Value) -> Value:
    """Normalize a key. Booleans and floats become strings, because Python treats 1, 1.0 and True as equal."""
    if isinstance(value, bool | float):
        return write(value)
    return tuple(map(key_of, value)) if isinstance(value, tuple) else value


def are_steps(value: Any) -> bool:
    """Whether the value is a list of lists, as the steps of a transaction are. Their recorders may leave out `f`."""
    return isinstance(value, list | tuple) and bool(value) and all(isinstance(step, list | tuple) for step in value)


def _sorted(values: Iterable[Value]) -> tuple[Value, ...]:
    items = list(values)
    try:
        return tuple(sorted(items))  # type: ignore[type-var]
    except TypeError:
        return tuple(sorted(items, key=repr))
