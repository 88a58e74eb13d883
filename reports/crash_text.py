"""Takes apart the message of a crash, which is stored as one line with the end of the server's log in it."""

import re
from typing import Final

FATAL_LEVEL: Final = re.compile(r'(?<![\w-])(FATAL\b|PANIC\b|(?i:fatal[:\]])|(?<=[="])fatal\b).*')
"""A log line from its level on, if that level is fatal: `FATAL …`, `[fatal] …`, `level=fatal …`."""

_SEPARATOR: Final = " | "
_EXCEPTION: Final = re.compile(r"^[\w.$]*(Error|Exception)(:|$)|\bwhat\(\): |^(panic|fatal error): ")
_FATAL: Final = re.compile(r"\b(fatal|panic\w*|critical|error|exception|assert\w*|failed|corrupt\w*)\b", re.IGNORECASE)


def split_log(message: str) -> tuple[str, list[str]]:
    """The message without its log, and the lines of that log. A single line stays in the message."""
    ending, _, log = message.partition(": ")
    return (f"{ending}:", log.split(_SEPARATOR)) if _SEPARATOR in log else (message, [])


def with_fatal_line(message: str) -> str:
    """The message with one line of its log: the last exception, fatal error, other error or line, in this order.

    >>> with_fatal_line('n1 exited unexpectedly, with code 1: File "a.py", line 7 | seek(n) | OSError: Invalid')
    'n1 exited unexpectedly, with code 1: OSError: Invalid'
    """
    ending, lines = split_log(message)
    matches = ([*filter(pattern.search, lines)] for pattern in (_EXCEPTION, FATAL_LEVEL, _FATAL))
    errors = next(filter(None, matches), lines)
    return f"{ending} {errors[-1]}" if errors else message
