"""The links between all nodes, clients and services, which delay messages and on which faults act."""

from collections.abc import Callable, Collection

from splitbrain.nemesis.fault import Effect, Fault

from ..nodes.links import Link, Parcel


class Links:
    """Implements the `Links` fault primitive for all pairs of names. `release` receives messages that a fault held.

    As in Maelstrom, a message's source and destination fields select its link, so a node may forward a request under
    the client's name.
    """

    def __init__(
        self, clients: Collection[str], others: Collection[str], release: Callable[[Link, Parcel], None]
    ) -> None:
        self._release = release
        self._clients = frozenset(clients)
        self._names = self._clients | frozenset(others)
        self._links: dict[tuple[str, str], Link] = {}

    def __contains__(self, name: str) -> bool:
        return name in self._names

    def link(self, src: str, dst: str) -> Link:
        """Return the directed link from `src` to `dst`, creating it on first use."""
        if (src, dst) not in self._links:
            self._links[src, dst] = Link(src, dst)
        return self._links[src, dst]

    def cut(self, src: str, dst: str, effect: Effect) -> None:
        self.link(src, dst).cut(effect)

    def disturb(self, src: str, dst: str, fault: Fault, effect: Effect) -> None:
        """Apply a message fault. Client messages are never duplicated, because nodes cannot deduplicate requests."""
        if fault.family != "messages.duplicate" or not self.involve_client(src, dst):
            self.link(src, dst).disturb(fault, effect)

    def restore(self, src: str, dst: str, unit: int) -> None:
        """End the fault with the ID `unit` on this link, and release the messages (parcels) that it held."""
        link = self.link(src, dst)
        for parcel in link.restore(unit):
            self._release(link, parcel)

    def involve_client(self, src: str, dst: str) -> bool:
        return src in self._clients or dst in self._clients
