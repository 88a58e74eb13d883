"""The result of converting an excerpt, and a check for ellipses."""

import re
from typing import Final

from msgspec import Struct

from splitbrain.errors import HistoryError

_TOKENS: Final = re.compile(r""""(?:[^"\\]|\\.)*"|;.*|(\.\.+|…)""")


class Excerpt(Struct, frozen=True):
    """The records extracted from a text, a `warning` that says how, and any reason why they cannot be called valid."""

    records: bytes
    warning: str = ""
    inconclusive_reason: str = ""
    has_original_lines: bool = True


def require_no_ellipsis(path: str, text: str, line: int = 1) -> None:
    """Raise `HistoryError` if the EDN text has an ellipsis outside strings and comments."""
    for token in _TOKENS.finditer(text):
        if token[1]:
            why = f"`{token[1]}` marks omitted data: provide the complete history"
            raise HistoryError(why, path, line + text.count("\n", 0, token.start()))
