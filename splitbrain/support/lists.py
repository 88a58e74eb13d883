"""Lists in sentences."""

from collections.abc import Iterable


def listed(names: Iterable[str]) -> str:
    """`s1, s2 and s3`; "" for no names."""
    *most, last = [*names] or [""]
    return f"{', '.join(most)} and {last}" if most else last
