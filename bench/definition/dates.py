"""The date that the clocks of simulated programs show."""

import os
from contextlib import suppress
from datetime import UTC, date, datetime, timedelta
from typing import Final

from splitbrain.errors import UsageError

SEEDED: Final = "seeded"
"""Stands for a day in 2030 or 2031 that the seed chooses. Runs that have stored no date had such a day."""
YEARS: Final = range(1980, 2100)


def usual_date() -> str:
    """The date for a user's own servers. It is tomorrow, because a certificate from just now was not valid at 0:00."""
    tomorrow = datetime.now(UTC).date() + timedelta(days=1)
    return checked_date("SPLITBRAIN_DATE", os.environ.get("SPLITBRAIN_DATE") or tomorrow)


def checked_date(name: str, given: object) -> str:
    """The value of the option `name` as a test stores it. Raises UsageError."""
    if given == SEEDED:
        return SEEDED
    with suppress(ValueError):
        if (day := date.fromisoformat(str(given))).year in YEARS:
            return day.isoformat()
    raise UsageError(
        f"{name} is {given!r}: expected a date from {YEARS[0]} to {YEARS[-1]} as in 2030-01-31, or {SEEDED}"
    )
