"""Applies faults to the packets that one node sends to another.

Random choices are seeded by the test's seed, the fault id and the direction, so the same packet sequence is treated the
same way.
"""

from collections.abc import Mapping, Sequence
from random import Random
from typing import Final

from splitbrain.nemesis.cluster.primitives import UnhandledFaultError
from splitbrain.nemesis.fault import Fault
from splitbrain.support.units import SECOND

MAX_QUEUE_DELAY_NS: Final = SECOND
"""The longest time that a packet may queue for bandwidth before it is dropped (nanoseconds)."""
IP_PAYLOAD_OFFSET: Final = 34
"""The offset of the IP payload in a frame. The headers before it must stay intact for the frame to be delivered."""

_TCP_FLAGS_OFFSET: Final = IP_PAYLOAD_OFFSET + 12
_TCP_CHECKSUM_OFFSET: Final = IP_PAYLOAD_OFFSET + 16
_RST_ACK: Final = 0x14

Parcel = tuple[int, bytes]
"""When a frame arrives (nanoseconds), and the frame."""


class Rule:
    """A fault in force on one direction. `count` is how many packets it has affected since that was last taken."""

    __slots__ = ("count", "fault", "free", "random")

    def __init__(self, fault: Fault, random: Random) -> None:
        self.fault = fault
        self.random = random
        self.free = 0
        """With a bandwidth limit, the time at which the queued packets will have passed."""
        self.count = 0

    def queue(self, size: int, now: int) -> int | None:
        """Queue a packet, and return when its last byte passes. Return None if it would wait too long."""
        starts_at = max(self.free, now)
        if starts_at - now > MAX_QUEUE_DELAY_NS:
            return None
        self.free = starts_at + size * SECOND // self.fault.bandwidth
        return self.free


class PacketLink:
    """One direction of a link. `cuts` maps the id of each active partition to its count of dropped packets.

    While `faulty` is false, packets may bypass `apply_faults`.
    """

    __slots__ = ("_latest", "_rules", "_unreported_counts", "cuts", "faulty", "rejecting")

    def __init__(self) -> None:
        self.cuts: dict[int, int] = {}
        self.rejecting: set[int] = set()
        """The cuts that also reset the connection of each dropped packet."""
        self.faulty = False
        self._rules: dict[int, Rule] = {}
        self._latest = 0  # The latest delivery time so far, which later frames must not precede.
        self._unreported_counts: dict[int, int] = {}  # The counts of faults that have ended.

    def cut(self, unit: int) -> None:
        """Start dropping all packets, including delayed ones."""
        self.cuts[unit] = 0
        self.faulty = True

    def disturb(self, fault: Fault, random: Random) -> None:
        """Start applying a fault. `random` must be used for this fault only."""
        if fault.reject:
            self.rejecting.add(fault.unit)
            self.cut(fault.unit)
        else:
            self._rules[fault.unit] = Rule(fault, random)
        self.faulty = True

    def restore(self, unit: int) -> None:
        """End a fault. Packets that are already delayed stay delayed."""
        self.rejecting.discard(unit)
        rule = self._rules.pop(unit, None)
        count = self.cuts.pop(unit, 0) + (rule.count if rule else 0)
        if count:
            self._unreported_counts[unit] = self._unreported_counts.get(unit, 0) + count

    def take_counts(self) -> Mapping[int, int]:
        """Return how many packets each fault has affected since the last call."""
        counts, self._unreported_counts = self._unreported_counts, {}
        for unit, rule in self._rules.items():
            counts[unit] = counts.get(unit, 0) + rule.count
            rule.count = 0
        for unit, count in self.cuts.items():
            counts[unit] = counts.get(unit, 0) + count
            self.cuts[unit] = 0
        return {unit: count for unit, count in counts.items() if count}

    def drops(self) -> bool:
        """Return whether a partition drops the current packet. If so, count the packet for the oldest partition."""
        for unit in self.cuts:
            self.cuts[unit] += 1
            return True
        return False

    def apply_faults(self, frame: bytes, now: int) -> Sequence[Parcel]:
        """The frames to deliver instead: none, the original, an altered one, or two, each with its time.

        No frame overtakes another, unless that one was kept by `packets.reorder`.
        """
        if self.drops():
            return ()
        due = now
        reorder_delay = 0
        copies = 1
        for rule in self._rules.values():
            fault, random = rule.fault, rule.random
            if fault.family == "packets.bandwidth":
                rule.count += 1
                passes = rule.queue(len(frame), due)
                if passes is None:
                    return ()
                due = passes
            elif fault.family == "packets.delay":
                rule.count += 1
                due += fault.delay + int(random.uniform(-1, 1) * fault.jitter)
            elif random.random() < fault.rate:
                rule.count += 1
                if fault.family == "packets.loss":
                    return ()
                if fault.family == "packets.corrupt":
                    frame = with_flipped_bit(frame, random)
                elif fault.family == "packets.reset":
                    frame = as_reset(frame)
                elif fault.family == "packets.duplicate":
                    copies += 1
                elif fault.family == "packets.reorder":
                    reorder_delay = max(reorder_delay, int(random.uniform(0.5, 1) * fault.delay))
                else:
                    raise UnhandledFaultError(fault.family)

        due = max(due, self._latest)
        if not reorder_delay:
            self._latest = due
        # This is cleared here and not in `restore`, so that new frames cannot overtake those that are still delayed.
        self.faulty = bool(self._rules or self.cuts or due > now)
        return ((due + reorder_delay, frame),) * copies


def as_reset(frame: bytes) -> bytes:
    """Turn a frame into one that ends its TCP connection (RST). The receiver obeys only if it expects this one next."""
    if len(frame) < IP_PAYLOAD_OFFSET + 20:  # Too short for a TCP header.
        return frame
    changed = bytearray(frame)
    before, checksum = (int.from_bytes(frame[at : at + 2], "big") for at in (_TCP_FLAGS_OFFSET, _TCP_CHECKSUM_OFFSET))
    after = (before & 0xF000) | _RST_ACK  # Keep the header length, and replace the flags.
    total = (checksum ^ 0xFFFF) + (before ^ 0xFFFF) + after  # RFC 1624
    while total > 0xFFFF:
        total = (total & 0xFFFF) + (total >> 16)
    changed[_TCP_FLAGS_OFFSET : _TCP_FLAGS_OFFSET + 2] = after.to_bytes(2, "big")
    changed[_TCP_CHECKSUM_OFFSET : _TCP_CHECKSUM_OFFSET + 2] = (total ^ 0xFFFF).to_bytes(2, "big")
    return bytes(changed)


def with_flipped_bit(frame: bytes, random: Random) -> bytes:
    """Flip one bit of the IP payload. The frame still arrives, but with a wrong checksum."""
    if len(frame) <= IP_PAYLOAD_OFFSET:
        return frame
    changed = bytearray(frame)
    changed[random.randrange(IP_PAYLOAD_OFFSET, len(frame))] ^= 1 << random.randrange(8)
    return bytes(changed)
