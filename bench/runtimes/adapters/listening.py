"""Reads from /proc where processes listen, to tell the user when a server is not at its expected endpoint."""

import os
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path
from typing import Final

TCP_LISTEN_STATE: Final = "0A"
"""The state of a listening socket in the kernel's tables."""
UNIX_LISTEN_FLAGS: Final = "00010000"
"""The flags of a listening socket in the Unix socket table."""
UDP_UNCONNECTED_STATE: Final = "07"
"""The state of a UDP socket that receives from any sender."""


def listening_endpoints(pids: Iterable[int]) -> list[str]:
    """Return the TCP endpoints, such as `127.0.0.1:7000`, and the Unix sockets on which these processes listen."""
    return sorted({address for pid in pids for address in _listening_sockets(pid)})


def udp_ports(pids: Iterable[int]) -> list[str]:
    """Where these processes receive datagrams, as in `0.0.0.0:7000`."""
    return sorted({address for pid in pids for address in _ip_sockets(pid, "udp", UDP_UNCONNECTED_STATE)})


def reaches(address: str, endpoint: str) -> bool:
    """Return whether the endpoint serves `address`: it is that address, a wildcard, or a Unix socket."""
    host = _IP_ENDPOINT.match(endpoint)
    if host is None:
        return True
    bound = ip_address(host[1])
    # Java binds IPv4-mapped IPv6 addresses.
    return bound.is_unspecified or ip_address(address) in (bound, getattr(bound, "ipv4_mapped", None))


def port_of(endpoint: str) -> int | None:
    """Return an endpoint's port, or None for a Unix socket."""
    return int(endpoint.rpartition(":")[2]) if _IP_ENDPOINT.match(endpoint) else None


def describe_wrong_endpoint(address: str, port: int, found: Iterable[str]) -> str:
    """Describe where a server listens instead of the expected endpoint, as in `9001, not at 8001`.

    Return "" if it listens on that endpoint, or on no TCP port. Addresses are included only if one is wrong.
    """
    endpoints = [endpoint for endpoint in found if port_of(endpoint) is not None]
    if not endpoints or any(port_of(endpoint) == port and reaches(address, endpoint) for endpoint in endpoints):
        return ""
    if all(reaches(address, endpoint) for endpoint in endpoints):
        return f"{' and '.join(dict.fromkeys(str(port_of(endpoint)) for endpoint in endpoints))}, not at {port}"
    return f"{' and '.join(endpoints)}, not at {address}:{port}"


_IP_ENDPOINT: Final = re.compile(r"\[?([\d.]+|[\da-f:.]+)\]?:\d+$")
_UNIX_ROW: Final = re.compile(r"^\w+: \w+ \w+ (\w+) \w+ \w+ +(\d+) ?(.*)", re.MULTILINE)
"""The flags, inode and name of a socket. Not every line is a row, because any process may put line breaks in a name."""


def _ip_sockets(pid: int, protocol: str, state: str) -> Iterator[str]:
    with suppress(OSError):  # it has ended, or is not ours
        own = set(_open_files(pid))  # The tables list the sockets of all processes in the network namespace.
        for table in (protocol, f"{protocol}6"):
            for line in Path(f"/proc/{pid}/net/{table}").read_text(encoding="ascii").splitlines()[1:]:
                fields = line.split()
                endpoint, socket_state, inode = fields[1], fields[3], fields[9]
                if socket_state == state and f"socket:[{inode}]" in own:
                    yield _decode_endpoint(endpoint)


def _listening_sockets(pid: int) -> Iterator[str]:
    yield from _ip_sockets(pid, "tcp", TCP_LISTEN_STATE)
    with suppress(OSError):
        own = set(_open_files(pid))
        table = Path(f"/proc/{pid}/net/unix").read_text(encoding="utf-8", errors="replace")
        for flags, inode, name in _UNIX_ROW.findall(table):
            if flags == UNIX_LISTEN_FLAGS and f"socket:[{inode}]" in own:
                path = name or "a local socket without a name"
                yield f"./{path}" if _IP_ENDPOINT.match(path) else path  # so that it is not mistaken for a TCP port


def _open_files(pid: int) -> Iterator[str]:
    """Yield the link targets of a process's file descriptors, such as `socket:[12345]`."""
    folder = Path(f"/proc/{pid}/fd")
    for name in os.listdir(folder):
        with suppress(FileNotFoundError):  # closed meanwhile
            yield os.readlink(folder / name)


def _decode_endpoint(local: str) -> str:
    """Convert an endpoint from the kernel's little-endian 32-bit words: `0100007F:1B58` becomes `127.0.0.1:7000`."""
    address, _, port = local.partition(":")
    words = (address[start : start + 8] for start in range(0, len(address), 8))
    ip = ip_address(b"".join(bytes.fromhex(word)[::-1] for word in words))
    return f"{ip}:{int(port, 16)}" if ip.version == 4 else f"[{ip}]:{int(port, 16)}"
