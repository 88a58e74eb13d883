"""Writes a traced run's packets to a pcap file, synthesizing the headers that simulated connections lack."""

import socket
import struct
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from splitbrain.nemesis.cluster.primitives import Time
from splitbrain.support.units import SECOND

from ..processes.networks.pcap import Capture
from .wire import Flag, Packet

CAPTURE_EPOCH_NS: Final = 1_893_456_000 * SECOND
"""The history begins at 2030-01-01 00:00 UTC in the file, so that a packet's time of day is its time in the report."""

_FIN, _SYN, _RST, _PUSH, _ACK = 1, 2, 4, 8, 16
_TCP_FLAGS: Final[dict[int, int]] = {
    Flag.SYN: _SYN,
    Flag.SYN_ACK: _SYN | _ACK,
    Flag.DATA: _PUSH | _ACK,
    Flag.FIN: _FIN | _ACK,
    Flag.RST: _RST | _ACK,
    Flag.ACK: _ACK,
    Flag.PROBE: _ACK,
}
_IP_HEADER: Final = struct.Struct("!BxH4xBBH4s4s")
_TCP_HEADER: Final = struct.Struct("!HHIIBBH")
_MAX_PAYLOAD_BYTES: Final = 0xFFFF - 40
"""The maximum payload of an IP packet in bytes, after the IP and TCP headers."""
_SEQUENCE_MODULUS: Final = 1 << 32


@dataclass
class _Side:
    """One end of a connection. `next` is the sequence number of its next byte."""

    address: bytes
    port: int
    next: int


class PacketCapture:
    """Records packets as they arrive. A write error does not stop the run, and is described in `problem`."""

    def __init__(self, path: Path, timers: Time) -> None:
        self.problem = ""
        self._path = path
        self._timers = timers
        self._file: Capture | None = None
        self._origin: int | None = None
        self._early: list[tuple[bytes, int]] = []
        """The frames captured before the history began, with their times."""
        self._sides: dict[int, tuple[_Side, _Side]] = {}
        """The (sender, receiver) pair for each receiving end's number."""

    def begin(self) -> None:
        """Mark the start of the history, and write the frames buffered so far."""
        self._origin = self._timers.now
        for frame, time in self._early:
            self._write(frame, time - self._origin)
        self._early.clear()

    def connect(self, dialler: tuple[int, bytes, int], listener: tuple[int, bytes, int]) -> None:
        """Register a new connection. Each end is a (number, packed address, port) tuple."""
        # Wireshark uses initial sequence numbers to distinguish connections that reuse a port.
        first = len(self._sides) * 0x9E3779B1 % _SEQUENCE_MODULUS  # The factor spreads them over the range.
        near, far = _Side(*dialler[1:], first), _Side(*listener[1:], first)
        self._sides |= {dialler[0]: (far, near), listener[0]: (near, far)}

    def segment(self, packet: Packet) -> None:
        sender, receiver = self._sides[packet.receiver]
        for start in range(0, len(packet.data) or 1, _MAX_PAYLOAD_BYTES):  # A packet without data is one segment.
            self._segment(sender, receiver, packet.flag, packet.data[start : start + _MAX_PAYLOAD_BYTES])
        if packet.flag == Flag.SYN_ACK:  # The simulator's handshake has only two packets.
            self._segment(receiver, sender, Flag.ACK, b"")

    def datagram(self, packet: bytes) -> None:
        """Record an IP packet. Its length and checksum fields may be unset."""
        *_, protocol, _, source, target = _IP_HEADER.unpack_from(packet)
        self._add_frame(source, target, protocol, packet[_IP_HEADER.size :])

    def close(self) -> None:
        if self._origin is None:
            self.begin()
        if self._file is not None:
            with suppress(OSError):
                self._file.close()

    def _segment(self, sender: _Side, receiver: _Side, flag: int, data: bytes) -> None:
        bits = _TCP_FLAGS[flag]
        # A keepalive probe repeats the last sequence number.
        number = (sender.next - (flag == Flag.PROBE)) % _SEQUENCE_MODULUS
        acknowledged = receiver.next % _SEQUENCE_MODULUS if bits & _ACK else 0
        # The header has five 32-bit words, and advertises the largest window.
        head = _TCP_HEADER.pack(sender.port, receiver.port, number, acknowledged, 5 << 4, bits, 0xFFFF)
        pseudo_header = struct.pack("!4s4sHH", sender.address, receiver.address, socket.IPPROTO_TCP, 20 + len(data))
        checksum = _checksum(pseudo_header + head + data)
        sender.next += len(data) + bool(bits & (_SYN | _FIN))  # SYN and FIN each take a sequence number.
        self._add_frame(
            sender.address, receiver.address, socket.IPPROTO_TCP, head + struct.pack("!H2x", checksum) + data
        )

    def _add_frame(self, source: bytes, target: bytes, protocol: int, payload: bytes) -> None:
        """Wrap the payload in IPv4 and Ethernet headers. A MAC address is 02:00 followed by the IP address."""
        fields = (0x45, _IP_HEADER.size + len(payload), 64, protocol)  # version and header size, length, TTL, protocol
        header = _IP_HEADER.pack(*fields, _checksum(_IP_HEADER.pack(*fields, 0, source, target)), source, target)
        frame = b"\x02\x00%b\x02\x00%b\x08\x00%b%b" % (target, source, header, payload)
        if self._origin is None:
            self._early.append((frame, self._timers.now))
        else:
            self._write(frame, self._timers.now - self._origin)

    def _write(self, frame: bytes, time: int) -> None:
        try:
            if not self.problem:
                self._file = self._file or Capture(self._path)
                self._file.write(frame, CAPTURE_EPOCH_NS + time)
        except OSError as error:
            self.problem = f"{self._path.name} is incomplete, because it could not be written: {error.strerror}"


def _checksum(data: bytes) -> int:
    """Return the Internet checksum (RFC 1071)."""
    # 2**16 is 1 modulo 0xFFFF, so the remainder of the whole number equals that of the sum of its 16-bit words.
    return -int.from_bytes(data + bytes(len(data) % 2)) % 0xFFFF
