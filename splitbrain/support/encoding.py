"""Decodes the user's files, and replaces symbols that the output's encoding lacks, such as arrows on Windows."""

import codecs
import os
import sys
from typing import Final
lazy from json import detect_encoding

from ..errors import UsageError
from .masking import masked

NOT_TEXT: Final = "not UTF-8 text: save it as UTF-8"
ASCII_FALLBACK: Final = "splitbrain.ascii"
"""The name of the error handler, for the `errors` argument of a stream."""
_SYMBOLS: Final = {"→": "->", "←": "<-", "⇒": "=>", "…": "...", "–": "-", "─": "-", "×": "x", "µ": "u"}


def decode(data: bytes, path: str | os.PathLike[str], errors: str = "strict", *, final: bool = True) -> str:
    """Decode UTF-8, UTF-16 or UTF-32, with or without a byte-order mark. Raises UsageError, which names `path`.

    Unless the data is `final`, a truncated last character is dropped.
    """
    try:
        return codecs.getincrementaldecoder(detect_encoding(data))(errors).decode(data, final)
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        raise UsageError(f"{path}:{line}: {NOT_TEXT}") from None


def as_utf8(data: bytes, path: str | os.PathLike[str]) -> bytes:
    """Like `decode`, for parsers of bytes. The data may be truncated. Plain UTF-8 is neither copied nor validated."""
    if detect_encoding(data).startswith("utf-8"):
        return data.removeprefix(codecs.BOM_UTF8)
    return decode(data, path, final=False).encode()


def read_text(path: str | os.PathLike[str], errors: str = "strict") -> str:
    """Read and `decode` a file, with universal newlines. Raises UsageError."""
    try:
        with open(path, "rb") as file:
            return decode(file.read(), path, errors).replace("\r\n", "\n").replace("\r", "\n")
    except OSError as error:
        raise UsageError(f"{path}: cannot be read: {error.strerror}") from None


def for_stdout(text: str) -> str:
    """Mask and adapt text that another program, such as pytest, will print to the real standard output."""
    encoding = sys.__stdout__.encoding if sys.__stdout__ else "utf-8"
    return masked(text).encode(encoding, ASCII_FALLBACK).decode(encoding)


def _replacement(error: UnicodeError) -> tuple[str, int]:
    assert isinstance(error, UnicodeEncodeError)
    symbol = error.object[error.start]
    escaped = symbol.encode("ascii", "backslashreplace").decode()
    return _SYMBOLS.get(symbol, escaped), error.start + 1


codecs.register_error(ASCII_FALLBACK, _replacement)
