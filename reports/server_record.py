"""The servers of a database during a run: the server of each operation, their roles over time, and their logs."""

import msgspec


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


class ServerRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The content of `servers.json`. Times are nanoseconds on the clock of the history.

    `asked` has the server to which each operation was sent, by the number of the operation. A server has no span in
    `roles` while it does not answer. `logs` has the lines written during the run, in the order of their times.
    """

    format: int = 1
    names: tuple[str, ...]
    asked: dict[int, str]
    roles: tuple[RoleSpan, ...]
    logs: tuple[LogLine, ...]
