"""Plain JSON Lines, read by native code: an order of magnitude faster than one by one.

Plain is what a recorder writes: no line is torn, nothing is against the rules, processes and operations have numbers.
Nothing else is read here, so that what is wrong with a file is said in one place, and what a line means is the same
with and without native code.
"""

from array import array
from collections.abc import Sequence
from typing import Any, Final

import msgspec

from ....errors import HistoryError
from ..._native import NATIVE as NATIVE
from ...column_functions import distinct
from ...columns import Columns
from ...operation import Value
from ...value import ATOMS, require_key, to_value
from ..notations.lines import RawValue

if NATIVE:
    from ..._native import _reader


def read_ours(data: bytes, begin: int) -> tuple[Columns, list[bytes]] | None:
    """The operations and the other lines from that place on, in our own format; None if not all are plain."""
    found = _reader.read_ours(data, begin) if NATIVE else ()
    values = to_values(found[-1]) if found else None
    if values is None:
        return None
    columns = to_columns(found, values)
    names = {type(values[number]) for number in distinct(columns.f)}
    texts = {type(values[number]) for column in (columns.node, columns.error) for number in distinct(column)}
    if not (names <= {str} and texts <= {str, type(None)} and are_keys(columns)):
        return None
    return columns, others(data, found)


_TYPES: Final = "qiiiiBiiqqii"
"""The type codes of the columns, as `array` has them."""

_decode = msgspec.json.Decoder(list[RawValue]).decode


def to_columns(raw: Sequence[bytes], values: Sequence[Value]) -> Columns:
    """The columns that native code gave, with the values that their numbers stand for."""
    fields: list[Any] = [*map(to_array, _TYPES, raw), values]
    return Columns(*fields)


def to_array(kind: str, raw: bytes) -> "array[int]":
    """The bytes as numbers of that type."""
    column: array[int] = array(kind)
    column.frombytes(raw)
    return column


def others(data: bytes, raw: Sequence[bytes]) -> list[bytes]:
    """The lines that are about something else than operations."""
    places = to_array("q", raw[-2])
    return [data[begin:end] for begin, end in zip(places[::2], places[1::2], strict=True)]


def to_values(texts: bytes) -> Sequence[Value] | None:
    """What is in the list, in JSON; None if anything in it is no value."""
    try:
        values = _decode(texts)
        return values if ATOMS.issuperset(map(type, values)) else [to_value(value) for value in values]
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError, HistoryError):
        return None


def are_keys(columns: Columns) -> bool:
    """Whether all keys may be keys."""
    try:
        for number in distinct(columns.key):
            require_key(columns.values[number])
    except HistoryError:
        return False
    return True
