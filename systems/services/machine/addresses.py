"""Names and addresses of the nodes of a simulated network."""

from collections.abc import Sequence
from dataclasses import dataclass
from ipaddress import AddressValueError, IPv4Address
from typing import Final

ANY: Final = frozenset({"", "0.0.0.0", "::"})
"""What means all addresses of a machine to whoever listens there."""
OWN: Final = frozenset({"localhost", "127.0.0.1", "::1", *ANY})
"""What means the machine itself to whoever connects to it."""
SERVERS: Final = IPv4Address("10.0.0.1")
CLIENTS: Final = IPv4Address("10.1.0.1")


@dataclass(frozen=True)
class Addresses:
    """Where nodes are found: servers at 10.0.0.1, 10.0.0.2, … in their order, clients at 10.1.0.1, 10.1.0.2, …"""

    servers: Sequence[str]

    def of(self, node: str) -> str:
        """The address of a node."""
        if node in self.servers:
            return str(SERVERS + self.servers.index(node))
        return str(CLIENTS + int(node[1:]))

    def find(self, host: str, me: str) -> str | None:
        """The node of that name or address, None if there is none. `me` is who asks."""
        if host in OWN or host == me:
            return me
        if host in self.servers:
            return host
        try:
            address = int(IPv4Address(host))
        except AddressValueError:
            return None
        if 0 <= address - int(CLIENTS) < 1 << 16:
            return f"c{address - int(CLIENTS)}"
        place = address - int(SERVERS)
        return self.servers[place] if 0 <= place < len(self.servers) else None
