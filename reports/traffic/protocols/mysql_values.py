"""Reads the columns, parameters and rows of MySQL's protocol, and shows their values as text."""

import struct
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from .cursor import Cursor
from .messages import Cell, Row, UndecodableError, text_of

_INTEGERS: Final = {1: 1, 2: 2, 3: 4, 8: 8, 9: 4, 13: 2}
"""The size in bytes of each integer type, by type code."""
_FLOAT, _DOUBLE, _NULL, _TIMESTAMP, _DATE, _TIME, _DATETIME = 4, 5, 6, 7, 10, 11, 12


class Column(NamedTuple):
    """A column of a result, or a parameter."""

    name: str
    type: int
    is_unsigned: bool


def length(body: Cursor) -> int:
    """Read a length-encoded integer."""
    if (number := _length_or_null(body)) is None:
        raise UndecodableError("NULL instead of a number")
    return number


def column(packet: bytes) -> Column:
    """Parse a column definition. Read the type from the end, because MariaDB may add a field after the names."""
    body = Cursor(packet, "little")
    *_, name, _original = (_string(body) for _ in range(6))  # After the catalog, schema and two table names.
    # The packet ends with the type (1 byte), flags (2; 0x20 is UNSIGNED), decimals (1) and filler (2).
    return Column(text_of(name), packet[-6], bool(packet[-5] & 0x20))


def parameter_types(body: Cursor, count: int, *, has_names: bool) -> list[Column]:
    """Read the parameter types that the client declares."""
    fields = ((body.number(1), body.number(1), _string(body) if has_names else b"") for _ in range(count))
    return [Column(text_of(name), type_, bool(flags & 0x80)) for type_, flags, name in fields]


def nulls(body: Cursor, count: int, unused_bits: int = 0) -> dict[int, Cell]:
    """Read a NULL bitmap, and map the index of each NULL value to None."""
    bitmap = body.take((count + unused_bits + 7) // 8)
    bits = range(unused_bits, unused_bits + count)
    return {index: None for index, bit in enumerate(bits) if bitmap[bit // 8] >> (bit % 8) & 1}


def text_row(body: Cursor, count: int) -> Row:
    """Read a row of the text protocol."""
    sizes = (_length_or_null(body) for _ in range(count))
    return tuple(None if size is None else text_of(body.take(size)) for size in sizes)


def binary_row(body: Cursor, columns: Sequence[Column], known: Mapping[int, Cell]) -> Row:
    """Read a prepared statement's parameters or row. `known` has the values that the body omits, by index."""
    return tuple(known[index] if index in known else _binary(body, column) for index, column in enumerate(columns))


def _binary(body: Cursor, column: Column) -> Cell:
    if column.type in _INTEGERS:
        return str(body.number(_INTEGERS[column.type], signed=not column.is_unsigned))
    if column.type == _FLOAT:
        return f"{struct.unpack('<f', body.take(4))[0]:.7g}"
    if column.type == _DOUBLE:
        # JavaScript clients send all numbers as doubles.
        return str(struct.unpack("<d", body.take(8))[0]).removesuffix(".0")
    if column.type == _NULL:
        return None
    data = _string(body)
    padded = data.ljust(12, b"\0")  # Dates and times omit their trailing zero fields.
    if column.type == _TIME:
        is_negative, days, hours, *rest = struct.unpack_from("<?IBBBI", padded)
        return ("-" if is_negative else "") + _clock(24 * days + hours, *rest)
    if column.type in (_DATE, _DATETIME, _TIMESTAMP):
        year, month, day, *time = struct.unpack_from("<HBBBBBI", padded)
        return f"{year:04}-{month:02}-{day:02}" + (f" {_clock(*time)}" if column.type != _DATE else "")
    return text_of(data)


def _clock(hours: int, minutes: int, seconds: int, microseconds: int) -> str:
    return f"{hours:02}:{minutes:02}:{seconds:02}" + (f".{microseconds:06}" if microseconds else "")


def _string(body: Cursor) -> bytes:
    return body.take(length(body))


def _length_or_null(body: Cursor) -> int | None:
    """A first byte below 0xFB is the number itself. 0xFB is NULL, and the others announce a longer number."""
    first = body.number(1)
    if first == 0xFB:
        return None
    size = {0xFC: 2, 0xFD: 3, 0xFE: 8}.get(first)
    return first if size is None else body.number(size)
