"""Plain files, which native code reads an order of magnitude faster than Python.

A file is plain if no line is torn, nothing is against the rules, and processes have numbers. Any other file is read
record by record. So errors are reported in one place, with and without native code.
"""

from array import array
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

import msgspec

from splitbrain.errors import HistoryError

from ..._native import NATIVE as NATIVE
from ...column_functions import distinct
from ...columns import Columns
from ...value import require_key, to_value
from ..parsers.lines import RawValue

if NATIVE:
    from ..._native import _reader

NOT_PLAIN: Final = (HistoryError, msgspec.DecodeError, UnicodeDecodeError, RecursionError)
"""The errors after which a file is read line by line."""

_SCALAR: Final[Any] = bool | int | float | str | None
_ROWS: Final[Any] = _SCALAR | tuple[_SCALAR | tuple[_SCALAR, ...], ...]
_SHALLOW: Final[Any] = list[_SCALAR | tuple[_SCALAR | tuple[_ROWS, ...], ...]]
"""A list of values at most as deep as the rows of a scan in a transaction. The decoder makes their tuples quickly."""


def read(format: str, data: bytes, begin: int = 0) -> Any:
    """The native reader's result for the bytes from `begin` on. It is empty if the file is not plain."""
    return getattr(_reader, f"read_{format}")(data, begin) if NATIVE else ()


def read_ours(data: bytes, begin: int) -> tuple[Columns, list[bytes]] | None:
    """The operations and the other lines from that place on, in our own format; None if not all are plain."""
    with suppress(*NOT_PLAIN):
        if (raw := read("ours", data, begin)) and has_texts(columns := to_columns(raw)):
            for number in distinct(columns.key):
                require_key(columns.values[number])
            return columns, others(data, raw)
    return None


def to_columns(raw: Sequence[bytes]) -> Columns:
    """The columns that native code gave, with the values that their numbers stand for. Raises one of `NOT_PLAIN`."""
    fields: list[Any] = [*map(array, "qiiiiBiiqqii", raw), decoded_values(raw[-1])]
    return Columns(*fields)


def decoded_values(json: bytes) -> list[Any]:
    """The values in a JSON list. Raises one of `NOT_PLAIN`."""
    try:
        values: list[Any] = msgspec.json.decode(json, type=_SHALLOW)
    except msgspec.ValidationError:
        values = [*map(to_value, msgspec.json.decode(json, type=list[RawValue]))]
    return values


def others(data: bytes, raw: Sequence[bytes]) -> list[bytes]:
    """The lines that are about something else than operations."""
    places = array("q", raw[-2])
    return [data[begin:end] for begin, end in zip(places[::2], places[1::2], strict=True)]


def has_texts(columns: Columns) -> bool:
    """Whether all names of operations are texts, and all nodes and errors texts or null."""
    numbers = distinct(columns.f) | (distinct(columns.node) | distinct(columns.error)) - {0}
    return all(type(columns.values[number]) is str for number in numbers)
