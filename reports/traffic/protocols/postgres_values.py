"""Converts PostgreSQL's binary values to its text format. Unknown types keep their bytes."""

import struct
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import datetime, timedelta
from decimal import Decimal
from math import prod
from typing import Final
from uuid import UUID

from .cursor import Cursor
from .messages import UndecodableError, text_of

_EPOCH: Final = datetime(2000, 1, 1)
_MAX_DIMENSIONS: Final = 6  # As in PostgreSQL.
_MAX_PADDING: Final = 100
"""A number that could need more zeros than this gets an exponent. Ten bytes can stand for 131,000 digits."""


def field(body: Cursor) -> bytes | None:
    """Read a length-prefixed value. Return None for NULL."""
    size = body.number(4, signed=True)
    return None if size == -1 else body.take(size)


def binary(data: bytes, type_: int) -> str:
    """Convert a binary value to text. `type_` is a `pg_type` OID."""
    with suppress(ValueError, ArithmeticError, struct.error):
        return str(_array(data) if type_ in _ARRAYS else _SCALARS.get(type_, text_of)(data))
    return text_of(data)


def _integer(data: bytes) -> int:
    return int.from_bytes(data, signed=True)


def _numeric(data: bytes) -> str:
    """Decode a `numeric`. Its digits are in base 10,000, and `weight` is the exponent of the first digit."""
    count, weight, sign, scale = struct.unpack_from("!HhHH", data)
    if sign not in (0, 0x4000):  # Positive and negative.
        return {0xD000: "Infinity", 0xF000: "-Infinity"}.get(sign, "NaN")
    digits = "".join(f"{digit:04}" for digit in struct.unpack_from(f"!{count}H", data, 8))
    minus = "-" if sign else ""
    number = Decimal(f"{minus}0{digits}E{4 * (weight + 1 - count)}")
    return str(number) if max(scale, 4 * (weight - count)) > _MAX_PADDING else f"{number:.{scale}f}"


def _array(data: bytes) -> str:
    body = Cursor(data)
    dimensions, _has_null, type_ = (body.number(4) for _ in range(3))
    if dimensions > _MAX_DIMENSIONS:
        raise UndecodableError("too many dimensions")
    lengths = [body.number(4) for _ in range(2 * dimensions)][::2]  # Each is followed by its lowest index.
    count = prod(lengths) if lengths else 0
    elements = [field(body) for _ in range(count)]
    texts = ("NULL" if element is None else str(_SCALARS.get(type_, text_of)(element)) for element in elements)
    return f"{{{','.join(texts)}}}"


_SCALARS: Final[Mapping[int, Callable[[bytes], object]]] = {
    16: lambda data: "t" if any(data) else "f",  # bool
    **dict.fromkeys((20, 21, 23, 26), _integer),  # integers
    700: lambda data: f"{struct.unpack('!f', data)[0]:.7g}",  # float4
    701: lambda data: str(struct.unpack("!d", data)[0]).removesuffix(".0"),  # float8
    1082: lambda data: (_EPOCH + timedelta(days=_integer(data))).date(),  # date
    **dict.fromkeys((1114, 1184), lambda data: _EPOCH + timedelta(microseconds=_integer(data))),  # timestamps
    1700: _numeric,
    2950: lambda data: UUID(bytes=data),
    3802: lambda data: text_of(data[1:]),  # jsonb, after its version
}
# Arrays of bool, int2, int4, text, varchar, int8, float4, float8, numeric and uuid.
_ARRAYS: Final = (1000, 1005, 1007, 1009, 1015, 1016, 1021, 1022, 1231, 2951)
