"""The units of network traffic that the simulator records for external programs."""

from typing import Final, Literal

from msgspec import Struct

from splitbrain.support.units import MILLISECOND

LATE_NS: Final = 50 * MILLISECOND  # Independent of `Transfer.is_late`, which records that a fault delayed it.
"""A transfer that takes longer than this counts as late."""


class Transfer(Struct, frozen=True, gc=False):
    """A chunk of a TCP stream, or a datagram, from `src` to `dst`. Times are nanoseconds.

    Attributes:
        connection: The connection's number, in the order of opening, or 0 for a datagram.
        dialler: The node that opened the connection, to `port` on the other node.
        is_late: Whether a fault held or delayed the bytes.
        data: The bytes, or only a prefix of them.
    """

    connection: int
    dialler: str
    port: int
    src: str
    dst: str
    size: int
    sent: int
    arrived: int
    is_late: bool
    data: bytes = b""


Ending = Literal["refused", "abandoned while connecting", "reset", "closed locally", "closed by the peer"]


class Disconnect(Struct, frozen=True, gc=False):
    """The end of a TCP connection, at the time when the node that opened it closed it or was notified."""

    connection: int
    dialler: str
    listener: str
    time: int
    how: Ending

    @property
    def never_connected(self) -> bool:
        return self.how in ("refused", "abandoned while connecting")
