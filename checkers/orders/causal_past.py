"""Computes the causal order of reads and writes, and finds reads that return a causally overwritten value.

An operation follows the earlier ones of its process, and a read follows the write of its value. For example, P writes
x = 1, x = 2 and y = 3, and Q reads y = 3 and then x = 1. That last read `missed` the write of 2 in its causal past.

Each operation has a vector clock with an entry per *lane*. A lane is a process, except that an operation with an
unknown outcome gets its own lane if its process continues, because it may take effect late.

Clients that crash are replaced by new processes, so the number of lanes grows with the history. To stay small, the
clocks forget the operations that are older than every write with which a later read must be compared.
"""

from bisect import bisect_right
from collections.abc import Hashable, Iterator, Sequence
from itertools import accumulate

from splitbrain.histories.operation import Operation
from splitbrain.support.time_limit import count_steps, in_time

from ..models.values import canonical
from .graphs import topological_order
from .process_order import ProcessOrder


class CausalPast:
    """The causal order of `read`, `write` and `delete` operations, which are identified by their list positions.

    Each value must have exactly one write. `following` has each operation's direct successors: the next operation of
    its process, and the reads of its value. `unordered` has the operations on or after a cycle. If there are any, the
    clocks are incomplete. With `keeps_all`, the clocks forget nothing, so that `precedes` can compare any operations.
    """

    def __init__(self, operations: Sequence[Operation], *, keeps_all: bool = False) -> None:
        self._operations = operations
        process_order = ProcessOrder(operations)
        self._lane_of = process_order.lane_of
        # The positions of writes and deletes: by (key, value) in `_writers`, and by key and lane in `_changes`.
        self._writers: dict[Hashable, list[int]] = {}
        self._changes: dict[Hashable, dict[int, list[int]]] = {}
        for position, each in enumerate(in_time(operations)):
            if each.f != "read":
                self._writers.setdefault(_version(each), []).append(position)
                by_lane = self._changes.setdefault(canonical(each.key), {})
                by_lane.setdefault(self._lane_of[position], []).append(position)
        self.following: list[list[int]] = [[] for _ in operations]
        # The last position visited in each lane. A lane that forks from a process starts after the fork point.
        last_in_lane = {self._lane_of[after]: before for before, after in process_order.forks}
        for position, lane in enumerate(in_time(self._lane_of)):
            for before in (last_in_lane.get(lane), self.source(position)):
                if before is not None:
                    self.following[before].append(position)
            last_in_lane[lane] = position

        order = topological_order(self.following, range(len(operations)))
        self.unordered = {*range(len(operations))} - {*order}
        self._clocks: list[dict[int, int]] = [{}] * len(operations)
        """Per operation, the last causally preceding position in each other lane. Equal clocks may be shared."""
        self._rank = dict(zip(order, range(len(order)), strict=True))
        if self.unordered:
            return
        horizons = [0] * len(order) if keeps_all else self._horizons(order)
        for position in order:
            for after in self.following[position]:
                self._propagate_clock(position, after, horizons[self._rank[after]])

    def source(self, read: int) -> int | None:
        """Return the write that the operation read from, or None if it did not read a value."""
        each = self._operations[read]
        return self._writers[_version(each)][0] if each.f == "read" and each.output is not None else None

    def precedes(self, one: int, other: int) -> bool:
        """Whether one operation comes causally before another."""
        return one != other and one <= self._last_seen(other, self._lane_of[one])

    def missed(self) -> Iterator[tuple[int, int]]:
        """Yield (write or delete, read) where the read causally follows the former, but returns a value it replaced."""
        for read, each in enumerate(in_time(self._operations)):
            if each.f != "read":
                continue
            changes = self._changes.get(canonical(each.key), {})
            # `latest` has each lane's last update of the key in the read's causal past.
            lanes = changes.keys() & {self._lane_of[read], *self._clocks[read]}
            count_steps(len(lanes))
            known = (
                (changes[lane], bisect_right(changes[lane], self._last_seen(read, lane))) for lane in sorted(lanes)
            )
            latest = [updates[count - 1] for updates, count in known if count]
            sources = [
                position
                for position in in_time(self._writers.get(_version(each), ()))
                if not self.precedes(read, position)
            ]
            # A read of null can have several possible sources. It is a violation only if each has a newer update.
            overwrites = [
                next((position for position in latest if self.precedes(old, position)), None) for old in sources
            ]
            if each.output is None:  # Any update replaces the initial value.
                overwrites.append(max(latest, default=None))
            if None not in overwrites and overwrites[0] is not None:
                yield overwrites[0], read

    def _last_seen(self, position: int, lane: int) -> int:
        """Return the lane's last position in the operation's causal past, itself included, or -1."""
        return position if self._lane_of[position] == lane else self._clocks[position].get(lane, -1)

    def _horizons(self, order: Sequence[int]) -> list[int]:
        """Return for each rank in the order the lowest rank that `missed` looks up in its clock, or in a later one."""
        # `missed` compares a read only with its sources and the updates in between. For null, any update counts.
        first_update: dict[Hashable, int] = {}
        spans: dict[Hashable, tuple[int, int]] = {}  # The first and last rank of each value's reads and writes.
        for rank, position in enumerate(in_time(order)):
            operation = self._operations[position]
            version = key, _ = _version(operation)
            if operation.f != "read":
                first_update.setdefault(key, rank)
            first, _ = spans.get(version, (rank, rank))
            if operation.f == "read" and operation.output is None:
                first = min(first, first_update.get(key, rank))
            spans[version] = first, rank
        lowest = list(range(len(order)))
        for first, last in spans.values():
            lowest[last] = first
        return [*accumulate(reversed(lowest), min)][::-1]

    def _propagate_clock(self, position: int, successor: int, horizon: int) -> None:
        """Merge an operation and its clock into that of a direct successor. Omit entries ranked below `horizon`."""
        lane, clock = self._lane_of[position], self._clocks[successor]
        count_steps(1 + len(self._clocks[position]))
        if not clock and lane == self._lane_of[successor]:
            self._clocks[successor] = self._clocks[position]
            return
        seen = {**self._clocks[position], lane: position}
        merged = clock | {each: last for each, last in seen.items() if last > clock.get(each, -1)}
        self._clocks[successor] = {each: last for each, last in merged.items() if self._rank[last] >= horizon}


def _version(operation: Operation) -> tuple[Hashable, Hashable]:
    value = {"read": operation.output, "write": operation.input}.get(operation.f)
    return canonical(operation.key), canonical(value)
