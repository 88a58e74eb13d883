"""Formats log lines, and finds those in which a restarted server reports damaged data."""

import json
import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from splitbrain.support.units import SECOND

from ...model.server_record import LogLine
from .faults import InjectedFault

STARTUP: Final = 10 * SECOND
"""For this long after a restart, a line may concern the recovery."""

_DAMAGE: Final = r"corrupt|truncat|checksum|\bcrc|\btorn\b|pars(e|ing)|malformed|damaged|unexpected e|no such file"
_TROUBLE: Final = r"error|fail|fatal|panic|invalid|cannot|can't|could not|unable|missing|\bbad\b|discard|ignoring"
_NETWORK: Final = r"connect|\bdial|time.?out|timed out|\bpeer|socket|broken pipe|starting up"
_TIMESTAMPS: Final = ("ts", "time", "timestamp")


def recovery_error(kill: InjectedFault, logs: Sequence[LogLine], until: int) -> LogLine | None:
    """The first line about damaged data after the restart, or else about other trouble. Familiar lines do not count."""
    if kill.stop is None:
        return None
    own = [line for line in logs if line.server in kill.targets]
    familiar = {pattern_of(line) for line in own if line.time <= kill.start}
    new = [line for line in own if kill.stop <= line.time <= min(until, kill.stop + STARTUP)]
    new = [line for line in new if pattern_of(line) not in familiar and not _has(_NETWORK, line)]
    wanted = (_DAMAGE, _TROUBLE) if kill.harms_files else (_DAMAGE,)
    return min(
        (line for line in new if any(_has(words, line) for words in wanted)),
        key=lambda line: [not _has(words, line) for words in wanted],
        default=None,
    )


def pattern_of(line: LogLine) -> str:
    """The line without the words that contain digits."""
    return re.sub(r"\S*\d\S*", "", log_text(line.text))


def log_text(line: str) -> str:
    """The line itself. A line in JSON starts with its message.

    >>> log_text('{"ts": 7, "term": 3, "msg": "lost leader"}')
    'lost leader | term=3'
    """
    with suppress(ValueError, RecursionError):
        fields = json.loads(line) if line.startswith("{") else None
        if isinstance(fields, dict) and (message := fields.pop("msg", None) or fields.pop("message", None)):
            others = " ".join(f"{name}={value}" for name, value in fields.items() if name not in _TIMESTAMPS)
            return f"{message} | {others}" if others else str(message)
    return line.rstrip()


def _has(words: str, line: LogLine) -> bool:
    return bool(re.search(words, line.text, re.IGNORECASE))
