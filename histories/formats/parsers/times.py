"""Converts recorded timestamps and durations to nanoseconds, and guesses their unit and their clock's resolution.

    unit_of([1714564800000, 1714564800250])    "ms", because these look like Unix times in milliseconds
    nanoseconds(1.5, unit=10**9)               1_500_000_000; it also accepts dates
    resolution([1.25, 3.5], unit=10**9)        10_000_000, because the finest digit is worth 10 ms

A `unit` is a name such as `ms` where it is a string, and the nanoseconds per unit where it is an integer.
"""

import re
from collections.abc import Collection
from datetime import datetime
from decimal import Decimal
from itertools import pairwise
from math import gcd, inf, isfinite, ulp
from typing import Any, Final

from splitbrain.errors import HistoryError
from splitbrain.support import units
from splitbrain.support.units import SECOND

from ..vocabulary import UNITS, known_meaning

_DATE: Final = re.compile(
    r"""(?:(\d{4}[-/]\d\d?[-/]\d\d?|\d\d?\.\d\d?\.\d{4})(?:T|,?\s+))? (\d\d?):(\d\d)(?::([0-5]\d|60))?
        (?:[.,](\d{1,9})\d*)? \s*([AP]M)? \s*(Z|[+-]\d\d(?::?\d\d)?)? (?:\s.*)?""",
    re.IGNORECASE | re.VERBOSE,
)
"""A time of day, optionally after a year-first date or a dotted day-first date."""

_AMBIGUOUS_DATE: Final = re.compile(r"\d\d?/\d\d?/(?:\d\d){1,2}\b.*")
"""A date in which the day and the month are ambiguous."""

ROUNDED: Final = re.compile(r"[0-9][.,][0-9]{1,5}E\+(?:0[6-9]|[1-9][0-9])")
"""The scientific notation that spreadsheets use for a large number in a narrow column."""

_NUMBER: Final = re.compile(r"-?\d{1,19}(?:\.\d+)?")

MIN_MEAN_GAP_NS: Final = 2_000
"""The smallest plausible average gap between events, in nanoseconds."""


def is_time(value: Any) -> bool:
    """Whether the value can be a time."""
    value = _number(value)
    if isinstance(value, str):
        is_date = any(form.fullmatch(value) for form in (_DATE, ROUNDED, _AMBIGUOUS_DATE))
        return is_date or _with_units(value) is not None
    return isinstance(value, int | float) and not isinstance(value, bool)


def _number(value: Any) -> Any:
    """Parse a numeric string, which is how JavaScript writes large numbers. Return other values unchanged."""
    if not isinstance(value, str) or not _NUMBER.fullmatch(value):
        return value
    return float(value) if "." in value else int(value)


def _with_units(text: str) -> int | None:
    """Parse a duration such as `1m2.5s`, or ISO 8601's `PT1M2.5S`, into nanoseconds."""
    return units.parse_duration(text.lower().removeprefix("pt"), default_unit="")


def zone_of(time: Any) -> int | None:
    """Return the UTC offset of a date or time of day in nanoseconds, or None for other timestamps."""
    parts = _DATE.fullmatch(time.upper()) if isinstance(time, str) else None
    return _date_ns("00:00") - _date_ns(f"00:00{parts[7] or ''}") if parts else None  # Group 7 is the zone.


def is_missing_time(time: Any) -> bool:
    """Return whether the value is a placeholder for a missing end time: null, -1, the largest integer, or `timeout`."""
    if isinstance(time, str) and not time[:1].isdigit():
        return time.lower().lstrip("+") in ("inf", "infinity", "never") or known_meaning(time) not in (None, "ok")
    # The date is Go's zero time. Only NaN differs from itself.
    return time in (None, -1, 2**63 - 1, 2**64 - 1, inf, "0001-01-01T00:00:00Z") or time != time


def is_since_1970(time: Any, unit: str) -> bool:
    """Return whether the time is a date, or large enough to be a Unix time (2001 or later) in this unit."""
    return not isinstance(number := _number(time), int | float) or number * UNITS[unit] >= SECOND * SECOND


def is_recent(time: Any, unit: str) -> bool:
    """Whether the number, counted from 1970 in this unit, lies between the years 2017 and 2033."""
    return isinstance(number := _number(time), int | float) and 1.5e18 <= number * UNITS[unit] < 2e18


def unit_of(times: Collection[Any], count: int | None = None) -> str:
    """Guess the unit of these times. They may be a sample of `count` times that includes the extremes.

    Integers are nanoseconds and fractions are seconds, unless they look like Unix times in another unit. For integers,
    this also requires that they would be implausibly dense as nanoseconds. Raises `HistoryError` for mixed units, and
    for times of day that cross midnight.
    """
    hours = [_hour_of(time) for time in times if isinstance(time, str) and re.match(r"\d\d?:", time)]
    if any(earlier - later > 12 for earlier, later in pairwise(hours)):
        raise HistoryError("the timestamps cross midnight but have no date: add one")
    numbers = [time for time in map(_number, times) if isinstance(time, int | float) and abs(time) < 2**64] or [0]
    # Such numbers are too large for seconds, even if they are written as floats.
    is_whole = max(numbers) >= 10**11 and not any(time % 1 for time in numbers)
    has_fractions = float in map(type, numbers) and not is_whole
    return unit_between(min(numbers), max(numbers), count or len(numbers), fractions=has_fractions)


def _hour_of(time_of_day: str) -> int:
    """Return the hour on a 24-hour clock: 0 for `12:30 AM`."""
    hour = int(time_of_day.partition(":")[0])
    am_pm = re.match(r"[\d:.,\s]+([AP]M)", time_of_day.upper())
    if not am_pm:
        return hour
    return hour % 12 + (12 if am_pm[1] == "PM" else 0)


