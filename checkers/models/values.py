"""Type-strict equality of values. In Python True == 1 == 1.0, but a database must not confuse them."""

from collections.abc import Hashable, Mapping, Sequence, Set
from itertools import chain
from typing import Any, Final


def is_default(value: object) -> bool:
    """Return whether the value is a common default for a missing key: 0, "" or false."""
    return value in (0, "")


def same(a: object, b: object) -> bool:
    """Compare two values recursively, including their types. NaN equals NaN.

    Histories store lists, sets and objects as tuples, so a tuple `a` can also match one of these in `b`.
    """
    if type(a) is not type(b):
        return isinstance(a, tuple) and _has_same_items(a, b)
    if isinstance(a, tuple) and isinstance(b, tuple):
        return len(a) == len(b) and all(map(same, a, b, strict=False))
    return a == b or (a != a and b != b)


def _has_same_items(items: tuple[Hashable, ...], other: object) -> bool:
    if isinstance(other, Mapping):  # JSON converts all keys to strings.
        pairs = {str(each[0]): each[1] for each in items if isinstance(each, tuple) and len(each) == 2}
        has_names = len(items) == len(other) and pairs.keys() == {*map(str, other)}
        return has_names and all(same(pairs[str(name)], value) for name, value in other.items())
    if isinstance(other, Set):
        return len(items) == len(other) and {*map(canonical, items)} == {*map(canonical, other)}
    return isinstance(other, list | tuple) and len(items) == len(other) and all(map(same, items, other, strict=False))


def hashable(output: Any) -> Any:
    """Convert a model's output to a hashable value that is the `same` as exactly the same recorded values."""
    if type(output) in SIMPLE_TYPES:  # The live check calls this at each step, and the Mapping test is slow.
        return output
    if isinstance(output, Mapping):
        return _HashableDict((name, hashable(value)) for name, value in output.items())
    if type(output) in (list, tuple) and not SIMPLE_TYPES.issuperset(map(type, output)):
        return tuple(map(hashable, output))
    if type(output) is list:
        return tuple(output)
    return frozenset(output) if type(output) is set else output


class _HashableDict(dict[Hashable, Hashable]):
    def __hash__(self) -> int:  # type: ignore[override]
        return hash(frozenset(self.items()))


def canonical(value: Hashable) -> Hashable:
    """Return a dictionary key for the value. Two keys are equal if and only if their values are the `same`.

    Tuples and frozensets are converted recursively. Other containers rely on their own equality.
    """
    if value is None or type(value) is int or type(value) is str:
        return value
    if isinstance(value, float):
        return "float", value if value == value else "nan"
    if isinstance(value, tuple):
        return ("tuple", *value) if SIMPLE_TYPES.issuperset(map(type, value)) else ("tuple", *map(canonical, value))
    if isinstance(value, frozenset):
        return "frozenset", frozenset(map(canonical, value))
    return type(value).__name__, value


def all_canonical(values: Sequence[Hashable]) -> Sequence[Hashable]:
    """Return the canonical form of each value, without copying the sequence if all are already canonical."""
    return values if SIMPLE_TYPES.issuperset(map(type, values)) else [*map(canonical, values)]


def keys_of(values: Sequence[Hashable]) -> Sequence[Hashable]:
    """Return keys that are equal if and only if the values are the `same`. This is faster than `canonical`.

    A `SIMPLE_TYPES` value is its own key, and so is a tuple if all tuples contain only such values.
    """
    are_flat = SIMPLE_TYPES.issuperset(
        map(type, chain.from_iterable(value for value in values if type(value) is tuple))
    )
    plain = SIMPLE_TYPES | {tuple} if are_flat else SIMPLE_TYPES
    # The extra tuple keeps a canonical form such as ("float", "nan") apart from a recorded tuple with those items.
    return [value if type(value) in plain else (canonical(value),) for value in values]


SIMPLE_TYPES: Final = frozenset((int, str, type(None)))


def on_key(key: object) -> str:
    """Return a suffix such as ` on key "x"`, or "" if the key is None."""
    return "" if key is None else f" on key {format_model_value(key)}"


def format_model_value(value: object) -> str:
    """Format a value for display: nil, true, 3, "x", (1, 2)."""
    if value is None:
        return "nil"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, tuple):
        return "(" + ", ".join(map(format_model_value, value)) + ")"
    if isinstance(value, str):
        return '"' + value.replace("\\", "\\\\").replace('"', '\\"') + '"'
    return repr(value)
