"""Tuple subclasses that let a custom model treat recorded values as lists and dictionaries."""

from collections.abc import Mapping
from typing import Any

from splitbrain.histories.operation import Value


class Items(tuple[Any, ...]):
    """A recorded list. It compares equal to both tuples and lists."""

    def __eq__(self, other: object) -> bool:
        return tuple.__eq__(self, tuple(other) if isinstance(other, list) else other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = tuple.__hash__


class Fields(Items):
    """A recorded object, stored as sorted pairs. It can be read like a dictionary: `output["holder"]`."""

    def __eq__(self, other: object) -> bool:
        return dict(self.items()) == other if isinstance(other, Mapping) else super().__eq__(other)

    __hash__ = tuple.__hash__

    def __getitem__(self, name: Any) -> Any:
        return dict(self.items())[name] if isinstance(name, str) else super().__getitem__(name)

    def __contains__(self, name: object) -> bool:
        return name in (self.keys() if isinstance(name, str) else self.items())

    def get(self, name: str, default: Any = None) -> Any:
        return dict(self.items()).get(name, default)

    def keys(self) -> list[str]:
        return [name for name, _ in self]

    def values(self) -> list[Any]:
        return [value for _, value in self]

    def items(self) -> list[tuple[str, Any]]:
        return [*self]


def in_containers(value: Value) -> Value:
    """Recursively convert each tuple in the value to `Items` or `Fields`."""
    if not isinstance(value, tuple):
        return value
    are_pairs = all(isinstance(each, tuple) and len(each) == 2 and isinstance(each[0], str) for each in value)
    return (Fields if are_pairs else Items)(map(in_containers, value))
