"""Quotes the end of a server's log in the message of its crash."""

import re
from collections.abc import Sequence
from typing import Final

FATAL_LEVEL: Final = re.compile(r'(?<![\w-])(FATAL\b|PANIC\b|(?i:fatal[:\]])|(?<=[="])fatal\b).*')
"""A log line from its level on, if that level is fatal: `FATAL …`, `[fatal] …`, `level=fatal …`."""

_EXCEPTION: Final = re.compile(r"^[\w.$]*(Error|Exception)(:|$)|\bwhat\(\): |^(panic|fatal error): ")
_FATAL: Final = re.compile(r"\b(fatal|panic\w*|critical|error|exception|assert\w*|failed|corrupt\w*)\b", re.IGNORECASE)


def quoted_log(lines: Sequence[str]) -> str:
    return " | ".join(lines)


def with_fatal_line(message: str, log: Sequence[str]) -> str:
    """Replace the quoted log with one line: the last exception, fatal error, other error or line, in this order.

    >>> with_fatal_line("n1 exited: OSError: full | closing", ["OSError: full", "closing"])
    'n1 exited: OSError: full'
    """
    matches = ([*filter(pattern.search, log)] for pattern in (_EXCEPTION, FATAL_LEVEL, _FATAL))
    errors = next(filter(None, matches), log)
    return message.replace(quoted_log(log), errors[-1]) if errors else message
