"""Durations, which are stored as integer nanoseconds throughout."""

import re
from datetime import timedelta
from numbers import Real
from typing import Any, Final

from ..errors import UsageError

MILLISECOND: Final = 1_000_000
SECOND: Final = 1_000_000_000
UNITS: Final = {"ns": 1, "us": 1000, "ms": MILLISECOND, "s": SECOND, "m": 60 * SECOND, "h": 3600 * SECOND}
MIN_DURATION_NS: Final = 10_000
"""Nanoseconds. No response is this fast, so a smaller number was meant as seconds or milliseconds."""

type Duration = str | timedelta | float
"""A time as a user gives it: `"3s"`, a timedelta, or a number."""


def nanoseconds(text: str) -> int:
    """A positive length of time such as `20s` or `1m30s`, or 0 for any other text. A bare number means seconds."""
    return _parsed(text) or 0


def length_of(name: str, duration: object, min_ns: int = MIN_DURATION_NS) -> int:
    """Convert a `Duration` to nanoseconds, the unit of a number. Raises UsageError unless it is 0 or >= `min_ns`."""
    length: Any = duration
    if isinstance(duration, str):
        length = _parsed(duration)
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


def _parsed(text: str) -> int | None:
    """Parse a duration into nanoseconds, or return None if it is invalid."""
    parts = re.split(r"([hmnsu]+)", text.strip())
    if len(parts) == 1:
        parts.append("s")
    elif parts[-1]:
        return None  # The last number has no unit, as in `1m30`.
    else:
        parts.pop()
    try:
        lengths = [float(number) * UNITS[unit] for number, unit in zip(parts[::2], parts[1::2], strict=True)]
    except ValueError, KeyError:
        return None
    return round(sum(lengths)) if min(lengths) >= 0 and sum(lengths) < 2**63 else None
