"""Looks for optional attributes of the object under test."""


def optional_attribute(target: object, name: str, default: object = None) -> object:
    """Like `getattr`, but any error means that there is none: a proxy may raise KeyError or fail an assertion."""
    try:
        return getattr(target, name)
    except Exception:
        return default


def has_attribute(target: object, name: str) -> bool:
    return optional_attribute(target, name, default=...) is not ...
