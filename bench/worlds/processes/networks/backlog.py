"""Holds the TCP data of one direction in the switch, while the other direction goes on.

Acknowledgements pass, because they belong to the other direction. Held data is never acknowledged in the receiver's
name, so the sender keeps it and nothing can be lost. Frames that are not TCP pass.
"""

import struct
from collections.abc import Iterator
from random import Random
from typing import Final

from splitbrain.nemesis.fault import Fault

from .valve import Valve

_IP, _TCP = 14, 34
"""Where the headers begin in a frame."""
_FIN, _SYN, _RST, _ACK = 0x01, 0x02, 0x04, 0x10
_WRAP: Final = 1 << 32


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
        frame[_TCP + 13] = self.flags if start < stop == len(self.data) else _ACK
        struct.pack_into("!I", frame, _TCP + 4, (self.sequence + start) % _WRAP)
        struct.pack_into("!H", frame, _IP + 2, len(frame) - _IP)
        frame[_IP + 10 : _IP + 12] = frame[_TCP + 16 : _TCP + 18] = bytes(2)
        frame[_IP + 10 : _IP + 12] = _checksum(bytes(frame[_IP:_TCP]))
        frame[_TCP + 16 : _TCP + 18] = _checksum(struct.pack("!HH", 6, len(frame) - _TCP) + frame[_IP + 12 :])
        return Segment(bytes(frame))


class Backlog:
    """The segments that wait on one direction, in the order of their arrival."""

    def __init__(self) -> None:
        self.valve = Valve()
        self._waiting: list[Segment] = []
        self._ends: dict[bytes, int] = {}
        """For each connection with waiting data, the sequence number after that data."""

    def hold(self, fault: Fault, random: Random) -> None:
        """Begin a hold, which also applies to the segments that already wait."""
        self.valve.hold(fault, random)
        for segment in self._waiting:
            self.valve.count(segment.connection, fault.unit)

    def idle(self, now: int) -> bool:
        return not self._waiting and self.valve.idle(now)

    def take(self, frame: bytes) -> bytes | None:
        """Take a frame from the sender. Returns the frame that passes at once in its place, if any."""
        if len(frame) < _TCP + 20 or frame[_IP] != 0x45 or frame[_IP + 9] != 6:
            return frame
        segment = Segment(frame)
        size = len(segment.data)
        if segment.flags & _SYN or not (size or segment.flags & (_FIN | _RST)):
            return frame
        repeated = (self._ends.get(segment.connection, segment.sequence) - segment.sequence) % _WRAP
        if not size or repeated < size or repeated > _WRAP // 2:
            self._waiting.append(segment.part(repeated, size) if 0 < repeated < size else segment)
            self._ends[segment.connection] = (segment.sequence + size) % _WRAP
            self.valve.count(segment.connection)
        return segment.part(0, 0).frame if size else None

    def release(self, now: int) -> Iterator[bytes]:
        """The frames that pass now."""
        if self.due is None:
            return
        waiting, self._waiting = self._waiting, []
        for segment in waiting:
            size = len(segment.data)
            passing = 0 if self.valve.holds(segment.connection) else self.valve.admit(size or 1, now)
            if not passing:
                self._waiting.append(segment)
            elif passing < size:
                self._waiting.append(segment.part(passing, size))
                yield segment.part(0, passing).frame
            else:
                yield segment.frame
        self._ends = {segment.connection: self._ends[segment.connection] for segment in self._waiting}

    @property
    def due(self) -> int | None:
        """When to call `release` again; None if all that waits is held."""
        return None if all(map(self.valve.holds, self._ends)) else self.valve.free


def _checksum(data: bytes) -> bytes:
    """The Internet checksum (RFC 1071)."""
    return (-int.from_bytes(data + bytes(len(data) % 2)) % 0xFFFF).to_bytes(2)
