"""Collects the server of each operation, the servers' roles and their log lines for the report."""

import re
import threading
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from itertools import islice, pairwise
from pathlib import Path
from typing import Final, NamedTuple

from splitbrain.reports.model.server_record import LogLine, RoleSpan, ServerRecord
from splitbrain.support.units import SECOND

from ..nodes.clock import RunClock

MAX_LINES: Final = 5000
"""Of each server, the record has at most this many lines. The log files have all."""
MAX_SCANNED_LINES: Final = 20 * MAX_LINES
"""The most lines to scan per log. Without this limit, a log without timestamps would be read to its end."""
MAX_LINE_CHARS: Final = 1000
# Matches "2026-01-31T12:00:00.123Z", "2026/01/31 12:00:00", "31 Jan 2026 12:00:00,123" and "12:00:00".
_TIMESTAMP: Final = re.compile(
    r"(?:(?P<day>\d{4}[-/]\d\d[-/]\d\d|\d\d [A-Z][a-z]{2} \d{4})(?:T| +))?"
    r"(?<![\d:])(?P<hour>\d?\d)(?P<rest>:\d\d:\d\d(?:[.,]\d+)?)(?P<zone>Z|[-+]\d\d:?\d\d)?"
)


class _RoleChange(NamedTuple):
    time: int
    role: str
    is_inferred: bool


class Recorder:
    """Clients call `sent` and `timed`. Observers call `role`, each from its own thread.

    With `ignores_servers`, the servers that clients name are not recorded. Reports then use the recorded connections.
    """

    def __init__(self, clock: RunClock, *, ignores_servers: bool = False, polls_roles: bool = True) -> None:
        self._polls_roles = polls_roles
        self._ignores_servers = ignores_servers
        self.spans: dict[int, tuple[int, int]] = {}
        """The start and end times of the adapter call for each completed operation."""
        self._program_exits: list[str] = []
        self._deaths: Counter[str] = Counter()
        self._server_by_operation: dict[int, str] = {}
        self._clock = clock
        self._role_changes: dict[str, list[_RoleChange]] = {}
        self._lock = threading.Lock()

    def sent(self, operation: int, server: str) -> None:
        """Note the server of an operation; "" if the client has not said which it is."""
        self._server_by_operation[operation] = "" if self._ignores_servers else server

    def timed(self, operation: int, started: int, ended: int) -> None:
        """Note a worker's times for an operation, by the machine's monotonic clock."""
        self.spans[operation] = started - self._clock.origin, ended - self._clock.origin

    def died(self, client: str) -> None:
        """Record that a client's process exited unexpectedly."""
        self._deaths[client] += 1

    def program_exited(self, client: str, description: str) -> None:
        """Record that the program of a `Process` client exited unexpectedly."""
        self._program_exits.append(f"{client}: {description}")

    @property
    def warnings(self) -> list[str]:
        """A sentence for each client whose process has died, and one for all exits of client programs."""
        warnings = []
        for client, count in self._deaths.items():
            times = f"{count} times" if count > 1 else "1 time"
            warnings.append(
                f"the process of client {client} exited ({times}): its driver may have crashed; "
                "the outcome of its operation is unknown, and a new process took over"
            )
        if exits := self._program_exits:
            total = f" (first of {len(exits):,} exits)" if len(exits) > 1 else ""
            warnings.append(f"{exits[0]}; the outcome is unknown{total}")
        return warnings

    def server_of(self, operation: int) -> str:
        """The server of an operation; "" if it is not known."""
        return self._server_by_operation.get(operation, "")

    def role(self, server: str, role: str, *, is_inferred: bool = False) -> None:
        """Record a server's current role; "" if it has none or does not respond."""
        with self._lock:
            changes = self._role_changes.setdefault(server, [])
            if not changes or changes[-1].role != role:
                time = self._clock.origin + self._clock.now  # The origin moves when all servers are ready.
                changes.append(_RoleChange(time, role, is_inferred))

    def withdraw_inferred_roles(self) -> dict[str, str]:
        """Keep only the roles that servers have reported, and return the latest of each."""
        with self._lock:
            for changes in self._role_changes.values():
                changes[:] = [change for change in changes if not change.is_inferred]
            return {server: changes[-1].role for server, changes in self._role_changes.items() if changes}

    def record(self, logs: Mapping[str, Path | None], end: int, unconfirmed: Iterable[int] = ()) -> ServerRecord:
        """The record of a run that ended at `end`, for these servers and their log files."""
        began = self._clock.wall - self._clock.now / SECOND
        lines: list[LogLine] = []
        for server, path in logs.items():
            if path is not None:
                with suppress(OSError), path.open(encoding="utf-8", errors="replace") as file:
                    lines += islice(lines_of(server, islice(file, MAX_SCANNED_LINES), began, end), MAX_LINES)
        return ServerRecord(
            names=tuple(logs),
            asked={operation: server for operation, server in self._server_by_operation.items() if server},
            roles=tuple(span for server in logs for span in self._spans(server, end)),
            roles_are_polled=self._polls_roles,
            logs=tuple(sorted(lines, key=lambda line: line.time)),
            unconfirmed=tuple(unconfirmed),  # The reads that completed too soon to have reached a majority.
        )

    def _spans(self, server: str, end: int) -> Iterator[RoleSpan]:
        changes = self._role_changes.get(server, ())
        times = [min(max(0, change.time - self._clock.origin), end) for change in changes]
        for change, (start, stop) in zip(changes, pairwise([*times, end]), strict=True):
            if change.role and start < stop:
                yield RoleSpan(server, change.role, start, stop, change.is_inferred)


def lines_of(server: str, log: Iterable[str], began: float, end: int) -> Iterator[LogLine]:
    """The lines written during a run that `began` (seconds since 1970) and lasted for `end` nanoseconds.

    A line without a time stamp has the time of the line before it.
    """
    at = -1  # Lines before the first time stamp are skipped.
    for text in log:
        if stamp := _TIMESTAMP.search(text, 0, 120):
            with suppress(ValueError, OverflowError):  # it only looks like a time
                at = round((_seconds(stamp, began) - began) * 1e6) * 1000  # Nanoseconds, rounded to microseconds.
        if 0 <= at <= end and text.strip():
            yield LogLine(server, at, text.rstrip()[:MAX_LINE_CHARS])


def _seconds(stamp: re.Match[str], near: float) -> float:
    """Seconds since 1970. A stamp without a zone is in local time or in UTC, whichever is nearer to the run."""
    day = (stamp["day"] or f"{datetime.fromtimestamp(near):%Y-%m-%d}").replace("/", "-")
    if " " in day:
        day = f"{datetime.strptime(day, '%d %b %Y'):%Y-%m-%d}"
    parsed = datetime.fromisoformat(f"{day}T{stamp['hour']:0>2}{stamp['rest']}{stamp['zone'] or ''}")
    candidates = (parsed.timestamp(), parsed.replace(tzinfo=parsed.tzinfo or UTC).timestamp())
    return min(candidates, key=lambda seconds: abs(seconds - near))
