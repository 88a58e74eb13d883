"""Separates a file's records from the text around them, because native readers accept only records.

    wrapper          {"test": "kv", "operations": [RECORD, RECORD]}
    footer           JSON Lines, and then lines such as `PASS`
    truncated line   JSON Lines or EDN, from a recorder that was killed while writing

The Python parsers examine the surrounding text, so the warnings and errors are the same as without native code.
"""

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

import msgspec
from msgspec import Raw, Struct

from splitbrain.errors import HistoryError

from ..history import History
from .detect import is_edn
from .parsers.lines import UNDECODABLE, Source

_MAX_FOOTER_BYTES: Final = 1 << 20


class Frame(Struct, frozen=True):
    """A file's `records`, on their original lines. It is valid only if a native reader accepts all of them."""

    records: bytes
    warnings: Sequence[str] = ()
    truncation_error: HistoryError | None = None

    def applied_to(self, history: History) -> History | None:
        """Add the warnings to the records' history.

        Return None if a whole operation was truncated, because only the general reader can tell what may be lost.
        """
        mapping = history.reading
        are_events = mapping is None or mapping.invocations or mapping.format not in ("records", "paired")
        if self.truncation_error and not are_events:
            return None
        return history.with_warnings((*self.warnings, *history.warnings)) if self.warnings else history


def frame_of(path: str, data: bytes) -> Frame:
    """Find the records. In any other case than the three above, they are the whole file."""
    frame = None
    with suppress(HistoryError, *UNDECODABLE):
        first_byte = data[:100].lstrip()[:1]
        if first_byte in (b"{", b"#") and is_edn(data):
            frame = _before_truncated_edn(path, data)
        elif first_byte == b"{":
            frame = _inside_wrapper(data) or _before_footer(path, data) or _before_truncated_json(path, data)
    return frame or Frame(data)


def _before_truncated_edn(path: str, data: bytes) -> Frame | None:
    start = _last_line_start(data)
    line = data[start:].strip()
    if line[:1] not in (b"{", b"#") or (line.endswith(b"}") and line.count(b"{") == line.count(b"}")):
        return None
    from .jepsen.history import records

    source = Source(path, _from_offset(data, start))
    return None if [*records(source)] else _frame(data[:start], source)


def _before_truncated_json(path: str, data: bytes) -> Frame | None:
    start = _last_line_start(data)
    if data[start:].rstrip().endswith(b"}"):
        return None
    from .parsers.records import is_json_lines

    source = Source(path, _from_offset(data, start))
    last_line = data.count(b"\n", 0, start) + 1
    if not is_json_lines(data) or [*source.lines(msgspec.json.Decoder(dict).decode, last_line)]:
        return None
    return _frame(data[:start], source)


def _before_footer(path: str, data: bytes) -> Frame | None:
    last_record = data.rfind(b"\n{", -_MAX_FOOTER_BYTES)
    start = data.find(b"\n", last_record + 1) + 1
    if last_record < 0 or not start or not data[start:].strip():
        return None
    from .parsers import logs
    from .parsers.records import has_prose

    source = Source(path, data[start:])
    first_line = data.count(b"\n", 0, start) + 1
    if not has_prose(b"\n" + source.data) or [*logs.records(source, source.text(), logs.LOGGED, first_line)]:
        return None
    return _frame(data[:start], source)


def _inside_wrapper(data: bytes) -> Frame | None:
    try:
        largest = Raw(data)
        while bytes(memoryview(largest)[:1]) != b"[":
            largest = max(msgspec.json.decode(largest, type=dict[str, Raw]).values(), key=len)
    except UNDECODABLE:
        return None
    from .parsers.records import HEAD_RECORD_COUNT, Records

    # With a shortened list, the wrapper must yield just that list. It may also hold initial values, or other lists.
    array = bytes(largest)
    start = data.find(array)
    head = msgspec.json.encode(msgspec.json.decode(array, type=list[Raw])[:HEAD_RECORD_COUNT])
    shortened = Records("", data[:start] + head + data[start + len(array) :])
    if [*shortened.as_written()] != msgspec.json.decode(head) or shortened.warnings:
        return None
    return Frame(b"\n" * data.count(b"\n", 0, start) + array)


def _frame(records: bytes, rest: Source) -> Frame:
    return Frame(records, rest.warnings, rest.truncation_error)


def _last_line_start(data: bytes) -> int:
    ending = data[-100:]
    trailing_space = len(ending) - len(ending.rstrip())
    return data.rfind(b"\n", 0, len(data) - trailing_space) + 1


def _from_offset(data: bytes, start: int) -> bytes:
    """Return the data with all lines before the offset left blank."""
    return b"\n" * data.count(b"\n", 0, start) + data[start:]
