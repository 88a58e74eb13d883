"""The TCP segments and UDP datagrams that simulated nodes exchange."""

from ..node import Message


class Segment(Message, frozen=True):
    """The base class of TCP segments. `connection` is an id that both ends share."""

    connection: str


class Syn(Segment, frozen=True):
    """A request to connect to a port."""

    port: int
    source: int
    """The source port."""


class SynAck(Segment, frozen=True):
    """The connection is established."""


class Data(Segment, frozen=True):
    """The bytes that a writer sent before it next yielded."""

    data: bytes


class WindowUpdate(Segment, frozen=True):
    """The receiver has read `size` bytes, so the sender may write that many more."""

    size: int


class Fin(Segment, frozen=True):
    """The sender has finished writing."""


class Rst(Segment, frozen=True):
    """The connection does not exist, or was reset."""


class Datagram(Message, frozen=True):
    """A UDP datagram. A network fault that would delay TCP data drops it."""

    port: int
    source: int
    data: bytes


class Unreachable(Datagram, frozen=True):
    """A datagram's destination port is closed. `port` is that datagram's source port."""


def after_loss(message: Message) -> Message:
    """Return the replacement for a message that was lost with its sender's machine: a TCP segment becomes a reset.

    A clean end of file would tell the peer that it has read everything.
    """
    return Rst(message.connection) if isinstance(message, Segment) else message


def refusal(message: Message) -> Message | None:
    """Return a host's response to a message for an unknown connection or a closed port, or None if it sends none."""
    if isinstance(message, Syn | SynAck | Data):
        return Rst(message.connection)
    if type(message) is Datagram:
        return Unreachable(message.source, message.port, b"")
    return None
