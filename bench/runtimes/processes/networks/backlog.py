"""Implements the fault `links.hold` for raw frames: delays TCP data in one direction, while the other keeps flowing.

The network switch passes each frame of that direction to `take`, and later forwards the frames from `release`. Suppose
that a segment from A to B carries bytes 100-149, and also acknowledges data from B:

1. `take` queues it, and returns a copy without the data, so that B still gets its acknowledgement.
2. A gets no acknowledgement, so it sends bytes 100-179. The first 50 overlap the queue, and only 150-179 are added.
3. After the fault, `release` yields both segments.

The `Valve` decides which connections are held, counts the held segments for the report, and limits the release rate.
`segment.part(start, stop)` is a copy with a slice of the data. Times are nanoseconds.
"""

from collections.abc import Iterator
from random import Random

from splitbrain.nemesis.fault import Fault

from .segment import FIN, RST, SEQUENCE_MODULUS, SYN, Segment, is_tcp
from .valve import Valve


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
        """Queue a frame's data. Return the part to forward immediately, such as a bare acknowledgement, if any."""
        if not is_tcp(frame):
            return frame
        segment = Segment(frame)
        size = len(segment.data)
        # Handshakes and bare acknowledgements pass.
        if segment.flags & SYN or not (size or segment.flags & (FIN | RST)):
            return frame

        # The sender retransmits held data, so queue only the bytes that are not queued yet.
        queued_until = self._ends.get(segment.connection, segment.sequence)
        overlap = (queued_until - segment.sequence) % SEQUENCE_MODULUS
        follows_gap = overlap > SEQUENCE_MODULUS // 2  # Sequence numbers wrap, so this is a negative overlap.
        if not size or overlap < size or follows_gap:  # A bare FIN or RST, or new data.
            self._waiting.append(segment.part(overlap, size) if 0 < overlap < size else segment)
            self._ends[segment.connection] = (segment.sequence + size) % SEQUENCE_MODULUS
            self.valve.count(segment.connection)
        return segment.part(0, 0).frame if size else None

    def release(self, now: int) -> Iterator[bytes]:
        """The frames that pass now."""
        if self.due is None:
            return
        waiting, self._waiting = self._waiting, []
        for segment in waiting:
            size = len(segment.data)
            # The number of bytes that may pass. A bare FIN or RST counts as one.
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
        """When to call `release` again, or None if every queued segment is held."""
        return None if all(map(self.valve.holds, self._ends)) else self.valve.next_send_at
