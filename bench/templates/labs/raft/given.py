"""The given messages and constants of this lab. Do not change this file."""

from splitbrain import Message

RETRY = 50_000_000
"""A good time for a client to wait for a reply, in nanoseconds."""
HEARTBEAT = 50_000_000
"""A good time between two heartbeats of a leader."""
ELECTION = (150_000_000, 300_000_000)
"""Good bounds for the random time after which a silent leader is replaced."""


class Request(Message):
    """An operation of a client. `number` is `op.operation`."""

    number: int
    f: str
    key: str
    value: str | None


class Reply(Message):
    """The output of the Request with the same `number`."""

    number: int
    output: str | None
