"""A file that is being read, with the line number at hand for whoever finds a fault, and the words for such faults."""

import re
from codecs import utf_8_decode
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, Final, TypeAlias, TypeVar

import msgspec

from splitbrain.errors import HistoryError

from ...operation import Value
from ...time_limit import in_time

if TYPE_CHECKING:
    RawValue: TypeAlias = Value
else:
    RawValue = bool | int | float | str | list[Any] | None
"""A value as it is decoded, still with lists, and anything in them: `History.from_events` checks and converts it."""

Record: TypeAlias = dict[str, Any]
Row = TypeVar("Row")

UNDECODABLE: Final = (msgspec.DecodeError, ValueError, RecursionError)
"""The errors that decoders raise for a text that they cannot read."""


class Source:
    """A file that is being read: its bytes, the number (from 1) of the line that is read, and the warnings so far."""

    def __init__(self, path: str, data: bytes, number: int = 0) -> None:
        self.path, self.data, self.number = path, data, number
        self.warnings: list[str] = []
        self.spellings: dict[int, dict[str, str]] = {}
        """By line and field, the texts that were typed as a fraction, a truth or null, which lost their spelling."""
        self.torn: HistoryError | None = None
        """The error of a last record that was left out. It counts if the record was a whole operation."""

    def lines(self, decode: Callable[[bytes], Row], first: int = 1) -> Iterator[Row]:
        """The decoded lines of JSON from line `first` on, without blank ones. Raises `HistoryError`.

        A last line that is no JSON, as a kill in the middle of a write leaves it, is left out with a warning.
        """
        lines = self.data.rstrip(b"\r\n").split(b"\n")
        for self.number, line in enumerate(in_time(lines[first - 1 :]), first):
            try:
                yield decode(line)
            except UNDECODABLE as error:
                if line.strip():
                    why, is_json = describe(error, line), isinstance(error, msgspec.ValidationError | RecursionError)
                    is_whole = is_json or (line.rstrip().endswith(b"}") and why != _NO_TEXT)
                    self.refuse(why, is_torn=self.number == len(lines) and not is_whole)

    def text(self) -> str:
        """The bytes as a text. Raises `HistoryError` if they are not UTF-8."""
        try:
            return self.data.decode()
        except UnicodeDecodeError as error:
            self.number = self.data.count(b"\n", 0, error.start) + 1
            raise self.blame(f"{_NO_TEXT}: save it as UTF-8") from None

    def note_spellings(self, texts: Iterable[tuple[str, str]], record: Record) -> None:
        """Keep the texts of the record that is being read which its values do not show."""
        found = {n: text for n, text in texts if text and not text.isdecimal() and type(record.get(n, "")) is not str}
        if found:
            self.spellings[self.number] = found

    def refuse(self, why: str, *, is_torn: bool) -> None:
        """Raises `HistoryError` for the record that is being read. A torn one is left out with a warning instead."""
        if not is_torn:
            raise self.blame(why) from None
        self.torn = self.blame(why)
        self.warnings.append(f"line {self.number}, the last, is truncated and was ignored: {why}")

    def blame(self, reason: str) -> HistoryError:
        """An error with this reason, which names the file and the line that is being read."""
        return HistoryError(reason, self.path, self.number)


def left_out(lines: list[int]) -> list[str]:
    """The warning that these lines hold no operations, if there are any."""
    return [f"lines that are not operations were ignored: {len(lines)}, the first is {each}" for each in lines[:1]]


def connect_errors(count: int) -> list[str]:
    """The warning that this many lines of type `connect-error` were left out, if any were."""
    return [f"{count} connect-error lines are not operations and were ignored"] if count else []


def shorten(token: str) -> str:
    """The token as it may stand in a message: printable, and short."""
    return token[:30].encode("unicode_escape").decode() + "…" * (len(token) > 30)


CUT_OFF: Final = "not JSON: cut off"
_NO_TEXT: Final = "not UTF-8 text"

_BEGUN: Final = r"""(?s)|"(?:[^"\\]++|\\.)*+\\?|t(ru?)?|f(a(ls?)?)?|n(ul?)?|-|\.|(\.\d+)?[eE][+-]?"""
"""Matches the end of JSON that is cut off, which is at most an open string or a part of a word."""


def describe(error: Exception, data: bytes) -> str:
    """A short reason why the bytes cannot be read as JSON, from the decoder's error."""
    import json  # slow to load

    if isinstance(error, RecursionError):
        return "nested too deeply"
    if not data.strip(b"\0"):
        return "not JSON: NUL bytes, possibly left by a power failure"
    if isinstance(error, msgspec.ValidationError):
        sentence, _, field = str(error).removeprefix("Object contains ").removeprefix("Object ").partition(" - at `$")
        return f"field `{field.lstrip('.')}: {sentence}" if field else sentence
    try:  # asked again, because decoders differ in how they say these two
        json.loads(text := utf_8_decode(data, None, False)[0])  # the last letter may be cut off
    except UnicodeDecodeError:
        return _NO_TEXT
    except UNDECODABLE as found:
        if isinstance(found, json.JSONDecodeError) and re.fullmatch(_BEGUN, text[found.pos :].rstrip()):
            return CUT_OFF
    return "not JSON: " + getattr(error, "msg", str(error)).removeprefix("JSON is malformed: ")
