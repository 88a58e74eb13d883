"""The causal order of reads and writes, as a vector clock for each operation."""

from bisect import bisect_right
from collections.abc import Hashable, Iterator, Sequence

from splitbrain.histories.operation import Operation

from ..models.values import canonical
from .graphs import topological_order
from .process_order import ProcessOrder


class CausalPast:
    """The causal order of `read`, `write` and `delete` operations, which are identified by their list positions.

    Each value must have exactly one write. `following` has each operation's direct successors: the next operation of
    its process, and the reads of its value. `unordered` has the operations on or after a cycle. If there are any, the
    clocks are incomplete. Each lane of the process order (process_order.py) counts as a process.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._operations = operations
        process_order = ProcessOrder(operations)
        self._lane_of = process_order.lane_of
        # The positions of writes and deletes: by (key, value) in `_writers`, and by key and lane in `_changes`.
        self._writers: dict[Hashable, list[int]] = {}
        self._changes: dict[Hashable, dict[int, list[int]]] = {}
        for position, each in enumerate(operations):
            if each.f != "read":
                self._writers.setdefault(_version(each), []).append(position)
                by_lane = self._changes.setdefault(canonical(each.key), {})
                by_lane.setdefault(self._lane_of[position], []).append(position)
        self.following: list[list[int]] = [[] for _ in operations]
        # An indeterminate operation precedes nothing in its process, so it may fork off into a lane of its own.
        last = {self._lane_of[after]: before for before, after in process_order.forks}
        for position, lane in enumerate(self._lane_of):
            for before in (last.get(lane), self.source(position)):
                if before is not None:
                    self.following[before].append(position)
            last[lane] = position
        order = topological_order(self.following, range(len(operations)))
        self.unordered = {*range(len(operations))} - {*order}
        self._clocks: list[dict[int, int]] = [{}] * len(operations)
        """Per operation, the last causally preceding operation of each other process. Equal clocks may be shared."""
        for position in order:
            for after in self.following[position]:
                self._propagate_clock(position, after)

    def source(self, read: int) -> int | None:
        """Return the write that the operation read from, or None if it did not read a value."""
        each = self._operations[read]
        return self._writers[_version(each)][0] if each.f == "read" and each.output is not None else None

    def precedes(self, one: int, other: int) -> bool:
        """Whether one operation comes causally before another."""
        return one != other and one <= self._last_seen(other, self._lane_of[one])

    def missed(self) -> Iterator[tuple[int, int]]:
        """Yield (write or delete, read) where the read causally follows the former, but returns a value it replaced."""
        for read, each in enumerate(self._operations):
            if each.f != "read":
                continue
            changes = self._changes.get(canonical(each.key), {})
            # `latest` has each lane's last update of the key in the read's causal past.
            known = ((own, bisect_right(own, self._last_seen(read, process))) for process, own in changes.items())
            latest = [own[count - 1] for own, count in known if count]
            sources = [
                position for position in self._writers.get(_version(each), ()) if not self.precedes(read, position)
            ]
            # A read of null can have several possible sources. It is a violation only if each has a newer update.
            newer = [next((position for position in latest if self.precedes(old, position)), None) for old in sources]
            if each.output is None:  # Any update replaces the initial value.
                newer.append(max(latest, default=None))
            if None not in newer and newer[0] is not None:
                yield newer[0], read

    def _last_seen(self, position: int, process: int) -> int:
        """Return the last position of lane `process` in the operation's causal past, itself included, or -1."""
        return position if self._lane_of[position] == process else self._clocks[position].get(process, -1)

    def _propagate_clock(self, position: int, after: int) -> None:
        process, clock = self._lane_of[position], self._clocks[after]
        if not clock and process == self._lane_of[after]:
            self._clocks[after] = self._clocks[position]
            return
        seen = {**self._clocks[position], process: position}
        self._clocks[after] = clock | {each: last for each, last in seen.items() if last > clock.get(each, -1)}


def _version(operation: Operation) -> Hashable:
    value = {"read": operation.output, "write": operation.input}.get(operation.f)
    return canonical(operation.key), canonical(value)
