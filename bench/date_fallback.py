"""Runs a stored test on the present date if its own date keeps the system from working.

A run stores the date of its simulated clocks. A certificate that has been renewed since is not yet valid on that date.
"""

from collections.abc import Callable

from msgspec.structs import replace

from splitbrain.errors import ContractError, UsageError

from .definition.dates import SEEDED, default_date
from .definition.test import Test
from .pipeline.run import RunResult


def with_date_fallback(run: Callable[[Test], RunResult], test: Test, note: Callable[[str], None]) -> RunResult:
    """Run the test, and retry on the current date if it cannot start or serve. A failure is never retried."""
    current_date = default_date()
    # `SEEDED` derives the day from the seed. Other dates are YYYY-MM-DD, so they compare as strings.
    if SEEDED in (test.date, current_date) or test.date >= current_date:
        return run(test)
    try:
        result = run(test)
    except ContractError, UsageError:
        problem = "the system did not start"
    else:
        tested = result.record.tested
        nothing_succeeded = tested and not tested.succeeded
        # The run failed a check, was interrupted, or did serve clients.
        if result.found_by or result.was_stopped or not nothing_succeeded:
            return result
        problem = "no operation succeeded"
    note(f"{problem} on the stored date {test.date}; trying {current_date}, in case a certificate was renewed")
    return run(replace(test, date=current_date))
