"""JSON Lines, decoded one at a time, with the line number at hand for whoever finds a fault."""

import re
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Annotated, Any, Generic, TypeAlias, TypeVar

import msgspec

from ....errors import HistoryError
from ...operation import Value

Int64: TypeAlias = Annotated[int, msgspec.Meta(ge=-(2**63), le=2**63 - 1)]

if TYPE_CHECKING:
    RawValue: TypeAlias = Value
else:
    RawValue = bool | int | float | str | list[Any] | None
"""A value as it is decoded, still with lists, and anything in them: `History.from_events` checks and converts it."""

Row = TypeVar("Row")


class Source:
    """A file that is being read: its path, the number (from 1) of the line that is read, and warnings so far."""

    def __init__(self, path: str, number: int = 0) -> None:
        self.path = path
        self.number = number
        self.warnings: list[str] = []
        self.torn: HistoryError | None = None
        """The error of a last record that was left out. It counts if the record was a whole operation."""

    def leave_torn(self, why: str) -> None:
        """Leave out the record that is being read, because the file ends inside it."""
        self.torn = self.blame(why)
        self.warnings.append(f"line {self.number}, the last, is torn and was left out: {why}")

    def blame(self, reason: str) -> HistoryError:
        """An error with this reason, which names the file and the line that is being read."""
        return HistoryError(reason, self.path, self.number)


class Lines(Source, Generic[Row]):
    """The decoded lines of a file from line `first` on. Blank lines are passed over.

    `number` is the line that was decoded last; `warnings` is filled while iterating. A
    last line that is no JSON, as a kill in the middle of a write leaves it, is left out with a warning. Every other
    fault is a `HistoryError` with path, line and reason.
    """

    def __init__(self, path: str, data: bytes, decode: Callable[[bytes], Row], *, first: int = 1) -> None:
        super().__init__(path, first - 1)
        self._lines = data.rstrip(b"\r\n").split(b"\n")
        self._first = first
        self._decode = decode

    def __iter__(self) -> Iterator[Row]:
        for line in self._lines[self._first - 1 :]:
            self.number += 1
            try:
                row = self._decode(line)
            except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
                if not line.strip():
                    continue
                if self._is_torn(line, error):
                    self.leave_torn(describe(error, line))
                    return
                raise self.blame(describe(error, line)) from None
            yield row

    def _is_torn(self, line: bytes, error: Exception) -> bool:
        """Whether this is the last line, and may be without its end: what ends like an object is whole, and wrong."""
        if self.number < len(self._lines) or isinstance(error, msgspec.ValidationError | RecursionError):
            return False
        return not (line.rstrip().endswith(b"}") and _is_text(line))


def left_out(lines: list[int]) -> list[str]:
    """The warning that these lines hold no operations, if there are any."""
    return [f"lines that are no operations were left out: {len(lines)}, the first is {each}" for each in lines[:1]]


def connect_errors(count: int) -> list[str]:
    """The warning that this many lines of type `connect-error` were left out, if any were."""
    return [f"{count} connect-error lines are no operations and were left out"] if count else []


def shorten(token: str) -> str:
    """The token as it may stand in a message: printable, and short."""
    return token[:30].encode("unicode_escape").decode() + "…" * (len(token) > 30)


def describe(error: Exception, data: bytes) -> str:
    """What is wrong with a line, in a few words, from its bytes and the decoder's error."""
    if isinstance(error, RecursionError):
        return "nested too deeply"
    if not data.strip(b"\0"):
        return "not JSON: zeros, as a power cut leaves them in place of lines"
    if not _is_text(data):  # asked here, since decoders differ in how they say it
        return "not UTF-8 text"
    if not isinstance(error, msgspec.ValidationError) and is_cut_off(data.decode(errors="ignore")):
        return "not JSON: cut off"
    sentence, _, place = str(error).partition(" - at `$")
    field = place.rstrip("`").lstrip(".")
    sentence = sentence.removeprefix("Object contains ").removeprefix("Object ")
    if isinstance(error, msgspec.ValidationError):
        return f"field `{field}`: {sentence}" if field else sentence
    return "not JSON: " + sentence.removeprefix("JSON is malformed: ")


def is_cut_off(text: str) -> bool:
    """Whether this is the beginning of a JSON document, and more could follow that makes it whole."""
    import json  # slow to load

    try:
        json.loads(text)
    except json.JSONDecodeError as error:  # at most an open string or a part of a word may be left
        left = r"""(?s)|"(?:[^"\\]|\\.)*\\?|t(ru?)?|f(a(ls?)?)?|n(ul?)?|-|\.|(\.\d+)?[eE][+-]?"""
        return re.fullmatch(left, text[error.pos :].rstrip()) is not None
    except (RecursionError, ValueError):  # nested too deeply, or a number of thousands of digits
        pass
    return False


def _is_text(data: bytes) -> bool:
    try:
        data.decode()
    except UnicodeDecodeError as error:
        return error.end == len(data) and 0xC2 <= data[error.start] <= 0xF4  # a letter of several bytes was cut off
    return True
