"""Observations of the servers in a run: which server handled each operation, their roles over time, and their logs."""

import re
from collections.abc import Iterable
from typing import Final

import msgspec

from ..events.schema import Node

MAX_EXCERPT_ENTRIES: Final = 700
"""The maximum number of entries in a traffic excerpt."""
_ADDRESS: Final = re.compile(r"(?<![\w.])(?P<host>\d{1,3}(\.\d{1,3}){3}|localhost)(:\d+)?\b")


class RoleSpan(msgspec.Struct, frozen=True, gc=False, omit_defaults=True):
    """A server reported `role` from `start` to `end`. Leaders and primaries have the role `leader`."""

    server: str
    role: str
    start: int
    end: int
    is_inferred: bool = False
    """Whether the server's responses showed the role instead."""


class LogLine(msgspec.Struct, frozen=True, gc=False):
    """A line of a server's log. `time` comes from its time stamp, so it is only as exact as the server's clock."""

    server: str
    time: int
    text: str


class Entry(msgspec.Struct, frozen=True, gc=False, omit_defaults=True):
    """A transfer from `sender` to `node`, or a file system call of `node`: the label of its row, and its `data`.

    `mark` is "value" if the data contains a followed value. Entries with a lower `rank` matter more. `omitted` counts
    the transfers and calls that are left out just before this one.

    A followed value is a value of the counterexample whose bytes were searched for in the traffic.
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
    """The content of `servers.json`. Times are nanoseconds on the history's clock.

    Attributes:
        groups: The replica group of each server. Releases up to 0.10 did not store it.
        addresses: The server at each address, such as `10.0.0.1`, or `127.0.0.1:7001` for a port at localhost.
        asked: The server to which each operation was sent, by operation index. If a client may try several servers,
            this is the one whose message completed the operation.
        roles: The reported roles. A server has no span while it is unresponsive.
        roles_are_polled: False if the servers announced each change, so that its time is exact.
        logs: The lines logged during the run, in time order.
        events: The events that servers reported through an assertion library, in time order.
        unconfirmed: The indices of reads that returned before the faults would have let their server reach a majority.
    """

    format: int = 1
    names: tuple[str, ...]
    groups: dict[str, str] = {}
    addresses: dict[str, str] = {}
    asked: dict[int, str]
    roles: tuple[RoleSpan, ...]
    roles_are_polled: bool = True
    logs: tuple[LogLine, ...]
    events: tuple[LogLine, ...] = ()
    excerpt: tuple[Entry, ...] = ()
    """The traffic around the violation, in a run of simulated servers."""
    unconfirmed: tuple[int, ...] = ()

    def with_names(self, text: str) -> str:
        """Add each server's name to its address, as in `MOVED 10.0.0.2:7000 (shard1)`."""

        def named(address: re.Match[str]) -> str:
            name = self.addresses.get(address[0]) or self.addresses.get(address["host"])
            return f"{address[0]} ({name})" if name else address[0]

        return _ADDRESS.sub(named, text)

    def nodes(self) -> list[Node]:
        """Return the servers as the lanes of a trace. They have groups only if there are several."""
        groups = self.groups if len(set(self.groups.values())) > 1 else {}
        names = dict.fromkeys((*self.names, *self.asked.values()))
        return [Node(name, "server", groups.get(name, "")) for name in names]


def role_spans(reports: Iterable[tuple[int, str, str]], end: int) -> tuple[RoleSpan, ...]:
    """Convert ordered `(time, server, role)` reports into spans up to `end`. The role "" gets no span."""
    spans: list[RoleSpan] = []
    current: dict[str, tuple[str, int]] = {}
    for time, server, role in reports:
        before, since = current.get(server, ("", 0))
        if role != before:
            spans.append(RoleSpan(server, before, since, time))
            current[server] = role, time
    spans += (RoleSpan(server, role, since, end) for server, (role, since) in current.items())
    return tuple(span for span in spans if span.role)
