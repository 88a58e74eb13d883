"""Parses write conditions and object tags from cells.

A tag identifies a version of an object, like the ETag `W/"7"`.
"""

from typing import Any, Final

from ..vocabulary import is_blank

PUTS: Final = frozenset({"put", "write", "insert"})
"""The operations that a condition turns into `create`, `put-if` or `cas`."""


def tag_of(cell: Any) -> Any:
    """Return the cell's tag without HTTP's `W/` and quotes, or None if it is blank. Digits become an integer."""
    if type(cell) is not str:
        return cell
    text = cell.removeprefix("W/").strip('"')
    # `007` stays a string, so that it differs from `7`.
    is_number = text.isascii() and text.removeprefix("-").isdecimal() and len(text) < 20 and text == str(int(text))
    if is_number:
        return int(text)
    return None if is_blank(text) else text


def is_set(cell: Any) -> bool:
    """Whether a flag such as `nx` is on."""
    return not is_blank(cell) and cell not in (False, "false", "False", "no", "0")
