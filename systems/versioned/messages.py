"""The messages between clients and the server."""

from ..node import Message
from ..replicated import Data, Scalar


class Writer(Message):
    """Which put wrote a version: the client, and the number of its request."""

    client: str
    number: int


class Get(Message):
    """Requests the value and version of `key`."""

    number: int
    key: Scalar


class Got(Message):
    """A key's value and version, which counts its successful puts. An unwritten key has version 0."""

    number: int
    value: Data
    version: int


class Put(Message):
    """Replace version `version` of `key`; nothing happens if that is not the current one."""

    number: int
    key: Scalar
    value: Data
    version: int


class Done(Message):
    """The put took effect."""

    number: int


class Mismatch(Message):
    """Rejects a put, and reports the current version and its writer.

    The client must determine whether an earlier copy of the put may have taken effect.
    """

    number: int
    version: int
    writer: Writer | None
