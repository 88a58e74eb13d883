"""Resolves host names in the simulated network."""

import socket
from socket import AF_INET6, AI_ADDRCONFIG, AI_NUMERICHOST, AI_PASSIVE, AI_V4MAPPED, getaddrinfo  # the real one
from typing import Any

from ..machine.addresses import parse_ip
from ..machine.machine import Machine, outside
from ..machine.unsupported import unsupported_error


def node_at(machine: Machine, host: Any) -> str:
    """Return the node with this name or address. An unknown host ends the run, unless it is under `.invalid`."""
    name = host.decode() if isinstance(host, bytes) else str(host or "")
    node = machine.addresses.find(name, machine.name)
    if name.endswith(".invalid"):  # such names exist nowhere (RFC 6761)
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
    if node is None:
        servers = ", ".join(machine.addresses.servers)
        raise unsupported_error(f"the host {name!r}", f"the simulated network has {servers} and no other hosts")
    return node


def look_up(
    machine: Machine, host: Any, port: Any, family: int = 0, type: int = 0, proto: int = 0, flags: int = 0
) -> list[tuple[Any, ...]]:
    """Replace `getaddrinfo`. Node names resolve to IPv4. The real function gets only numeric hosts, so uses no DNS."""
    name = host.decode() if isinstance(host, bytes) else host
    # Without a host, prefer IPv4. If the port is None too, the real function raises the error.
    if not name and family != AF_INET6 and (name is not None or port is not None):
        name = "0.0.0.0" if flags & AI_PASSIVE else "127.0.0.1"
    elif name and not flags & AI_NUMERICHOST:
        try:
            parse_ip(name)
        except ValueError:
            loopback = "::1" if family == AF_INET6 else "127.0.0.1"
            name = loopback if name == "localhost" else machine.addresses.of(node_at(machine, name))
            flags |= AI_V4MAPPED  # An IPv6 lookup then returns an address such as ::ffff:10.0.0.1.
    # `outside` selects the real function. AI_ADDRCONFIG would make its result depend on this machine's interfaces.
    with outside():
        return getaddrinfo(name or None, port, family, type, proto, flags & ~AI_ADDRCONFIG | AI_NUMERICHOST)
