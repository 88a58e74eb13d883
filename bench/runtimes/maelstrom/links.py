"""The links between all nodes, clients and services, which delay messages and on which faults act."""

from collections.abc import Callable, Collection

from splitbrain.nemesis.fault import Effect, Fault

from ..nodes.links import Link, Parcel


class Links:
    """The link from each name to each other, and the lever `Links`. `release` gets messages that a fault has kept back.

    What is sent goes by the names that it bears, as in Maelstrom: a node may pass a client's request on as if it came
    from the client.
    """

    def __init__(
        self, clients: Collection[str], others: Collection[str], release: Callable[[Link, Parcel], None]
    ) -> None:
        self._release = release
        self._clients = frozenset(clients)
        self._names = self._clients | frozenset(others)
        self._links: dict[tuple[str, str], Link] = {}

    def __contains__(self, name: str) -> bool:
        """Whether somebody is called so."""
        return name in self._names

    def link(self, src: str, dst: str) -> Link:
        """The way from one to the other."""
        if (src, dst) not in self._links:
            self._links[src, dst] = Link(src, dst)
        return self._links[src, dst]

    def cut(self, src: str, dst: str, effect: Effect) -> None:
        self.link(src, dst).cut(effect)

    def disturb(self, src: str, dst: str, fault: Fault, effect: Effect) -> None:
        """Messages of clients are never duplicated: a request has no mark by which a node could know its duplicate."""
        if fault.family != "messages.duplicate" or not self.involve_client(src, dst):
            self.link(src, dst).disturb(fault, effect)

    def mend(self, src: str, dst: str, unit: int) -> None:
        link = self.link(src, dst)
        for parcel in link.mend(unit):
            self._release(link, parcel)

    def involve_client(self, src: str, dst: str) -> bool:
        """Whether one of the two is a client."""
        return src in self._clients or dst in self._clients
