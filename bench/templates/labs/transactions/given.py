"""The given messages and constants of this lab. Do not change this file."""

from zlib import crc32

from splitbrain import Message

RETRY = 50_000_000
"""The suggested client retry timeout, in nanoseconds."""
HEARTBEAT = 50_000_000
"""The suggested heartbeat interval."""
ELECTION = (150_000_000, 300_000_000)
"""The suggested bounds of the randomized election timeout."""
SHARDS = 6


def shard_of(key: str) -> int:
    """The shard of a key, from 0 to SHARDS - 1."""
    return crc32(key.encode()) % SHARDS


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
