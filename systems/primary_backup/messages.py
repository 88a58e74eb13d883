"""The messages between clients, servers and the view service."""

from ..node import Message

VIEW_SERVICE = "vs"
"""The name of the one node that runs the view service."""

PING_INTERVAL = 25_000_000
"""How often a server pings the view service and resends unacknowledged messages (nanoseconds)."""

RETRY_INTERVAL = 100_000_000
"""How long a client waits for a response before it retries (nanoseconds)."""

type Scalar = bool | int | float | str | None


class Incarnation(Message):
    """A server name and its restart count. A restarted server has lost its state, so it counts as a new server."""

    node: str
    epoch: int


class View(Message):
    """An assignment of the primary and backup roles. Views are numbered from 1, and 0 means that none exists yet."""

    number: int
    primary: Incarnation | None
    backup: Incarnation | None


NO_VIEW = View(0, None, None)


# Servers, clients and the view service


class Ping(Message):
    """A server's heartbeat, with its view number and whether it is `synced` with the primary.

    `heard` echoes the latest timestamp received from the view service. It proves that the server was alive at that
    time, however long the ping was delayed.
    """

    server: Incarnation
    view: int
    synced: bool
    heard: int


class GetView(Message):
    """A client asks for the view."""


class ViewReply(Message):
    """The current view, and the time on the clock of the view service (nanoseconds)."""

    view: View
    time: int


# Clients and the primary


class Request(Message):
    """A request to execute `f` on `key` at most once. `operation` increases with each of a client's operations."""

    operation: int
    f: str
    key: Scalar
    value: Scalar = None
    expected: Scalar = None


class Reply(Message):
    """The result of an executed request."""

    operation: int
    output: Scalar


class NotPrimary(Message):
    """Rejects a request without executing it, because this server is not the primary."""

    operation: int


# The primary and its backup. All of them carry the number of the view in which they were sent.


class Transfer(Message):
    """The primary's complete state, sent to a new backup."""

    view: View
    data: tuple[tuple[Scalar, Scalar], ...]
    replies: tuple[tuple[str, Reply], ...]


class Transferred(Message):
    """Acknowledges a `Transfer`."""

    view: int


class Forward(Message):
    """A request that the primary has executed, for the backup to execute too. `sequence` starts at 1 in each view."""

    view: int
    sequence: int
    client: str
    request: Request


class Accept(Message):
    """Acknowledges that the backup has executed this view's requests up to `sequence`."""

    view: int
    sequence: int


class Refuse(Message):
    """Rejects a message from an older view, and tells its sender the newer view."""

    view: View
