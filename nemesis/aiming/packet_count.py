"""Counts the packets between servers, so that a fault can begin in the middle of a protocol."""

from collections.abc import Collection, Mapping

from ..levers import Seen


class PacketCount:
    """The world sets `servers`, and calls `hear` for each packet between two of them. Times are nanoseconds."""

    def __init__(self) -> None:
        self.servers: Mapping[str, Seen] = {}
        self.packets: list[tuple[str, str]] = []
        """The sender and the receiver of each packet of the present count."""
        self._wanted = self._since = 0
        self._among: Collection[str] = ()

    @property
    def is_complete(self) -> bool:
        return len(self.packets) >= self._wanted

    @property
    def first_sender(self) -> str:
        return self.packets[0][0] if self.packets else ""

    def begin(self, wanted: int, among: Collection[str], now: int) -> None:
        """Count so many packets that these servers send to each other from now on.

        Older packets do not count: those that a cut has held back arrive all at once, and would complete any count.
        """
        self.packets, self._wanted, self._among, self._since = [], wanted, among, now

    def hear(self, src: str, dst: str, sent: int) -> bool:
        """A packet has arrived. Returns whether it completes the count."""
        if self.is_complete or sent < self._since or src not in self._among or dst not in self._among:
            return False
        self.packets.append((src, dst))
        return self.is_complete
