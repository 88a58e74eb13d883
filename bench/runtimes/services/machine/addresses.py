"""Names and addresses of the nodes of a simulated network."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from ipaddress import IPv4Address, ip_address
from typing import Final

WILDCARD_HOSTS: Final = frozenset({"", "0.0.0.0", "::"})
"""The wildcard addresses for `bind`."""
LOCAL_HOSTS: Final = frozenset({"localhost", "127.0.0.1", "::1", *WILDCARD_HOSTS})
"""The hosts that refer to the local machine in `connect`."""
FIRST_SERVER_ADDRESS: Final = int(IPv4Address("10.0.0.1"))
FIRST_CLIENT_ADDRESS: Final = int(IPv4Address("10.1.0.1"))

parse_ip: Final = cache(ip_address)


@dataclass(frozen=True)
class Addresses:
    """Assigns 10.0.0.1, 10.0.0.2, … to the servers in order, and 10.1.0.1, 10.1.0.2, … to the clients.

    If `ports` has a port for each server, any node reaches a server at the loopback address and that port.
    """

    servers: Sequence[str]
    ports: Sequence[int] = ()

    def owner(self, port: int) -> str:
        """Return the server that this loopback port leads to, or ""."""
        return self.servers[self.ports.index(port)] if port in self.ports else ""

    def of(self, node: str) -> str:
        """Return a node's IP address."""
        if node in self.servers:
            return _address(FIRST_SERVER_ADDRESS, self.servers.index(node))
        return _address(FIRST_CLIENT_ADDRESS, int(node[1:]))  # Clients are named c0, c1, …

    def find(self, host: str, me: str) -> str | None:
        """Resolve a host name or address to a node, as seen from the node `me`. Return None if there is none."""
        if host in LOCAL_HOSTS or host == me:
            return me
        if host in self.servers:
            return host
        try:
            address = int(parse_ip(host))
        except ValueError:
            return None
        if 0 <= address - FIRST_CLIENT_ADDRESS < 1 << 16:
            return f"c{address - FIRST_CLIENT_ADDRESS}"
        index = address - FIRST_SERVER_ADDRESS
        return self.servers[index] if 0 <= index < len(self.servers) else None


@cache
def _address(first: int, number: int) -> str:
    return str(IPv4Address(first + number))
