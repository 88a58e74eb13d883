"""The name server of containers, at the address of Docker's (RFC 1035). It knows only the names of the run."""

import socket
import struct
from collections.abc import Iterable
from random import Random
from typing import Final

PLACE: Final = socket.inet_aton("127.0.0.11"), (53).to_bytes(2)
_HEADERS: Final = 28
"""The bytes of the headers of IP and UDP."""
_NAME: Final = 12
"""The place of the name in a query."""
_ADDRESS: Final = struct.pack("!HH", 1, 1)
"""The type A, in the class IN."""
_FOUND, _NO_SUCH_NAME = 0x8180, 0x8183
_LIFE: Final = 600


class NameServer:
    """`hosts` are pairs of a name and an address. `random` orders the addresses of replicas."""

    def __init__(self, hosts: Iterable[tuple[str, str]], random: Random) -> None:
        self.unknown: dict[str, str] = {}
        """The last name that each node has asked for in vain."""
        self._hosts = [(name.lower(), socket.inet_aton(address)) for name, address in dict.fromkeys(hosts)]
        self._random = random

    def answer(self, node: str, packet: bytes) -> bytes:
        """The packet of IP that answers this one. The kernel fills in its size and its checksum."""
        reply = self._reply(node, packet[_HEADERS:])
        sender, receiver, own_port, port = struct.unpack_from("!4s4sHH", packet, 12)
        header = struct.pack("!B7xBB2x4s4s", 0x45, 64, socket.IPPROTO_UDP, receiver, sender)
        return header + struct.pack("!HHH2x", port, own_port, 8 + len(reply)) + reply

    def _reply(self, node: str, query: bytes) -> bytes:
        name, end = _name_in(query)
        question = query[_NAME : end + len(_ADDRESS)]
        known = [address for each, address in self._hosts if each == name]
        addresses = self._random.sample(known, len(known)) if question.endswith(_ADDRESS) else []
        if not known and question.endswith(_ADDRESS):
            self.unknown[node] = name
        header = query[:2] + struct.pack("!HHH4x", _FOUND if known else _NO_SUCH_NAME, 1, len(addresses))
        record = struct.pack("!BB4sIH", 0xC0, _NAME, _ADDRESS, _LIFE, 4)  # 0xC0 points to the name in the question
        return header + question + b"".join(record + address for address in addresses)


def _name_in(query: bytes) -> tuple[str, int]:
    """The name, and the place after it."""
    labels, place = [], _NAME
    while place < len(query) and (size := query[place]):
        labels.append(query[place + 1 : place + 1 + size])
        place += 1 + size
    return b".".join(labels).decode(errors="replace").lower(), place + 1
