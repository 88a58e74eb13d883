"""The messages that clients and servers send, in all of these systems."""

from ..node import Message
from ..replicated import Data, Scalar


class Stamp(Message):
    """A Lamport timestamp, with the writing server's name to break ties."""

    count: int
    node: str


NEVER = Stamp(0, "")


class Seen(Message):
    """A key and the timestamp of its newest known value."""

    key: Scalar
    stamp: Stamp


class Ask(Message):
    """A client request. `number` increases with each operation, and `context` lists the client's dependencies."""

    number: int
    f: str
    key: Scalar
    value: Data
    context: tuple[Seen, ...] = ()


class Answer(Message):
    """The result of a request. `seen` lists the versions that the client now depends on."""

    number: int
    output: Data
    seen: tuple[Seen, ...] = ()


class Commit(Message):
    """A transaction's writes, to be applied atomically."""

    number: int
    writes: tuple[tuple[Scalar, Data], ...]


class Entry(Message):
    """A version of a key, with its dependencies. The value None is a tombstone."""

    key: Scalar
    value: Data
    stamp: Stamp
    depends: tuple[Seen, ...] = ()


class Replicate(Message):
    """Sends a write to a peer."""

    entry: Entry


class Replicated(Message):
    """Acknowledges a `Replicate`."""

    key: Scalar
    stamp: Stamp


class Digest(Message):
    """An anti-entropy request with the sender's timestamp for each key."""

    seen: tuple[Seen, ...]


class Newer(Message):
    """The entries that are newer than a `Digest`."""

    entries: tuple[Entry, ...]
