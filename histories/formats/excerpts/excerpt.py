"""What all notations of excerpts share: the records that are taken from one, and the dots that shorten it."""

import re
from typing import Final

from msgspec import Struct

from splitbrain.errors import HistoryError

_TOKENS: Final = re.compile(r""""(?:[^"\\]|\\.)*"|;.*|(\.\.+|…)""")


class Excerpt(Struct, frozen=True):
    """The records in a text, and a `warning` that says how they were made. `unjudged` is as in a `Source`."""

    records: bytes
    warning: str = ""
    unjudged: str = ""


def require_whole(path: str, text: str, line: int = 1) -> None:
    """Raises `HistoryError` if dots outside of strings and comments show that somebody shortened this EDN."""
    for token in _TOKENS.finditer(text):
        if token[1]:
            why = f"`{token[1]}` marks omitted data: provide the complete history"
            raise HistoryError(why, path, line + text.count("\n", 0, token.start()))
