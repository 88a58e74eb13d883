"""Checks the invariants of a consensus protocol, from the facts that the hosts of a course kit report.

No server can assert these invariants alone. For example, these lines from two servers break `log-agreement`:

    {"splitbrain_fact": {"type": "entry", "group": 0, "index": 7, "command": "put x 1"}}
    {"splitbrain_fact": {"type": "entry", "group": 0, "index": 7, "command": "put x 2"}}

A leader or an entry is final, so neither restarts nor the order of arrival affect the verdict. The hosts are
installed in users' projects, so this format must stay readable.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from msgspec import Struct

from splitbrain.reports.formatting.text import pluralize, truncate_text
from splitbrain.reports.model.record import Finding
from splitbrain.reports.model.server_record import LogLine
from splitbrain.support.lists import common_prefix_length

from .blocked_calls import Blocked, Unblocked

ONE_LEADER: Final = "one-leader-per-term"
LOG_AGREEMENT: Final = "log-agreement"
APPLY_ORDER: Final = "apply-order"

MAX_COMMAND_LENGTH: Final = 120
"""Longer commands are compared in full, but shown only around their first difference."""


class Leader(Struct, frozen=True, tag="leader"):
    """The server leads this term of its replica group."""

    group: int
    term: int


class Entry(Struct, frozen=True, tag="entry"):
    """The server has applied this entry, or has learned that it is decided."""

    group: int
    index: int
    command: str


class OutOfOrder(Struct, frozen=True, tag="out-of-order"):
    """The server has applied `index` directly after `previous`. The host checks this, because it sees the snapshots."""

    index: int
    previous: int


class UnreadLog(Struct, frozen=True, tag="unread-log"):
    """The host cannot read the server's log. This holds until it reports an entry."""

    reason: str


class Role(Struct, frozen=True, tag="role"):
    """The server's role has changed. This is not checked, but lets faults target the leader."""

    is_leader: bool
    endpoint: str = ""
    """Identifies the server, if another one reports its role."""


Fact = Leader | Entry | OutOfOrder | UnreadLog | Role | Blocked | Unblocked


@dataclass(frozen=True)
class _Report[F: Fact]:
    server: str
    time: int
    fact: F

    def event(self, text: str) -> LogLine:
        return LogLine(self.server, self.time, text)


class ProtocolChecker:
    """Compares each fact with the first one about the same term or index. Keeps one finding per invariant."""

    def __init__(self) -> None:
        self.findings: dict[str, Finding] = {}
        self._leaders: dict[Leader, _Report[Leader]] = {}
        self._entries: dict[tuple[int, int], _Report[Entry]] = {}
        self._compared: set[tuple[int, int]] = set()
        """The group and index of each entry that several servers have reported."""
        self._unread_logs: dict[str, str] = {}

    def add(self, server: str, fact: Fact, time: int) -> None:
        match fact:
            case Leader():
                self._check_leader(_Report(server, time, fact))
            case UnreadLog(reason):
                self._unread_logs[server] = truncate_text(reason, 200)
            case Entry():
                self._unread_logs.pop(server, None)
                self._check_entry(_Report(server, time, fact))
            case OutOfOrder(index, previous):
                text = f"applied index {index} after index {previous}"
                self._fail(APPLY_ORDER, f"{server} {text}; expected index {previous + 1}", LogLine(server, time, text))

    @property
    def summary(self) -> str:
        """The extent of the check, or "" if no server has reported anything."""
        parts = []
        if self._entries:
            parts.append(f"{len(self._compared):,} of {len(self._entries):,} log entries compared between servers")
        if self._leaders:
            parts.append(f"leaders checked in {pluralize(len(self._leaders), 'term')}")
        for reason in sorted(set(self._unread_logs.values())):
            servers = " ".join(sorted(server for server, own in self._unread_logs.items() if own == reason))
            parts.append(f"log check incomplete on {servers}: {reason}")
        return ", ".join(parts)

    def events(self) -> Iterator[LogLine]:
        """Yield the elections and the conflicting facts. The other entries would crowd a trace."""
        elections = map(_election, self._leaders.values())
        conflicts = (event for finding in self.findings.values() for event in finding.events)
        yield from dict.fromkeys((*elections, *conflicts))

    def _check_leader(self, report: _Report[Leader]) -> None:
        first = self._leaders.setdefault(report.fact, report)
        if first.server != report.server:
            message = f"term {report.fact.term} has two leaders: {first.server} and {report.server}"
            self._fail(ONE_LEADER, message, _election(first), _election(report))

    def _check_entry(self, report: _Report[Entry]) -> None:
        group, index = report.fact.group, report.fact.index
        first = self._entries.setdefault((group, index), report)
        if first.server != report.server:
            self._compared.add((group, index))
        if first.fact.command != report.fact.command:
            old, new = _excerpts(first.fact.command, report.fact.command)
            self._fail(
                LOG_AGREEMENT,
                f"index {index} has two commands: {old} on {first.server}, then {new} on {report.server}",
                first.event(f"committed index {index}: {old}"),
                report.event(f"committed index {index}: {new}"),
            )

    def _fail(self, invariant: str, message: str, *events: LogLine) -> None:
        last = max(reversed(events), key=lambda event: event.time)  # The servers' files are not read in order.
        # The fixed reason keeps the commands out of the failure's identity.
        finding = Finding(
            monitor=invariant, sentence=message, node=last.server, time=last.time, reason=invariant, events=events
        )
        self.findings.setdefault(invariant, finding)


def _election(report: _Report[Leader]) -> LogLine:
    return report.event(f"became leader of term {report.fact.term}")


def _excerpts(*commands: str) -> list[str]:
    """Quote the commands, and shorten them so that their first difference stays visible."""
    skipped = common_prefix_length(*commands) - MAX_COMMAND_LENGTH // 2
    if skipped > 0 and max(map(len, commands)) > MAX_COMMAND_LENGTH:
        commands = tuple(f"…{command[skipped:]}" for command in commands)
    return [f"`{truncate_text(command, MAX_COMMAND_LENGTH)}`" for command in commands]
