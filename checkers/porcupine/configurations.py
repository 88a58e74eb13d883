"""The configurations that a search has seen."""

from collections.abc import Callable
from typing import Any

from .model import Model

Add = Callable[[int, int, int, Any], bool]

_NONE_USED = (0,)


def remember(model: Model) -> Add:
    """Return a function `add(returned, open_mask, used, state)` that caches a configuration and returns if it is new.

    A configuration consists of the number of returns passed, the open operations that are linearized, the pending
    operations used, and the state. It is not new if a cached one is equal apart from using a subset of its pending
    operations, because that one has at least the same continuations.
    """
    if model.equal is None and model.hash is None:
        return _remember_by_key()
    return _remember_by_comparison(model.equal or (lambda a, b: bool(a == b)), model.hash or (lambda state: 0))


def _remember_by_key() -> Add:
    seen: dict[tuple[int, int, Any], tuple[int, ...]] = {}

    def add(returned: int, open_mask: int, used: int, state: Any) -> bool:
        key = returned, open_mask, state
        try:
            before = seen.get(key)
        except TypeError as error:
            kind = type(state).__name__
            raise TypeError(f"{error}: states ({kind}) must be hashable, or the model must have `equal`") from error
        if before is None:
            seen[key] = (used,) if used else _NONE_USED
            return True
        after = _with(before, used)
        if after is None:
            return False
        seen[key] = after
        return True

    return add


def _remember_by_comparison(equal: Callable[[Any, Any], bool], hash_of: Callable[[Any], int]) -> Add:
    seen: dict[tuple[int, int, int], list[tuple[Any, tuple[int, ...]]]] = {}

    def add(returned: int, open_mask: int, used: int, state: Any) -> bool:
        bucket = seen.setdefault((returned, open_mask, hash_of(state)), [])
        for index, (other, before) in enumerate(bucket):
            if equal(other, state):
                after = _with(before, used)
                if after is None:
                    return False
                bucket[index] = other, after
                return True
        bucket.append((state, (used,) if used else _NONE_USED))
        return True

    return add


def _with(before: tuple[int, ...], used: int) -> tuple[int, ...] | None:
    """Add the mask `used` and drop its supersets. Return None if `before` already contains a subset of it."""
    for other in before:
        if other & used == other:
            return None
    return (*[other for other in before if used & other != used], used)
