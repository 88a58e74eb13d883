"""Formats the log lines of external programs."""

import json
import re
from contextlib import suppress
from typing import Final

from ...model.server_record import LogLine

_TIMESTAMPS: Final = ("ts", "time", "timestamp")


def pattern_of(line: LogLine) -> str:
    """Return the line without the words that contain digits."""
    return re.sub(r"\S*\d\S*", "", log_text(line.text))


def log_text(line: str) -> str:
    """Format a log line. For a JSON line, put the message first and omit the timestamp.

    >>> log_text('{"ts": 7, "term": 3, "msg": "lost leader"}')
    'lost leader | term=3'
    """
    with suppress(ValueError, RecursionError):
        fields = json.loads(line) if line.startswith("{") else None
        if isinstance(fields, dict) and (message := fields.pop("msg", None) or fields.pop("message", None)):
            others = " ".join(f"{name}={value}" for name, value in fields.items() if name not in _TIMESTAMPS)
            return f"{message} | {others}" if others else str(message)
    return line.rstrip()
