"""The messages between clients and the guarded resource. Locks are taken and given back by puts (systems/versioned)."""

from ..node import Message


class Read(Message):
    """Reads the count, and fences off all lower tokens."""

    number: int
    token: int


class Count(Message):
    """The response to a `Read`."""

    number: int
    count: int


class Write(Message):
    """Sets the count."""

    number: int
    token: int
    count: int


class Written(Message):
    """The count was written."""

    number: int


class Stale(Message):
    """Rejects a request, because the resource has seen a higher token."""

    number: int
