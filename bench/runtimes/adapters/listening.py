"""Finds out at which addresses processes listen, to tell the user when a server is not where it should be."""

import os
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path
from typing import Final

LISTENS: Final = "0A"
"""The state of a listening socket in the kernel's tables."""
ACCEPTS: Final = "00010000"
"""The flag of one in the table of local sockets."""
UNCONNECTED: Final = "07"
"""The state of a UDP socket that receives from any sender."""


def listening(pids: Iterable[int]) -> list[str]:
    """Where these processes accept connections: addresses with ports, as in `127.0.0.1:7000`, and local sockets."""
    return sorted({address for pid in pids for address in _of(pid)})


def udp_ports(pids: Iterable[int]) -> list[str]:
    """Where these processes receive datagrams, as in `0.0.0.0:7000`."""
    return sorted({address for pid in pids for address in _in_tables(pid, "udp", UNCONNECTED)})


def reaches(address: str, found: str) -> bool:
    """Whether somebody who connects to the address gets to what listens at the place found: there, at all, or local."""
    host = _HOST.match(found)
    if host is None:
        return True
    at = ip_address(host[1])
    return at.is_unspecified or ip_address(address) in (at, getattr(at, "ipv4_mapped", None))  # as Java has them


def port_of(found: str) -> int | None:
    """The port of a place at which a process listens; None for a local socket."""
    return int(found.rpartition(":")[2]) if _HOST.match(found) else None


def instead_of(address: str, port: int, found: Iterable[str]) -> str:
    """Where a server listens that is not at this address and port: `9001, not at 8001`.

    "" if it is there, or has no port at all. Addresses are named only if they are wrong.
    """
    places = [each for each in found if port_of(each) is not None]
    if not places or any(port_of(each) == port and reaches(address, each) for each in places):
        return ""
    if all(reaches(address, each) for each in places):
        return f"{' and '.join(dict.fromkeys(str(port_of(each)) for each in places))}, not at {port}"
    return f"{' and '.join(places)}, not at {address}:{port}"


_HOST: Final = re.compile(r"\[?([\d.]+|[\da-f:.]+)\]?:\d+$")


def _in_tables(pid: int, protocol: str, state: str) -> Iterator[str]:
    with suppress(OSError):  # it has ended, or is not ours
        own = set(_files(pid))
        for table in (protocol, f"{protocol}6"):
            for line in Path(f"/proc/{pid}/net/{table}").read_text(encoding="ascii").splitlines()[1:]:
                fields = line.split()
                if fields[3] == state and f"socket:[{fields[9]}]" in own:
                    yield _readable(fields[1])


def _of(pid: int) -> Iterator[str]:
    yield from _in_tables(pid, "tcp", LISTENS)
    with suppress(OSError):
        own = set(_files(pid))
        for line in Path(f"/proc/{pid}/net/unix").read_text(encoding="utf-8", errors="replace").splitlines()[1:]:
            fields = line.split(maxsplit=7)
            if fields[3] == ACCEPTS and f"socket:[{fields[6]}]" in own:
                path = fields[7] if len(fields) > 7 else "a local socket without a name"
                yield f"./{path}" if _HOST.match(path) else path  # so that it is not mistaken for a TCP port


def _files(pid: int) -> Iterator[str]:
    """What the open files of a process are called, as in `socket:[12345]`."""
    folder = Path(f"/proc/{pid}/fd")
    for name in os.listdir(folder):
        with suppress(FileNotFoundError):  # closed meanwhile
            yield os.readlink(folder / name)


def _readable(local: str) -> str:
    """An address as the kernel writes it, in words of 32 bits in the machine's order: `0100007F:1B58`."""
    address, _, port = local.partition(":")
    words = (address[start : start + 8] for start in range(0, len(address), 8))
    found = ip_address(b"".join(bytes.fromhex(word)[::-1] for word in words))
    return f"{found}:{int(port, 16)}" if found.version == 4 else f"[{found}]:{int(port, 16)}"
