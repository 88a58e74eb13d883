"""Selects how servers reacted to a change or to disk errors: their rare log lines and file changes.

A *change* is a restart, a new role, or an administrative operation. For example, a deposed leader truncates its log.
The call does not contain the lost value, so no other rule selects it. Lines count as alike if they differ only in words
with digits, and file calls if their paths differ only in numbers.
"""

import re
from collections import Counter
from collections.abc import Collection, Hashable, Mapping
from typing import Final, NamedTuple

from splitbrain.nemesis.family import FILE_ERRORS, KILLS, OPERATIONS
from splitbrain.nemesis.injection.file_points import DESTRUCTIVE_CALLS, without_numbers
from splitbrain.support.units import SECOND

from ...events.schema import IMPORTANT, KeyEventReason
from ...formatting.fault_spans import active
from ...model.server_record import LogLine
from ...traffic.observations import FileCall
from . import refs
from .faults import InjectedFault
from .logs import pattern_of
from .observed import ExternalTimeline
from .refs import Selected

REACTION_NS: Final = 10 * SECOND
"""For this long after a change, an event may be a reaction to it."""
MAX_OCCURRENCES: Final = 3
"""An event is rare if all servers together have at most this many that are alike."""
MAX_LINES, MAX_CALLS = 3, 2

_DAMAGE: Final = re.compile(r"(?i)corrupt|truncat|checksum|\bcrc|\btorn\b|pars(e|ing)|malformed|damaged|unexpected e")
_TROUBLE: Final = re.compile(r"(?i)error|fail|fatal|panic|invalid|cannot|unable|missing|no such|discard|ignoring")
_NETWORK: Final = re.compile(r"(?i)connect|\bdial|time.?out|timed out|socket|broken pipe")


class _Change(NamedTuple):
    server: str
    time: int


def reactions(observed: ExternalTimeline, faults: Collection[InjectedFault], until: int) -> Selected:
    """Select the reactions up to the time `until`. `faults` are those that are key events."""
    disk_errors = sorted((fault for fault in faults if fault.family in FILE_ERRORS), key=lambda fault: fault.start)
    errors = filter(None, (_disk_error_line(observed, fault) for fault in disk_errors))
    for line in {(line.server, pattern_of(line)): line for line in errors}.values():
        yield refs.log(line), KeyEventReason("logged during the disk errors", IMPORTANT)

    kills = (fault for fault in faults if fault.family in KILLS)  # A kill ends with the restart.
    changes = [_Change(server, kill.stop) for kill in kills if kill.stop is not None for server in kill.targets]
    operations = (fault for fault in faults if fault.family in OPERATIONS)  # Its target may pass it on to any server.
    changes += (_Change(server, operation.start) for operation in operations for server in observed.servers.names)
    roles = observed.previous_roles.items()
    changes += (_Change(span.server, span.start) for span, previous in roles if previous not in ("", span.role))

    lines = {line: pattern_of(line) for line in observed.logs if line.time <= until and not _NETWORK.search(line.text)}
    # A database logs dozens of rare lines at each start. Their words only decide which of them to show.
    for line in sorted(_rare(lines, changes), key=_innocence)[:MAX_LINES]:
        yield refs.log(line), KeyEventReason("rare line after a change of the server", IMPORTANT)
    calls = (call for call in observed.traffic.file_calls if call.call in DESTRUCTIVE_CALLS and call.time <= until)
    for call in _rare({call: (call.call, without_numbers(call.path)) for call in calls}, changes)[:MAX_CALLS]:
        yield refs.file_call(call), KeyEventReason("rare file call after a change of the server", IMPORTANT)


def _rare[E: (LogLine, FileCall)](patterns: Mapping[E, Hashable], changes: Collection[_Change]) -> list[E]:
    """Return the last event of each rare pattern that occurs only after changes, the rarest and latest first."""
    counts = Counter(patterns.values())
    rare = {event: pattern for event, pattern in patterns.items() if counts[pattern] <= MAX_OCCURRENCES}
    ordinary = {pattern for event, pattern in rare.items() if not any(_follows(event, each) for each in changes)}
    last = {pattern: event for event, pattern in rare.items() if pattern not in ordinary}
    return sorted(last.values(), key=lambda event: (counts[patterns[event]], -event.time))


def _follows(event: LogLine | FileCall, change: _Change) -> bool:
    return event.server == change.server and 0 <= event.time - change.time <= REACTION_NS


def _innocence(line: LogLine) -> tuple[bool, bool]:
    return not _DAMAGE.search(line.text), not _TROUBLE.search(line.text)


def _disk_error_line(observed: ExternalTimeline, fault: InjectedFault) -> LogLine | None:
    """Return the first line during these disk errors whose pattern its server had not logged with a healthy disk."""
    periods = [each for each in observed.faults if each.family in FILE_ERRORS]
    lines = [line for line in observed.logs if line.server in fault.targets]

    def is_during(period: InjectedFault, line: LogLine) -> bool:
        return line.server in period.targets and bool(active([period], line.time, line.time))

    earlier = (line for line in lines if line.time < fault.start)
    familiar = {pattern_of(line) for line in earlier if not any(is_during(period, line) for period in periods)}
    return next((line for line in lines if is_during(fault, line) and pattern_of(line) not in familiar), None)
