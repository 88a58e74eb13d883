"""Replaces symbols that the output encoding lacks, such as arrows in redirected output on Windows."""

import codecs
import sys
from typing import Final

ASCII_FALLBACK: Final = "splitbrain.ascii"
"""The name of the error handler, for the `errors` argument of a stream."""
_SYMBOLS: Final = {"→": "->", "←": "<-", "⇒": "=>", "…": "...", "–": "-", "─": "-", "×": "x", "µ": "u"}


def for_stdout(text: str) -> str:
    """Adapt text that another program, such as pytest, will print to the real standard output."""
    encoding = sys.__stdout__.encoding if sys.__stdout__ else "utf-8"
    return text.encode(encoding, ASCII_FALLBACK).decode(encoding)


def _replacement(error: UnicodeError) -> tuple[str, int]:
    assert isinstance(error, UnicodeEncodeError)
    symbol = error.object[error.start]
    escaped = symbol.encode("ascii", "backslashreplace").decode()
    return _SYMBOLS.get(symbol, escaped), error.start + 1


codecs.register_error(ASCII_FALLBACK, _replacement)
