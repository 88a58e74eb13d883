"""Lengths of time, in the unit in which they are kept everywhere: whole nanoseconds."""

from typing import Final

MILLISECOND: Final = 1_000_000
SECOND: Final = 1_000_000_000
UNITS: Final = {"ns": 1, "us": 1000, "ms": MILLISECOND, "s": SECOND, "m": 60 * SECOND, "h": 3600 * SECOND}


def nanoseconds(text: str) -> int:
    """A positive length of time such as `20s` or `1.5m`, or 0 for any other text. A bare number means seconds."""
    number = text.strip().rstrip("hmnsu")
    try:
        length = float(number) * UNITS[text.strip()[len(number) :] or "s"]
    except (ValueError, KeyError):
        return 0
    return round(length) if 1 <= length < 2**63 else 0
