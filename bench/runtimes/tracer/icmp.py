"""Builds the ICMP error for a datagram sent to a closed port (RFC 792)."""

import socket
import struct
from typing import Final

_PORT_UNREACHABLE: Final = bytes((3, 3))
_HEADER_BYTES: Final = 28
"""The size in bytes of the IP and UDP headers, which the error quotes."""


def port_unreachable(packet: bytes) -> bytes:
    """Return the error for `packet` as an IP packet. The kernel fills in the IP length and checksum."""
    sender, receiver = packet[12:16], packet[16:20]
    rest = bytes(4) + packet[:_HEADER_BYTES]
    checksum = -int.from_bytes(_PORT_UNREACHABLE + rest) % 0xFFFF  # a sum of words in ones' complement
    # 0x45 is IPv4 with a 20-byte header, and 64 is the TTL.
    header = struct.pack("!B7xBB2x4s4s", 0x45, 64, socket.IPPROTO_ICMP, receiver, sender)
    return header + _PORT_UNREACHABLE + checksum.to_bytes(2) + rest
