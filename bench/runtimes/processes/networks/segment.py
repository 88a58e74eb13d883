"""Reads and rewrites the TCP segments that pass the switch."""

import struct
from typing import Final

_IP, _TCP = 14, 34
"""Where the headers begin in a frame."""
FIN, SYN, RST, ACK = 0x01, 0x02, 0x04, 0x10
WRAP: Final = 1 << 32
_NO_OPTIONS: Final = 5 << 4
"""The data offset of a TCP header of five words."""


class Segment:
    """A TCP segment in an Ethernet frame."""

    def __init__(self, frame: bytes) -> None:
        self.frame = frame
        self.connection, self.sequence, offset, self.flags = struct.unpack_from("!4sI4xBB", frame, _TCP)
        self._begin = _TCP + (offset >> 4) * 4
        self.data = frame[self._begin : _IP + int.from_bytes(frame[_IP + 2 : _IP + 4])]

    def part(self, start: int, stop: int) -> "Segment":
        """The segment with a slice of its data. An empty slice is a bare acknowledgement."""
        frame = bytearray(self.frame[: self._begin] + self.data[start:stop])
        frame[_TCP + 13] = self.flags if start < stop == len(self.data) else ACK
        struct.pack_into("!I", frame, _TCP + 4, (self.sequence + start) % WRAP)
        return Segment(_sealed(frame))

    def reset_for_receiver(self) -> bytes:
        """The frame of a reset that takes this segment's place."""
        frame = bytearray(self.frame[: self._begin])
        frame[_TCP + 13] = RST | ACK
        return _sealed(frame)

    def reset_for_sender(self) -> bytes:
        """The frame of a reset that responds to this segment, as if its port were closed."""
        frame = bytearray(self.frame[: _TCP + 20])
        for start, size in ((0, 6), (_IP + 12, 4), (_TCP, 2)):  # Swap the MAC addresses, IP addresses and ports.
            middle, stop = start + size, start + 2 * size
            frame[start:stop] = frame[middle:stop] + frame[start:middle]
        expected = int.from_bytes(frame[_TCP + 8 : _TCP + 12]) if self.flags & ACK else 0
        end = self.sequence + len(self.data) + bool(self.flags & (SYN | FIN))
        struct.pack_into("!IIBB", frame, _TCP + 4, expected, end % WRAP, _NO_OPTIONS, RST | ACK)
        return _sealed(frame)


def is_tcp(frame: bytes) -> bool:
    return len(frame) >= _TCP + 20 and frame[_IP] == 0x45 and frame[_IP + 9] == 6


def _sealed(frame: bytearray) -> bytes:
    """The frame with its length and checksums filled in."""
    struct.pack_into("!H", frame, _IP + 2, len(frame) - _IP)
    frame[_IP + 10 : _IP + 12] = frame[_TCP + 16 : _TCP + 18] = bytes(2)
    frame[_IP + 10 : _IP + 12] = _checksum(bytes(frame[_IP:_TCP]))
    frame[_TCP + 16 : _TCP + 18] = _checksum(struct.pack("!HH", 6, len(frame) - _TCP) + frame[_IP + 12 :])
    return bytes(frame)


def _checksum(data: bytes) -> bytes:
    """The Internet checksum (RFC 1071)."""
    return (-int.from_bytes(data + bytes(len(data) % 2)) % 0xFFFF).to_bytes(2)
