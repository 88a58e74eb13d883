"""Formats log lines, and finds the lines in which a server reports disk errors or damaged data."""

import json
import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from splitbrain.nemesis.family import FILE_ERRORS
from splitbrain.support.units import SECOND

from ...formatting.fault_spans import active
from ...model.server_record import LogLine
from .faults import InjectedFault

STARTUP_NS: Final = 10 * SECOND
"""For this long after a restart, a line may concern the recovery."""

_DAMAGE: Final = r"corrupt|truncat|checksum|\bcrc|\btorn\b|pars(e|ing)|malformed|damaged|unexpected e|no such file"
_TROUBLE: Final = r"error|fail|fatal|panic|invalid|cannot|can't|could not|unable|missing|\bbad\b|discard|ignoring"
_NETWORK: Final = r"connect|\bdial|time.?out|timed out|\bpeer|socket|broken pipe|starting up"
_TIMESTAMPS: Final = ("ts", "time", "timestamp")


def disk_error_line(fault: InjectedFault, faults: Sequence[InjectedFault], logs: Sequence[LogLine]) -> LogLine | None:
    """Return the first line during these disk errors whose pattern its server had not logged with a healthy disk."""
    periods = [each for each in faults if each.family in FILE_ERRORS]
    lines = [line for line in logs if line.server in fault.targets]

    def is_during(period: InjectedFault, line: LogLine) -> bool:
        return line.server in period.targets and bool(active([period], line.time, line.time))

    earlier = (line for line in lines if line.time < fault.start)
    familiar = {pattern_of(line) for line in earlier if not any(is_during(period, line) for period in periods)}
    return next((line for line in lines if is_during(fault, line) and pattern_of(line) not in familiar), None)


def recovery_error(kill: InjectedFault, logs: Sequence[LogLine], until: int) -> LogLine | None:
    """Return the first line about damaged data after the restart. If the kill changed data, fall back to any error.

    Network errors, and lines whose pattern also occurred before the kill, do not count.
    """
    if kill.stop is None:  # A kill ends with the restart.
        return None
    target_lines = [line for line in logs if line.server in kill.targets]
    familiar = {pattern_of(line) for line in target_lines if line.time <= kill.start}
    new = [line for line in target_lines if kill.stop <= line.time <= min(until, kill.stop + STARTUP_NS)]
    new = [line for line in new if pattern_of(line) not in familiar and not _has(_NETWORK, line)]
    patterns = (_DAMAGE, _TROUBLE) if kill.changes_data else (_DAMAGE,)
    return min(
        (line for line in new if any(_has(pattern, line) for pattern in patterns)),
        key=lambda line: [not _has(pattern, line) for pattern in patterns],
        default=None,
    )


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


def _has(pattern: str, line: LogLine) -> bool:
    return bool(re.search(pattern, line.text, re.IGNORECASE))
