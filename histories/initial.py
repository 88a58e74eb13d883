"""The initial values of a history: one for all keys, or one per key. They are specified in JSON."""

from collections.abc import Mapping
from typing import Any

import msgspec

from splitbrain.errors import HistoryError, UsageError
from splitbrain.support.advice import spelled

from .history import History
from .operation import BY_KEY, Value
from .value import to_value


def parse(text: str) -> Value:
    """Parse the argument of `--initial`. Raises UsageError if it is not JSON."""
    try:
        decoded = msgspec.json.decode(text)
        if isinstance(decoded, dict) and decoded:
            # History values have no maps, so a map becomes pairs behind a marker.
            return BY_KEY, tuple((key, to_value(value)) for key, value in decoded.items())
        return to_value(decoded)
    except msgspec.DecodeError, UnicodeError, RecursionError, HistoryError:
        examples = """0, '"none"', [1,2] or '{"x": 5, "y": 6}'"""
        raise UsageError(f"--initial {text}: expected a JSON value, or one per key, as in {examples}") from None


def as_json(initial: Value) -> str:
    """Format initial values for `--initial`. This is the inverse of `parse`."""
    return msgspec.json.encode(values_by_key(initial) or initial).decode()


def values_by_key(initial: Value) -> Mapping[str, Value] | None:
    """Return the initial values indexed by `str(key)`, or None if all keys share one value."""
    pairs: Any = initial[1] if isinstance(initial, tuple) and len(initial) == 2 and initial[0] == BY_KEY else None
    return None if pairs is None else {str(key): value for key, value in pairs}


def initial_value_of(initial: Value, key: Value) -> Value:
    """Return the initial value of one key."""
    by_key = values_by_key(initial)
    return initial if by_key is None else by_key.get(str(key))


def with_initial(history: History, initial: Value) -> History:
    """Return the history with its initial values replaced.

    Raises UsageError if its format prescribes a different initial value.
    """
    if history.null_stands_for is not None:  # The format's initial value, such as 0, was loaded as null.
        if initial not in (None, history.null_stands_for):
            option = spelled("initial")
            raise UsageError(f"in this format every key starts as {history.null_stands_for}: omit {option}")
        return history
    return history.with_initial(initial)
