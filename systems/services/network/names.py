"""Looks up the names of the simulated network for a node."""

import socket
from socket import AF_INET, AF_INET6, IPPROTO_TCP, IPPROTO_UDP, SOCK_DGRAM, SOCK_STREAM
from typing import Any, Final

from ..machine.addresses import ANY, OWN
from ..machine.machine import Machine
from ..machine.refusal import refuse

PROTOCOLS: Final[dict[int, int]] = {SOCK_STREAM: IPPROTO_TCP, SOCK_DGRAM: IPPROTO_UDP}


def node_at(machine: Machine, host: Any) -> str:
    """The node of that name or address. There are no others, and who asks for one is told so."""
    name = host.decode() if isinstance(host, bytes) else str(host or "")
    found = machine.addresses.find(name, machine.name)
    if name.endswith(".invalid"):  # such names exist nowhere (RFC 6761)
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
    if found is None:
        there = ", ".join(machine.addresses.servers)
        raise refuse(f"the host {name!r}", f"the simulated network has {there} and no other hosts")
    return found


def look_up(
    machine: Machine, host: Any, port: Any, family: int = 0, type: int = 0, proto: int = 0, flags: int = 0
) -> list[tuple[Any, ...]]:
    """What `getaddrinfo` gives for a host. Names have addresses of IPv4."""
    name = host.decode() if isinstance(host, bytes) else host
    if name is None or name in ANY:
        address = "0.0.0.0" if flags & socket.AI_PASSIVE or name else "127.0.0.1"
    elif name in OWN:
        address = "127.0.0.1"
    elif name.replace(".", "").isdigit():
        address = name
    elif flags & socket.AI_NUMERICHOST:
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
    else:
        address = machine.addresses.of(node_at(machine, name))
    number = socket.getservbyname(port) if isinstance(port, str) and not port.isdigit() else int(port or 0)
    where: tuple[Any, ...] = (address, number)
    if family == AF_INET6 or (name is not None and ":" in name):
        family, where = AF_INET6, (name if name and ":" in name else f"::ffff:{address}", number, 0, 0)
    kinds = [type] if type else [*PROTOCOLS]
    return [
        (socket.AddressFamily(family or AF_INET), socket.SocketKind(kind), proto or PROTOCOLS.get(kind, 0), "", where)
        for kind in kinds
    ]
