"""A DNS server (RFC 1035) for containers, at Docker's resolver address. It resolves only the run's names."""

import socket
import struct
from collections.abc import Iterable
from random import Random
from typing import Final

DNS_ENDPOINT: Final = socket.inet_aton("127.0.0.11"), (53).to_bytes(2)
_HEADER_BYTES: Final = 28
"""The size in bytes of the IP and UDP headers."""
_NAME_OFFSET: Final = 12
"""The offset of the name in a query."""
_A_RECORD: Final = struct.pack("!HH", 1, 1)
"""Record type A, class IN."""
_FOUND, _NO_SUCH_NAME = 0x8180, 0x8183
_TTL_SECONDS: Final = 600


class NameServer:
    """Resolves `hosts`, which are (name, address) pairs. `random` shuffles the addresses of replicas."""

    def __init__(self, hosts: Iterable[tuple[str, str]], random: Random) -> None:
        self.unknown: dict[str, str] = {}
        """The last name that each node failed to resolve."""
        self._hosts = [(name.lower(), socket.inet_aton(address)) for name, address in dict.fromkeys(hosts)]
        self._random = random

    def respond(self, node: str, packet: bytes) -> bytes:
        """Return the response to a query as an IP packet. The kernel fills in its length and checksum."""
        reply = self._reply(node, packet[_HEADER_BYTES:])
        sender, receiver, own_port, port = struct.unpack_from("!4s4sHH", packet, 12)
        # IPv4 with a 20-byte header and TTL 64. The UDP header that follows has 8 bytes.
        header = struct.pack("!B7xBB2x4s4s", 0x45, 64, socket.IPPROTO_UDP, receiver, sender)
        return header + struct.pack("!HHH2x", port, own_port, 8 + len(reply)) + reply

    def _reply(self, node: str, query: bytes) -> bytes:
        name, end = _name_in(query)
        question = query[_NAME_OFFSET : end + len(_A_RECORD)]
        known = [address for host, address in self._hosts if host == name]
        addresses = self._random.sample(known, len(known)) if question.endswith(_A_RECORD) else []
        if not known and question.endswith(_A_RECORD):
            self.unknown[node] = name
        # The query's id, the flags, and the numbers of questions and answers.
        header = query[:2] + struct.pack("!HHH4x", _FOUND if known else _NO_SUCH_NAME, 1, len(addresses))
        # 0xC0 points to the name in the question.
        record = struct.pack("!BB4sIH", 0xC0, _NAME_OFFSET, _A_RECORD, _TTL_SECONDS, 4)
        return header + question + b"".join(record + address for address in addresses)


def _name_in(query: bytes) -> tuple[str, int]:
    """Return the queried name in lowercase, and the offset just past it."""
    labels = []
    offset = _NAME_OFFSET
    while offset < len(query) and (size := query[offset]):
        labels.append(query[offset + 1 : offset + 1 + size])
        offset += 1 + size
    return b".".join(labels).decode(errors="replace").lower(), offset + 1
