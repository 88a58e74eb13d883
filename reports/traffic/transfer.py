"""What the simulator sees of the traffic between real servers."""

from typing import Final

from msgspec import Struct

from splitbrain.support.units import MILLISECOND

LATE: Final = 50 * MILLISECOND
"""A transfer that takes longer than this counts as late."""


class Transfer(Struct, frozen=True, gc=False):
    """Bytes of a TCP connection or of a datagram, from `src` to `dst`. Times are nanoseconds.

    Connections are numbered in the order in which a node, the `dialler`, has called a `port` of the other one.
    A datagram has the connection 0. `is_late` says that a fault has held or delayed the bytes. `data` may have only
    the first of them.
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
