"""The date that the clocks of simulated programs show."""

import os
from contextlib import suppress
from datetime import UTC, date, datetime, timedelta
from typing import Final

from splitbrain.errors import UsageError

SEEDED: Final = "seeded"
"""Selects a day in 2030 or 2031 from the seed. Also applies to runs stored without a date."""
YEARS: Final = range(1980, 2100)


def default_date() -> str:
    """Return the default date for users' servers: tomorrow, since a certificate issued today was invalid at 0:00."""
    tomorrow = datetime.now(UTC).date() + timedelta(days=1)
    return checked_date("SPLITBRAIN_DATE", os.environ.get("SPLITBRAIN_DATE") or tomorrow)


def checked_date(name: str, argument: object) -> str:
    """Validate the date option `name`, and return its stored form. Raises UsageError."""
    if argument == SEEDED:
        return SEEDED
    with suppress(ValueError):
        if (day := date.fromisoformat(str(argument))).year in YEARS:
            return day.isoformat()
    raise UsageError(
        f"{name} is {argument!r}: expected a date from {YEARS[0]} to {YEARS[-1]} as in 2030-01-31, or {SEEDED}"
    )
