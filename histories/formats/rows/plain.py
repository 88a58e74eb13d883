"""Plain JSON Lines, read by native code: an order of magnitude faster than one by one.

Plain is what a recorder writes: no line is torn, nothing is against the rules, processes and operations have numbers.
Nothing else is read here, so that what is wrong with a file is said in one place, and what a line means is the same
with and without native code.
"""

from array import array
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

import msgspec

from ....errors import HistoryError
from ..._native import NATIVE as NATIVE
from ...column_functions import distinct
from ...columns import Columns
from ...value import ATOMS, require_key, to_value
from ..notations.lines import RawValue

if NATIVE:
    from ..._native import _reader

NOT_PLAIN: Final = (HistoryError, msgspec.DecodeError, UnicodeDecodeError, RecursionError)
"""The errors after which a file is read line by line."""


def read_ours(data: bytes, begin: int) -> tuple[Columns, list[bytes]] | None:
    """The operations and the other lines from that place on, in our own format; None if not all are plain."""
    with suppress(*NOT_PLAIN):
        if (raw := _reader.read_ours(data, begin) if NATIVE else ()) and has_texts(columns := to_columns(raw)):
            for number in distinct(columns.key):
                require_key(columns.values[number])
            return columns, others(data, raw)
    return None


def to_columns(raw: Sequence[bytes]) -> Columns:
    """The columns that native code gave, with the values that their numbers stand for. Raises one of `NOT_PLAIN`."""
    values = msgspec.json.decode(raw[-1], type=list[RawValue])
    values = values if ATOMS.issuperset(map(type, values)) else [*map(to_value, values)]
    fields: list[Any] = [*map(array, "qiiiiBiiqqii", raw), values]
    return Columns(*fields)


def others(data: bytes, raw: Sequence[bytes]) -> list[bytes]:
    """The lines that are about something else than operations."""
    places = array("q", raw[-2])
    return [data[begin:end] for begin, end in zip(places[::2], places[1::2], strict=True)]


def has_texts(columns: Columns) -> bool:
    """Whether all names of operations are texts, and all nodes and errors texts or null."""
    numbers = distinct(columns.f) | (distinct(columns.node) | distinct(columns.error)) - {0}
    return all(type(columns.values[number]) is str for number in numbers)
