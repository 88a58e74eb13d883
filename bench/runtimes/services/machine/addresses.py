"""Names and addresses of the nodes of a simulated network."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from ipaddress import IPv4Address, ip_address
from typing import Final

ANY: Final = frozenset({"", "0.0.0.0", "::"})
"""What means all addresses of a machine to whoever listens there."""
OWN: Final = frozenset({"localhost", "127.0.0.1", "::1", *ANY})
"""What means the machine itself to whoever connects to it."""
SERVERS: Final = int(IPv4Address("10.0.0.1"))
CLIENTS: Final = int(IPv4Address("10.1.0.1"))

parsed: Final = cache(ip_address)


@dataclass(frozen=True)
class Addresses:
    """Where nodes are found: servers at 10.0.0.1, 10.0.0.2, … in their order, clients at 10.1.0.1, 10.1.0.2, …

    With `ports`, one for each server, the loopback address with such a port leads to its server from everywhere.
    """

    servers: Sequence[str]
    ports: Sequence[int] = ()

    def owner(self, port: int) -> str:
        """The server to which this port of the loopback address leads, "" if there is none."""
        return self.servers[self.ports.index(port)] if port in self.ports else ""

    def of(self, node: str) -> str:
        """The address of a node."""
        if node in self.servers:
            return _address(SERVERS, self.servers.index(node))
        return _address(CLIENTS, int(node[1:]))

    def find(self, host: str, me: str) -> str | None:
        """The node of that name or address, None if there is none. `me` is who asks."""
        if host in OWN or host == me:
            return me
        if host in self.servers:
            return host
        try:
            address = int(parsed(host))
        except ValueError:
            return None
        if 0 <= address - CLIENTS < 1 << 16:
            return f"c{address - CLIENTS}"
        place = address - SERVERS
        return self.servers[place] if 0 <= place < len(self.servers) else None


@cache
def _address(first: int, number: int) -> str:
    return str(IPv4Address(first + number))
