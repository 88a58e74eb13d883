"""Recognizes simulator limits from errors in a server's log. The tracer reports the other limits directly."""

import re
from pathlib import Path
from typing import Final

from ..crashes.crash import error_and_tail_of

_ERROR_PATTERNS: Final = (
    (
        r"certificate (has |is )?(expired|not yet valid)|Certificate(Expired|NotYetValid)|CERT_(HAS_EXPIRED|NOT_YET)",
        "encountered a certificate that is not valid on the simulated date, {date} (change it with --date)",
    ),
    (
        r"name or service not known|failure in name resolution|no such host|UnknownHost|ENOTFOUND|EAI_AGAIN",
        "looked up a host name, but only the run's servers resolve in the simulator",
    ),
)
"""Patterns for C, Go, Java and Node.js error messages, each with the limit that causes the error."""


def limits_in(log: Path, date: str, error: str = "") -> list[str]:
    """Describe the limits that a server hit, as phrases that follow its name.

    Servers log many harmless errors, so only the last ones are searched, together with the client's `error`.
    """
    last_errors = f"{error_and_tail_of(log)} {error}"
    return [
        limit.format(date=date) for pattern, limit in _ERROR_PATTERNS if re.search(pattern, last_errors, re.IGNORECASE)
    ]
