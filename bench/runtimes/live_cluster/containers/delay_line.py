"""Delays the IPv4 packets that a network namespace receives from some addresses, without needing netem.

    python delay_line.py NAME DELAY JITTER ADDRESS...    start in the background (times in seconds)
    python delay_line.py NAME                            flush the queued packets and stop

A packet socket captures each packet before an nftables rule drops it (rules.py). After the delay, the packet is resent
through the loopback interface. This file also runs in helper containers, so it must not import Splitbrain.
"""

import collections
import contextlib
import os
import random
import select
import socket
import struct
import sys
import time

ETH_P_IP = 0x0800
ETH_P_ALL = 0x0003
"""Only a socket for all protocols sees packets before the rules do."""
CHECKSUM_OFFSETS = {socket.IPPROTO_TCP: 16, socket.IPPROTO_UDP: 6}
RECEIVE_BUFFER_BYTES = 8 << 20
SO_RCVBUFFORCE = 33
SOURCE_ADDRESS = slice(12, 16)
DESTINATION_ADDRESS = slice(16, 20)


def begin(name: str, delay: float, jitter: float, sources: "set[bytes]") -> None:
    """Start capturing, fork the background process, and return. Delayed packets keep their order."""
    tap = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_ALL))
    with contextlib.suppress(OSError):
        tap.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, RECEIVE_BUFFER_BYTES)
    sender = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
    control = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    control.bind(f"\0{name}")  # An abstract socket, through which `end` stops the process.
    if os.fork():
        return

    for descriptor in range(3):  # Release the standard streams of the command that started this process.
        os.dup2(os.open(os.devnull, os.O_RDWR), descriptor)
    waiting: collections.deque[tuple[float, bytes]] = collections.deque()  # (due time, packet)
    while True:
        timeout = max(0, waiting[0][0] - time.monotonic()) if waiting else 1
        ready, _, _ = select.select([tap, control], [], [], timeout)
        is_stopping = control in ready
        if tap in ready:
            packet, (interface, protocol, *_) = tap.recvfrom(1 << 16)
            if protocol == ETH_P_IP and interface != "lo" and packet[SOURCE_ADDRESS] in sources:
                waiting.append((time.monotonic() + delay + random.uniform(-jitter, jitter), packet))
        while waiting and (is_stopping or waiting[0][0] <= time.monotonic()):
            packet = with_checksum(waiting.popleft()[1])
            with contextlib.suppress(OSError):
                sender.sendto(packet, (socket.inet_ntoa(packet[DESTINATION_ADDRESS]), 0))
        if is_stopping or (not ready and not _is_connected(sources)):
            os._exit(0)


def end(name: str) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as control, contextlib.suppress(ConnectionRefusedError):
        control.sendto(b".", f"\0{name}")


def with_checksum(packet: bytes) -> bytes:
    """Return the packet with its TCP or UDP checksum (RFC 1071), which virtual interfaces leave incomplete."""
    header_length = 4 * (packet[0] & 15)  # The low four bits count 32-bit words.
    total_length = int.from_bytes(packet[2:4], "big")
    is_fragment = int.from_bytes(packet[6:8], "big") & 0x3FFF  # The "more fragments" flag and the offset.
    protocol = packet[9]
    if protocol not in CHECKSUM_OFFSETS or is_fragment:
        return packet

    packet = packet[:total_length]
    offset = header_length + CHECKSUM_OFFSETS[protocol]
    before, after = packet[:offset], packet[offset + 2 :]
    addresses = packet[SOURCE_ADDRESS] + packet[DESTINATION_ADDRESS]
    pseudo_header = addresses + struct.pack("!HH", protocol, len(packet) - header_length)
    data = pseudo_header + before[header_length:] + after
    padding = bytes(len(data) % 2)
    word_sum = int.from_bytes(data + padding, "big") % 0xFFFF  # The ones' complement sum of the 16-bit words.
    return before + struct.pack("!H", 0xFFFF - word_sum) + after


def _is_connected(sources: "set[bytes]") -> bool:
    """Whether there is still a route to the sources. A container that has ended has none."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        # Connecting a UDP socket only looks up the route. Nothing is sent, so the port is arbitrary.
        return any(probe.connect_ex((socket.inet_ntoa(source), 9)) == 0 for source in sources)


if __name__ == "__main__":
    if sys.argv[2:]:
        begin(sys.argv[1], float(sys.argv[2]), float(sys.argv[3]), {*map(socket.inet_aton, sys.argv[4:])})
    else:
        end(sys.argv[1])
