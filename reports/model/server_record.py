"""The servers during a run: the server of each operation, their roles over time, and their logs."""

from collections.abc import Iterable
from typing import Final

import msgspec

LONGEST_EXCERPT: Final = 700
"""The number of entries in an excerpt of the traffic."""


class RoleSpan(msgspec.Struct, frozen=True, gc=False):
    """A server reported `role` from `start` to `end`. Leaders and primaries have the role `leader`."""

    server: str
    role: str
    start: int
    end: int


class LogLine(msgspec.Struct, frozen=True, gc=False):
    """A line of a server's log. `time` comes from its time stamp, so it is only as exact as the server's clock."""

    server: str
    time: int
    text: str


class Entry(msgspec.Struct, frozen=True, gc=False, omit_defaults=True):
    """A transfer from `sender` to `node`, or a file system call of `node`: the label of its row, and its `data`.

    `mark` is "value" if the data contains a followed value. Entries with a lower `rank` matter more. `omitted` counts
    the transfers and calls that are left out just before this one.
    """

    time: int
    kind: str
    node: str
    text: str
    data: str = ""
    sender: str = ""
    mark: str = ""
    rank: int = 0
    omitted: int = 0


class ServerRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The content of `servers.json`. Times are nanoseconds on the clock of the history.

    `asked` has the server to which each operation was sent, by the number of the operation; where a client may try
    several servers, the one whose message completed the operation. A server has no span in
    `roles` while it does not answer. `logs` has the lines written during the run, in the order of their times.
    `events` are those that the servers wrote beside their assertions, in the same order. `unconfirmed` are the
    numbers of the reads that were answered sooner than the faults let their server ask a majority.
    """

    format: int = 1
    names: tuple[str, ...]
    asked: dict[int, str]
    roles: tuple[RoleSpan, ...]
    logs: tuple[LogLine, ...]
    events: tuple[LogLine, ...] = ()
    excerpt: tuple[Entry, ...] = ()
    """The traffic around the violation, in a run of simulated servers."""
    unconfirmed: tuple[int, ...] = ()


def role_spans(reports: Iterable[tuple[int, str, str]], end: int) -> tuple[RoleSpan, ...]:
    """The spans of roles up to `end`, from reports (time, server, role) in order. The role "" gets no span."""
    spans: list[RoleSpan] = []
    current: dict[str, tuple[str, int]] = {}
    for time, server, role in reports:
        before, since = current.get(server, ("", 0))
        if role != before:
            spans.append(RoleSpan(server, before, since, time))
            current[server] = role, time
    spans += (RoleSpan(server, role, since, end) for server, (role, since) in current.items())
    return tuple(span for span in spans if span.role)