def unit_between(least: float, largest: float, count: int, *, fractions: bool = False) -> str:
    """Like `unit_of`, given only the range and the number of the times."""
    # Here, SECOND is just 10**9: a Unix time in seconds has 10 digits, and one in nanoseconds has 19.
    if SECOND <= least < SECOND * SECOND <= largest:
        raise HistoryError(f"times are in different units: {least} and {largest}")
    # Unix times from 2001 to 2033 lie between this number and twice that. Integers in such a range could also be
    # nanoseconds since boot, so they count as Unix times only if the events would otherwise be implausibly close.
    for year_2001, unit in ((10**9, "s"), (10**12, "ms"), (10**15, "us")):
        if year_2001 <= least <= largest < 2 * year_2001 and (fractions or largest - least < MIN_MEAN_GAP_NS * count):
            return unit
    return "s" if fractions else "ns"


def nanoseconds(time: Any, unit: int) -> int:
    """Convert a timestamp to nanoseconds. Raises `HistoryError` if it is invalid or exceeds 64 bits."""
    time = _number(time)
    if type(time) is int or (type(time) is float and isfinite(time)):
        time_ns = int(time // 1) * unit + round(time % 1 * unit)
    elif isinstance(time, str):
        time_ns = _date_ns(time) if (length := _with_units(time)) is None else length
    else:
        raise HistoryError(f"{time!r} is not a timestamp")
    if not -(2**63) <= time_ns < 2**63:
        raise HistoryError(f"the time {time} does not fit in 64 bits")
    return time_ns


def duration_ns(duration: Any, unit: int) -> int:
    """Convert a duration to nanoseconds: a number of units, or a string such as `1m2.5s` or `0:01:02.5`."""
    text = duration.strip() if isinstance(duration, str) else ""
    text = re.sub(r"^(\d+):(\d\d):(\d\d(?:\.\d+)?)$", r"\1h\2m\3s", text) if ":" in text else text
    return nanoseconds(duration, unit) if (length := _with_units(text)) is None else length


def resolution(times: Collection[Any], unit: int, zeros: int = 1) -> int:
    """Estimate the resolution of the clock that produced these times or durations, in nanoseconds.

    It is the value of the last written digit, times 10 for each trailing zero that all times share. `zeros` is the
    coarsest resolution, in nanoseconds, to infer from such zeros. So 1200 ms and 3400 ms give 1 ms by default, and 100
    ms if `zeros` is at least that.
    """
    last_digit_ns = _finest_digit_ns(times, unit)
    common_divisor = 0
    for time in times:
        common_divisor = gcd(common_divisor, (duration_ns(time, unit) + last_digit_ns // 2) // last_digit_ns)
        if common_divisor % 10:  # The times share no trailing zero.
            break
    max_resolution_ns = zeros if common_divisor else min(zeros, unit)  # The divisor is 0 if all times are.
    resolution_ns = last_digit_ns
    while 10 * resolution_ns <= max_resolution_ns and common_divisor % (10 * resolution_ns // last_digit_ns) == 0:
        resolution_ns *= 10
    return resolution_ns


def _finest_digit_ns(times: Collection[Any], unit: int) -> int:
    digits_ns = []
    for time in times:
        digits_ns.append(_last_digit_ns(_number(time), unit))
        if digits_ns[-1] == 1:  # No digit can be finer.
            break
    return min(digits_ns, default=1)


def _last_digit_ns(time: Any, unit: int) -> int:
    """Return the nanoseconds that the last written digit is worth: 10 ms for `1.25` seconds."""
    if type(time) is float:
        short = f"{time:.15g}"  # without the noise of arithmetic, as in 0.30000000000000004
        if abs(float(short) - time) > ulp(time):  # The float's own precision is the limit.
            return max(round(2 * ulp(time) * unit), 1)
        return max(unit // 10 ** max(-int(Decimal(short).as_tuple().exponent), 1), 1)
    if not isinstance(time, str):
        return unit
    if parts := _DATE.fullmatch(time.strip().upper()):
        # Groups 4 and 5 are the seconds and their fraction.
        return SECOND // 10 ** len(parts[5] or "") if parts[4] else 60 * SECOND
    *_, (number, name) = units.TERM.findall(time.lower()) or [("1", "ns")]
    return max(round(units.UNITS[name] * 10.0 ** int(Decimal(number).as_tuple().exponent)), 1)


def _date_ns(text: str) -> int:
    if ROUNDED.fullmatch(text):
        raise HistoryError(f"{text} was rounded by a spreadsheet: format the times as numbers and save the file again")
    if _AMBIGUOUS_DATE.fullmatch(text):
        raise HistoryError(f"{text!r} has an ambiguous day and month: write dates as in 2024-05-31 12:00:00")
    if not (parts := _DATE.fullmatch(text.upper())):
        raise HistoryError(f"{text!r} is not a timestamp")

    date, hour, minute, second, fraction, am_pm, zone = parts.groups(default="")
    year, month, day = date.split(".")[::-1] if "." in date else (date or "1970-1-1").replace("/", "-").split("-")
    hours = int(hour) % 12 + 12 * (am_pm == "PM") if am_pm else int(hour)
    try:
        minute_start = datetime.fromisoformat(f"{year}-{month:0>2}-{day:0>2}T{hours:02}:{minute}{zone or 'Z'}")
    except ValueError as error:
        raise HistoryError(f"{text!r} is not a timestamp: {error}") from None
    return (int(minute_start.timestamp()) + int(second or 0)) * SECOND + int(fraction.ljust(9, "0"))
