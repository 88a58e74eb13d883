"""Lists in sentences, and the common start of several texts."""

from collections.abc import Iterable
from itertools import takewhile


def listed(names: Iterable[str]) -> str:
    """`s1, s2 and s3`; "" for no names."""
    *most, last = [*names] or [""]
    return f"{', '.join(most)} and {last}" if most else last


def common_prefix_length(*texts: str) -> int:
    columns = zip(*texts, strict=False)
    return sum(1 for _ in takewhile(lambda characters: len(set(characters)) == 1, columns))
