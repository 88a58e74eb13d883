"""Lays out Python code as formatters do."""

from collections.abc import Iterator
from dataclasses import dataclass


@dataclass(frozen=True)
class Bracketed:
    """A call, tuple or list, split into its opening text, its items and its closing text."""

    opening: str
    parts: tuple[Code, ...]
    closing: str


type Code = str | Bracketed


def joined(code: Code) -> str:
    """The code in one line."""
    if isinstance(code, str):
        return code
    return f"{code.opening}{', '.join(map(joined, code.parts))}{code.closing}"


def folded(code: Code, width: int, indent: int = 0) -> Iterator[str]:
    """Yield the code with a trailing comma: on one line if it fits `width`, and otherwise with a line per item."""
    margin = " " * indent
    line = f"{margin}{joined(code)},"
    if isinstance(code, str) or len(line) <= width:
        yield line
        return
    yield margin + code.opening
    for part in code.parts:
        yield from folded(part, width, indent + 4)
    yield f"{margin}{code.closing},"
