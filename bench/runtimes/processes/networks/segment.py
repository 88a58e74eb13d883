"""Reads and rewrites the TCP segments that pass the switch."""

import struct
from typing import Final

_IP, _TCP = 14, 34
"""Where the headers begin in a frame."""
_IP_LENGTH, _IP_PROTOCOL, _IP_CHECKSUM, _IP_ADDRESSES = (_IP + offset for offset in (2, 9, 10, 12))
_TCP_SEQUENCE, _TCP_ACK_NUMBER, _TCP_FLAGS, _TCP_CHECKSUM, _TCP_END = (_TCP + offset for offset in (4, 8, 13, 16, 20))
"""The offsets of header fields in a frame. `_TCP_END` is the end of a header without options."""
_IPV4_WITHOUT_OPTIONS: Final = 0x45
_IPPROTO_TCP: Final = 6
FIN, SYN, RST, ACK = 0x01, 0x02, 0x04, 0x10
SEQUENCE_MODULUS: Final = 1 << 32
_NO_OPTIONS: Final = 5 << 4
"""The data offset of a TCP header of five words."""


class Segment:
    """A TCP segment in an Ethernet frame. `connection` holds the bytes of its two ports."""

    def __init__(self, frame: bytes) -> None:
        self.frame = frame
        self.connection, self.sequence, offset, self.flags = struct.unpack_from("!4sI4xBB", frame, _TCP)
        self._data_offset = _TCP + (offset >> 4) * 4
        self.data = frame[self._data_offset : _IP + int.from_bytes(frame[_IP_LENGTH : _IP_LENGTH + 2])]

    def part(self, start: int, stop: int) -> Segment:
        """The segment with a slice of its data. An empty slice is a bare acknowledgement."""
        frame = bytearray(self.frame[: self._data_offset] + self.data[start:stop])
        frame[_TCP_FLAGS] = self.flags if start < stop == len(self.data) else ACK  # Only the last part keeps a FIN.
        struct.pack_into("!I", frame, _TCP_SEQUENCE, (self.sequence + start) % SEQUENCE_MODULUS)
        return Segment(_with_checksums(frame))

    def reset_for_receiver(self) -> bytes:
        """The frame of a reset that takes this segment's place."""
        frame = bytearray(self.frame[: self._data_offset])
        frame[_TCP_FLAGS] = RST | ACK
        return _with_checksums(frame)

    def reset_for_sender(self) -> bytes:
        """The frame of a reset that responds to this segment, as if its port were closed."""
        frame = bytearray(self.frame[:_TCP_END])
        for start, size in ((0, 6), (_IP_ADDRESSES, 4), (_TCP, 2)):  # Swap the MAC addresses, IP addresses and ports.
            middle = start + size
            stop = start + 2 * size
            frame[start:stop] = frame[middle:stop] + frame[start:middle]
        expected = int.from_bytes(frame[_TCP_ACK_NUMBER : _TCP_ACK_NUMBER + 4]) if self.flags & ACK else 0
        end = self.sequence + len(self.data) + bool(self.flags & (SYN | FIN))  # SYN and FIN take a sequence number.
        struct.pack_into("!IIBB", frame, _TCP_SEQUENCE, expected, end % SEQUENCE_MODULUS, _NO_OPTIONS, RST | ACK)
        return _with_checksums(frame)


def is_tcp(frame: bytes) -> bool:
    return len(frame) >= _TCP_END and frame[_IP] == _IPV4_WITHOUT_OPTIONS and frame[_IP_PROTOCOL] == _IPPROTO_TCP


def _with_checksums(frame: bytearray) -> bytes:
    """The frame with its length and checksums filled in."""
    struct.pack_into("!H", frame, _IP_LENGTH, len(frame) - _IP)
    frame[_IP_CHECKSUM : _IP_CHECKSUM + 2] = frame[_TCP_CHECKSUM : _TCP_CHECKSUM + 2] = bytes(2)
    frame[_IP_CHECKSUM : _IP_CHECKSUM + 2] = _checksum(bytes(frame[_IP:_TCP]))
    # With the IP addresses, which directly precede the TCP header, this forms TCP's pseudo-header.
    protocol_and_length = struct.pack("!HH", _IPPROTO_TCP, len(frame) - _TCP)
    frame[_TCP_CHECKSUM : _TCP_CHECKSUM + 2] = _checksum(protocol_and_length + frame[_IP_ADDRESSES:])
    return bytes(frame)


def _checksum(data: bytes) -> bytes:
    """The Internet checksum (RFC 1071)."""
    # 2**16 is 1 modulo 0xFFFF, so the remainder is the ones' complement sum of the 16-bit words.
    return (-int.from_bytes(data + bytes(len(data) % 2)) % 0xFFFF).to_bytes(2)
