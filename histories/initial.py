"""The first values of a history: one for all keys, or one for each key. They are written in JSON."""

from collections.abc import Mapping
from typing import Any

import msgspec

from splitbrain.errors import HistoryError, UsageError

from .history import History
from .operation import BY_KEY, Value
from .value import to_value


def parse(text: str) -> Value:
    """The first values that `--initial` gives. Raises UsageError if the text is no JSON."""
    try:
        found = msgspec.json.decode(text)
        if isinstance(found, dict) and found:
            return BY_KEY, tuple((key, to_value(value)) for key, value in found.items())
        return to_value(found)
    except (msgspec.DecodeError, UnicodeError, RecursionError, HistoryError):
        examples = """0, '"none"', [1,2] or '{"x": 5, "y": 6}'"""
        raise UsageError(f"--initial {text}: expected a JSON value, or one per key, as in {examples}") from None


def as_json(initial: Value) -> str:
    """The text that `parse` reads."""
    return msgspec.json.encode(of_keys(initial) or initial).decode()


def of_keys(initial: Value) -> Mapping[str, Value] | None:
    """The first value of each key, by the key as a text; None if all keys have the same."""
    pairs: Any = initial[1] if isinstance(initial, tuple) and len(initial) == 2 and initial[0] == BY_KEY else None
    return None if pairs is None else {str(key): value for key, value in pairs}


def first_of(initial: Value, key: Value) -> Value:
    """The first value of one key."""
    each = of_keys(initial)
    return initial if each is None else each.get(str(key))


def with_initial(history: History, initial: Value) -> History:
    """The history with these first values, in place of those that its recorder gave.

    Raises UsageError if its format prescribes another one.
    """
    if history.null_stands_for is not None:
        if initial not in (None, history.null_stands_for):
            raise UsageError(f"in this format every key starts as {history.null_stands_for}: omit --initial")
        return history
    return history.with_initial(initial)
