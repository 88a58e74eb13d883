"""The lost connections of a simulated server, which decide whether an error in its log is ignored."""

from enum import IntEnum


class ConnectionLoss(IntEnum):
    """An orderly close counts only briefly, because probes, clients and peers close connections all the time."""

    NONE = 0
    EARLIER = 1
    """A connection failed some time ago, for example because a peer had not started yet."""
    CURRENT = 2
    """One has just been closed or refused, or one has broken since the server started."""
