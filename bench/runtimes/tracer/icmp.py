"""The error that a machine sends back for a datagram that no socket wants (RFC 792)."""

import socket
import struct
from typing import Final

_PORT_UNREACHABLE: Final = bytes((3, 3))
_HEADERS: Final = 28
"""The bytes of the headers of IP and UDP, which the error quotes."""


def port_unreachable(packet: bytes) -> bytes:
    """The packet of IP that answers this one. The kernel fills in its size and its own checksum."""
    sender, receiver = packet[12:16], packet[16:20]
    rest = bytes(4) + packet[:_HEADERS]
    checksum = -int.from_bytes(_PORT_UNREACHABLE + rest) % 0xFFFF  # a sum of words in ones' complement
    header = struct.pack("!B7xBB2x4s4s", 0x45, 64, socket.IPPROTO_ICMP, receiver, sender)
    return header + _PORT_UNREACHABLE + checksum.to_bytes(2) + rest
