"""Durations, which are stored as integer nanoseconds throughout."""

import re
from datetime import timedelta
from decimal import Context, Decimal
from numbers import Real
from typing import Any, Final

from ..errors import UsageError

MILLISECOND: Final = 1_000_000
SECOND: Final = 1_000_000_000
NEVER: Final = 1 << 200  # later than any deadline
UNITS: Final = {
    "ns": 1,
    **dict.fromkeys(("us", "µs", "μs"), 1000),  # with the micro sign, and with the Greek letter
    "ms": MILLISECOND,
    "s": SECOND,
    "m": 60 * SECOND,
    "h": 3600 * SECOND,
}
MIN_DURATION_NS: Final = 10_000
"""Nanoseconds. No response is this fast, so a smaller number was meant as seconds or milliseconds."""

type Duration = str | timedelta | float
"""A time as a user gives it: `"3s"`, a timedelta, or a number."""

_NUMBER: Final = r"\+?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d\d?)?"
TERM: Final = re.compile(rf"({_NUMBER})\s*({'|'.join(UNITS)})\s*")
"""A number and its unit. A duration is the sum of its terms."""
_DURATION: Final = re.compile(rf"(?:{TERM.pattern})++")
_EXACT: Final = Context(prec=60, traps=[])
"""The default context belongs to the user's program, which may have lowered its precision."""


def parse_duration(text: str, default_unit: str = "s") -> int | None:
    """Parse `20s`, `706.648203ms` or `1m30s` into nanoseconds. Return None if the text is invalid or exceeds 64 bits.

    A bare number has the `default_unit`, or is invalid if that is empty.
    """
    text = text.strip()
    if default_unit and re.fullmatch(_NUMBER, text):
        text += default_unit
    if not _DURATION.fullmatch(text):
        return None
    total = Decimal()
    for number, unit in TERM.findall(text):
        total = _EXACT.fma(Decimal(number), UNITS[unit], total)
    return round(total) if total <= 2**63 - 1 else None


def length_of(name: str, duration: object, min_ns: int = MIN_DURATION_NS) -> int:
    """Convert a `Duration` to nanoseconds, the unit of a number. Raises UsageError unless it is 0 or >= `min_ns`."""
    length: Any = duration
    if isinstance(duration, str):
        length = parse_duration(duration)
    elif isinstance(duration, timedelta):
        length = duration // timedelta(microseconds=1) * 1000
    is_number = isinstance(length, Real) and not isinstance(length, bool)
    if not is_number or not 0 <= length < 2**63 or length != int(length):
        raise UsageError(f'{name} is {duration!r}: expected a duration with a unit, such as "3s" or "500ms"')
    if 0 < length < min_ns:
        if duration is not length:
            raise UsageError(f"{name} is {duration}, which is too short: expected at least {min_ns / MILLISECOND:g}ms")
        raise UsageError(f'{name} is {length:.0f} ns: expected a duration with a unit, such as "{length:.0f}s"')
    return int(length)


def seconds_of(name: str, duration: Any) -> Any:
    """The seconds of a string or a timedelta. A number is seconds already, and is returned as it is."""
    return length_of(name, duration, 0) / SECOND if isinstance(duration, str | timedelta) else duration
