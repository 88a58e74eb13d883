"""Finds the limits of the simulator that the log of a server shows. The tracer remarks on the others."""

import re
from pathlib import Path
from typing import Final

from ..crash import error_and_tail_of

_SIGNS: Final = (
    (
        r"certificate (has |is )?(expired|not yet valid)|Certificate(Expired|NotYetValid)|CERT_(HAS_EXPIRED|NOT_YET)",
        "encountered a certificate that is not valid on the simulated date, {date} (change it with --date)",
    ),
    (
        r"name or service not known|failure in name resolution|no such host|UnknownHost|ENOTFOUND|EAI_AGAIN",
        "looked up a host name, but only the run's servers resolve in the simulator",
    ),
)
"""How C, Go, Java and Node.js word an error, and the limit that causes it."""


def limits_in(log: Path, date: str, error: str = "") -> list[str]:
    """Sentences without a subject. A server logs many errors that it survives, so only its last ones count.

    `error` is what its client has said.
    """
    last = f"{error_and_tail_of(log)} {error}"
    return [limit.format(date=date) for sign, limit in _SIGNS if re.search(sign, last, re.IGNORECASE)]
