"""The TCP segments and UDP datagrams that simulated nodes exchange."""

from ..node import Message


class Segment(Message, frozen=True):
    """Base of all that belongs to a connection. `connection` is what both of its ends call it."""

    connection: str


class Syn(Segment, frozen=True):
    """Somebody wants to be connected to a port."""

    port: int
    source: int
    """The port that it comes from."""


class SynAck(Segment, frozen=True):
    """Somebody listens there: the connection stands."""


class Data(Segment, frozen=True):
    """All that was written until the writer waited."""

    data: bytes


class WindowUpdate(Segment, frozen=True):
    """So many bytes were read: as many more may be written."""

    size: int


class Fin(Segment, frozen=True):
    """Nothing more will be written."""


class Rst(Segment, frozen=True):
    """There is no such connection, or no longer."""


class Datagram(Message, frozen=True):
    """What UDP sends: it is lost where a connection would wait."""

    port: int
    source: int
    data: bytes


class Unreachable(Datagram, frozen=True):
    """Nobody has the port to which a datagram was sent. `port` is the one that it came from."""


def after_loss(message: Message) -> Message:
    """What arrives in place of a message that was lost with its sender's machine: the end of its connection.

    A clean end of file would tell the peer that it has read everything.
    """
    return Rst(message.connection) if isinstance(message, Segment) else message


def refusal(message: Message) -> Message | None:
    """What a machine answers to a message for a connection, or a port, that nobody has there."""
    if isinstance(message, Syn | SynAck | Data):
        return Rst(message.connection)
    if type(message) is Datagram:
        return Unreachable(message.source, message.port, b"")
    return None
