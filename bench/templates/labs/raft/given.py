"""The given messages and constants of this lab. Do not change this file."""

from splitbrain import Message

RETRY = 50_000_000
"""The suggested client retry timeout, in nanoseconds."""
HEARTBEAT = 50_000_000
"""The suggested heartbeat interval."""
ELECTION = (150_000_000, 300_000_000)
"""The suggested bounds of the randomized election timeout."""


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
