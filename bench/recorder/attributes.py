"""Looks for optional attributes of the object under test."""

from threading import Thread
from typing import Final

_CAPACITIES: Final = ("maxsize", "max_size", "capacity", "_maxsize", "_max_size", "_capacity")
_PROPERTY_SECONDS: Final = 1.0


def optional_attribute(target: object, name: str, default: object = None) -> object:
    """Like `getattr`, but any error means that there is none: a proxy may raise KeyError or fail an assertion."""
    try:
        return getattr(target, name)
    except Exception:
        return default


def has_attribute(target: object, name: str) -> bool:
    return optional_attribute(target, name, default=...) is not ...


def capacity_of(target: object) -> int:
    """Return a queue's size limit, or 0. Another thread reads it, because a property may need a stuck call's lock."""
    limits: list[object] = []

    def read_limits() -> None:
        limits.extend(optional_attribute(target, name) for name in _CAPACITIES)

    reader = Thread(target=read_limits, daemon=True)
    reader.start()
    reader.join(_PROPERTY_SECONDS)
    return next((limit for limit in limits if isinstance(limit, int)), 0)
