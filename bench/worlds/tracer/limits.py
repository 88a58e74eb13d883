"""Finds the limits of the simulator that the log of a server shows. The tracer remarks on the others."""

import re
from pathlib import Path
from typing import Final

from ..crash import error_and_tail_of

_SIGNS: Final = (
    (
        r"address family not supported|protocol family unavailable|EAFNOSUPPORT",
        "has tried IPv6, which is not simulated",
    ),
    (
        r"name or service not known|failure in name resolution|no such host|UnknownHost|ENOTFOUND|EAI_AGAIN",
        "has looked up a name, and only those of the run's servers resolve in the simulator",
    ),
)
"""How C, Go, Java and Node.js word an error, and the limit that causes it."""


def limits_in(log: Path) -> list[str]:
    """Sentences without a subject. A server logs many errors that it survives, so only its last ones count."""
    last = error_and_tail_of(log)
    return [limit for sign, limit in _SIGNS if re.search(sign, last, re.IGNORECASE)]
