"""Tracks the current line while a file is parsed, and formats parse errors and warnings."""

import re
from codecs import utf_8_decode
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final
lazy import json

import msgspec

from splitbrain.errors import HistoryError
from splitbrain.support.encoding import NOT_TEXT
from splitbrain.support.time_limit import with_deadline_checks

from ...operation import Value

if TYPE_CHECKING:
    type RawValue = Value
else:
    RawValue = bool | int | float | str | list[Any] | None
"""A decoded value that may still contain lists of anything. `History.from_events` validates and converts it."""

type Record = dict[str, Any]

UNDECODABLE: Final = (msgspec.DecodeError, ValueError, RecursionError)
"""The errors that decoders raise for a text that they cannot read."""

_MAX_RECOVERED_BYTES: Final = 4096


class Source:
    """A file that is being read: its bytes, the number (from 1) of the line that is read, and the warnings so far."""

    def __init__(self, path: str, data: bytes, number: int = 0) -> None:
        self.path = path
        self.data = data
        self.number = number
        self.warnings: list[str] = []
        self.spellings: dict[int, dict[str, str]] = {}
        """Line -> field -> the original text of a cell that was trimmed, or parsed as a float, a boolean or null."""
        self.truncation_error: HistoryError | None = None
        """The error for a truncated last record that was skipped. It is raised if there are no other records."""
        self.truncated_record: Record = {}
        """The complete fields of that record, as far as they are known."""

    def lines[Row](self, decode: Callable[[bytes], Row], first: int = 1) -> Iterator[Row]:
        """Yield the decoded non-blank JSON lines, starting at line `first`. Raises `HistoryError`.

        A truncated last line, as left by a process that was killed while writing, is skipped with a warning.
        """
        lines = self.data.rstrip(b"\r\n").split(b"\n")
        for self.number, line in enumerate(with_deadline_checks(lines[first - 1 :]), first):
            try:
                yield decode(line)
            except UNDECODABLE as error:
                if line.strip():
                    why = describe_json_error(error, line)
                    # Valid JSON of the wrong shape, or a line with its closing brace, is malformed, not truncated.
                    is_json = isinstance(error, msgspec.ValidationError | RecursionError)
                    is_whole = is_json or (line.rstrip().endswith(b"}") and why != NOT_TEXT)
                    self.reject_record(why, is_truncated=self.number == len(lines) and not is_whole)

    def text(self) -> str:
        """The bytes as a text. Raises `HistoryError` if they are not UTF-8."""
        try:
            return self.data.decode()
        except UnicodeDecodeError as error:
            self.number = self.data.count(b"\n", 0, error.start) + 1
            raise self.error_here(NOT_TEXT) from None

    def note_spellings(self, texts: Iterable[tuple[str, str]], record: Record) -> None:
        """Save the original text of the current record's cells, where parsing may have lost it."""
        spellings = {
            n: text for n, text in texts if text and not text.isdecimal() and type(record.get(n, "")) is not str
        }
        if spellings:
            self.spellings[self.number] = spellings

    def note_spaces(self, texts: Iterable[tuple[str, str]], record: Record) -> None:
        """Save the original text of the current record's cells that have lost outer spaces."""
        if trimmed := {name: text for name, text in texts if text != text.strip() and record.get(name) != text}:
            self.spellings.setdefault(self.number, {}).update(trimmed)

    def reject_record(self, why: str, *, is_truncated: bool) -> None:
        """Raise `HistoryError` for the current record or, if it is truncated, only warn."""
        if not is_truncated:
            raise self.error_here(why) from None
        self.truncation_error = self.error_here(why)
        self.truncated_record = complete_fields(self.data.rstrip().rpartition(b"\n")[2])
        self.warnings.append(f"line {self.number}, the last, is truncated and was ignored: {why}")

    def error_here(self, reason: str) -> HistoryError:
        """Build an error that names the file and the current line."""
        return HistoryError(reason, self.path, self.number)


def complete_fields(line: bytes) -> Record:
    """Return the fields of a truncated JSON object that a comma follows."""
    line = line[:_MAX_RECOVERED_BYTES]
    while line := line.rpartition(b",")[0]:
        with suppress(*UNDECODABLE):
            return msgspec.json.decode(line + b"}", type=dict)
    return {}


def ignored_line_warnings(lines: list[int]) -> list[str]:
    """The warning that these lines hold no operations, if there are any."""
    return [f"lines that are not operations were ignored: {len(lines)}, the first is {first}" for first in lines[:1]]


def connect_error_warnings(count: int) -> list[str]:
    """The warning that this many lines of type `connect-error` were left out, if any were."""
    return [f"{count} connect-error lines are not operations and were ignored"] if count else []


def shorten(token: str) -> str:
    """Escape and truncate a token for use in a message."""
    return token[:30].encode("unicode_escape").decode() + ("…" if len(token) > 30 else "")


EXAMPLE_RECORD: Final = '{"client": 0, "op": "write", "value": 3, "start": 1000, "end": 2000}'
"""The record that error messages suggest for a file without operations."""

CUT_OFF: Final = "not JSON: cut off"

_TRUNCATED_TOKEN: Final = r"""(?s)|"(?:[^"\\]++|\\.)*+\\?|t(ru?)?|f(a(ls?)?)?|n(ul?)?|-|\.|(\.\d+)?[eE][+-]?"""
"""Matches the end of JSON that is cut off, which is at most an open string or a part of a word."""


def describe_json_error(error: Exception, data: bytes) -> str:
    """A short reason why the bytes cannot be read as JSON, from the decoder's error."""
    if isinstance(error, RecursionError):
        return "nested too deeply"
    if not data.strip(b"\0"):
        return "not JSON: NUL bytes, possibly left by a power failure"
    if isinstance(error, msgspec.ValidationError):
        # msgspec writes "Expected `int`, got `str` - at `$.time`". `field` keeps the closing backtick.
        sentence, _, field = str(error).removeprefix("Object contains ").removeprefix("Object ").partition(" - at `$")
        return f"field `{field.lstrip('.')}: {sentence}" if field else sentence
    try:  # Parse again with `json`, because decoders report bad UTF-8 and truncation differently.
        text, _ = utf_8_decode(data, None, False)  # The last character may be truncated.
        json.loads(text)
    except UnicodeDecodeError:
        return NOT_TEXT
    except UNDECODABLE as found:
        if isinstance(found, json.JSONDecodeError) and re.fullmatch(_TRUNCATED_TOKEN, text[found.pos :].rstrip()):
            return CUT_OFF
    return "not JSON: " + getattr(error, "msg", str(error)).removeprefix("JSON is malformed: ")
