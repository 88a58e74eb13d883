"""Lays out Python code as formatters do."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import TypeAlias


@dataclass(frozen=True)
class Bracketed:
    """A call, a tuple or a list: what opens it, its parts, and what closes it."""

    opening: str
    parts: "tuple[Code, ...]"
    closing: str


Code: TypeAlias = str | Bracketed


def joined(code: Code) -> str:
    """The code in one line."""
    if isinstance(code, str):
        return code
    return f"{code.opening}{', '.join(map(joined, code.parts))}{code.closing}"


def folded(code: Code, width: int, indent: int = 0) -> Iterator[str]:
    """The code and a comma, in a line if it has no more characters than that, else with a line for each part."""
    before = " " * indent
    line = f"{before}{joined(code)},"
    if isinstance(code, str) or len(line) <= width:
        yield line
        return
    yield before + code.opening
    for part in code.parts:
        yield from folded(part, width, indent + 4)
    yield f"{before}{code.closing},"
