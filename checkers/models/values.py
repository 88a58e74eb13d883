"""Equality of values. Python holds that True == 1 == 1.0; a database that confuses them has lost what was written."""

from collections.abc import Hashable, Mapping, Sequence, Set
from itertools import chain
from typing import Any, Final


def is_default(value: object) -> bool:
    """Whether programs give this value for a key that is missing: 0, an empty text or false."""
    return value in (0, "")


def same(a: object, b: object) -> bool:
    """Whether two values are the same, in type as well, all the way down.

    A history has a tuple for each list, set and object, so a tuple `a` may be the same as one of these.
    """
    if type(a) is not type(b):
        return isinstance(a, tuple) and _has_same_items(a, b)
    if isinstance(a, tuple) and isinstance(b, tuple):
        return len(a) == len(b) and all(map(same, a, b))
    return a == b or (a != a and b != b)


def _has_same_items(items: tuple[Hashable, ...], other: object) -> bool:
    if isinstance(other, Mapping):  # JSON has made a text of each name
        pairs = {str(each[0]): each[1] for each in items if isinstance(each, tuple) and len(each) == 2}
        has_names = len(items) == len(other) and pairs.keys() == {*map(str, other)}
        return has_names and all(same(pairs[str(name)], value) for name, value in other.items())
    if isinstance(other, Set):
        return len(items) == len(other) and {*map(canonical, items)} == {*map(canonical, other)}
    return isinstance(other, list | tuple) and len(items) == len(other) and all(map(same, items, other))


def hashable(answer: Any) -> Any:
    """An answer of a model, made hashable. It is the `same` as a recorded value exactly if the answer is."""
    if type(answer) in SIMPLE:  # The live check asks at each step, and the test for a Mapping is slow.
        return answer
    if isinstance(answer, Mapping):
        return _HashableDict((name, hashable(value)) for name, value in answer.items())
    if type(answer) in (list, tuple) and not SIMPLE.issuperset(map(type, answer)):
        return tuple(map(hashable, answer))
    return tuple(answer) if type(answer) is list else frozenset(answer) if type(answer) is set else answer


class _HashableDict(dict[Hashable, Hashable]):
    def __hash__(self) -> int:  # type: ignore[override]
        return hash(frozenset(self.items()))


def canonical(value: Hashable) -> Hashable:
    """A stand-in that can be a dictionary key: those of two values are equal exactly if the values are the `same`.

    Tuples and frozen sets are looked into; any other type but the scalars has to take care of itself.
    """
    if value is None or type(value) is int or type(value) is str:
        return value
    if isinstance(value, float):
        return "float", value if value == value else "nan"
    if isinstance(value, tuple):
        return ("tuple", *value) if SIMPLE.issuperset(map(type, value)) else ("tuple", *map(canonical, value))
    if isinstance(value, frozenset):
        return "frozenset", frozenset(map(canonical, value))
    return type(value).__name__, value


def all_canonical(values: Sequence[Hashable]) -> Sequence[Hashable]:
    """The stand-ins of many values: the very same sequence if each of them is its own."""
    return values if SIMPLE.issuperset(map(type, values)) else [*map(canonical, values)]


def keys_of(values: Sequence[Hashable]) -> Sequence[Hashable]:
    """Stand-ins that are equal exactly if the values are the `same`. They are quicker to make than `canonical` ones.

    A simple value stands for itself, and so does a tuple of these if all tuples are such.
    """
    are_flat = SIMPLE.issuperset(map(type, chain.from_iterable(each for each in values if type(each) is tuple)))
    plain = SIMPLE | {tuple} if are_flat else SIMPLE
    return [each if type(each) in plain else (canonical(each),) for each in values]


SIMPLE: Final = frozenset((int, str, type(None)))


def on_key(key: object) -> str:
    """The end of a phrase that names a key, as in ` on key "x"`; "" where operations have no keys."""
    return "" if key is None else f" on key {format_model_value(key)}"


def format_model_value(value: object) -> str:
    """A value as people read it: nil, true, 3, "x", (1, 2)."""
    if value is None:
        return "nil"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, tuple):
        return "(" + ", ".join(map(format_model_value, value)) + ")"
    if isinstance(value, str):
        return '"' + value.replace("\\", "\\\\").replace('"', '\\"') + '"'
    return repr(value)
