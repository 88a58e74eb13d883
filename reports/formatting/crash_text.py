"""Quotes the end of a server's log in the message of its crash."""

import re
from collections.abc import Sequence
from itertools import chain
from typing import Final

FATAL_LEVEL: Final = re.compile(r'(?<![\w-])(FATAL\b|PANIC\b|(?i:fatal[:\]])|(?<=[="])fatal\b).*')
"""A log line from its level on, if that level is fatal: `FATAL …`, `[fatal] …`, `level=fatal …`."""
ERLANG_EXIT: Final = re.compile(r'^(?:\{")?(Kernel pid terminated|init terminating in do_boot)\b')
"""The line with which the Erlang VM ends."""
LATER_LINES: Final = "(…)"
"""In a quoted log, this separates the first fatal records from the end of the log."""

_EXCEPTION: Final = re.compile(r"^[\w.$]*(Error|Exception)(:|$)|\bwhat\(\): |^(panic|fatal error): ")
_PANIC_LEVEL: Final = re.compile(r"\bPANIC\b")
"""PostgreSQL survives its FATAL records."""
_FATAL: Final = re.compile(r"\b(fatal|panic\w*|critical|error|exception|assert\w*|failed|corrupt\w*)\b", re.IGNORECASE)


def quoted_log(lines: Sequence[str]) -> str:
    return " | ".join(lines)


def with_fatal_line(message: str, log: Sequence[str]) -> str:
    """Replace the quoted log with one line: the last exception, the first fatal record, or the last error or line.

    >>> with_fatal_line("n1 exited: OSError: full | closing", ["OSError: full", "closing"])
    'n1 exited: OSError: full'
    """
    last_first = log[::-1]
    candidates = chain(
        filter(ERLANG_EXIT.search, last_first),
        filter(_EXCEPTION.search, last_first),
        filter(_PANIC_LEVEL.search, log),
        filter(FATAL_LEVEL.search, log),
        filter(_FATAL.search, last_first),
        last_first,
    )
    return message.replace(quoted_log(log), next(candidates)) if log else message


def without_first_records(message: str, log: Sequence[str]) -> str:
    """Quote only the end of the log, as the cause of a crash does."""
    if LATER_LINES not in log:
        return message
    return message.replace(quoted_log(log), quoted_log(log[log.index(LATER_LINES) + 1 :]))
