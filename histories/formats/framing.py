"""Separates a file's records from the text around them, because native readers accept only records.

    wrapper          {"test": "kv", "operations": [RECORD, RECORD]}
    footer           JSON Lines, and then lines such as `PASS`

The Python parsers examine the surrounding text, so the warnings and errors are the same as those of the general reader.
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
lazy from .parsers import logs
lazy from .parsers.records import HEAD_RECORD_COUNT, Records, has_prose

_MAX_FOOTER_BYTES: Final = 1 << 20


class Frame(Struct, frozen=True):
    """A file's `records`, on their original lines. It is valid only if a native reader accepts all of them."""

    records: bytes
    warnings: Sequence[str] = ()

    def applied_to(self, history: History) -> History:
        """Add the warnings to the records' history."""
        return history.with_warnings((*self.warnings, *history.warnings)) if self.warnings else history


def frame_of(path: str, data: bytes) -> Frame:
    """Find the records. In any other case than the two above, they are the whole file."""
    frame = None
    with suppress(HistoryError, *UNDECODABLE):
        if data[:100].lstrip().startswith(b"{") and not is_edn(data):
            frame = _inside_wrapper(data) or _before_footer(path, data)
    return frame or Frame(data)


def _before_footer(path: str, data: bytes) -> Frame | None:
    last_record = data.rfind(b"\n{", -_MAX_FOOTER_BYTES)
    start = data.find(b"\n", last_record + 1) + 1
    if last_record < 0 or not start or not data[start:].strip():
        return None
    source = Source(path, data[start:])
    first_line = data.count(b"\n", 0, start) + 1
    if not has_prose(b"\n" + source.data) or [*logs.records(source, source.text(), logs.LOGGED, first_line)]:
        return None
    return None if source.truncation_error else Frame(data[:start], source.warnings)


def _inside_wrapper(data: bytes) -> Frame | None:
    try:
        largest = Raw(data)
        while bytes(memoryview(largest)[:1]) != b"[":
            largest = max(msgspec.json.decode(largest, type=dict[str, Raw]).values(), key=len)
    except UNDECODABLE:
        return None
    # With a shortened list, the wrapper must yield just that list. It may also hold initial values, or other lists.
    array = bytes(largest)
    start = data.find(array)
    head = msgspec.json.encode(msgspec.json.decode(array, type=list[Raw])[:HEAD_RECORD_COUNT])
    shortened = Records("", data[:start] + head + data[start + len(array) :])
    if [*shortened.as_written()] != msgspec.json.decode(head) or shortened.warnings:
        return None
    return Frame(b"\n" * data.count(b"\n", 0, start) + array)
