"""The causal order of reads and writes, as a vector clock for each operation."""

from bisect import bisect_right
from collections.abc import Hashable, Iterator, Sequence

from splitbrain.histories.operation import Operation

from ..models.values import canonical
from .graphs import topological_order


class CausalPast:
    """Operations are `read`, `write` and `delete`, and are named by their places. Each value has exactly one write.

    `following` has for each operation the next one of its process, and the reads of its value. `unordered` are the
    operations on or after a cycle; if there are any, nothing else is known.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._operations = operations
        self._writers: dict[Hashable, list[int]] = {}
        self._changes: dict[Hashable, dict[int, list[int]]] = {}
        for place, each in enumerate(operations):
            if each.f != "read":
                self._writers.setdefault(_version(each), []).append(place)
                self._changes.setdefault(canonical(each.key), {}).setdefault(each.process, []).append(place)
        self.following: list[list[int]] = [[] for _ in operations]
        last: dict[int, int] = {}
        for place, each in enumerate(operations):
            for before in (last.get(each.process), self.source(place)):
                if before is not None:
                    self.following[before].append(place)
            last[each.process] = place
        order = topological_order(self.following, range(len(operations)))
        self.unordered = {*range(len(operations))} - {*order}
        self._clocks: list[dict[int, int]] = [{}] * len(operations)
        """For each other process, its last operation that comes causally before this one. Equal clocks are shared."""
        for place in order:
            for after in self.following[place]:
                self._pass_on(place, after)

    def source(self, read: int) -> int | None:
        """The write whose value the operation read; None if it read no value."""
        each = self._operations[read]
        return self._writers[_version(each)][0] if each.f == "read" and each.output is not None else None

    def precedes(self, one: int, other: int) -> bool:
        """Whether one operation comes causally before another."""
        return one != other and one <= self._seen(other, self._operations[one].process)

    def missed(self) -> Iterator[tuple[int, int]]:
        """Pairs of a change and a read that comes causally after it, but found something that it had replaced."""
        for read, each in enumerate(self._operations):
            if each.f != "read":
                continue
            changes = self._changes.get(canonical(each.key), {})
            known = ((own, bisect_right(own, self._seen(read, process))) for process, own in changes.items())
            latest = [own[count - 1] for own, count in known if count]
            sources = [place for place in self._writers.get(_version(each), ()) if not self.precedes(read, place)]
            newer = [next((place for place in latest if self.precedes(old, place)), None) for old in sources]
            newer += [max(latest, default=None)] * (each.output is None)  # which has replaced the initial value
            if None not in newer and newer[0] is not None:
                yield newer[0], read

    def _seen(self, place: int, process: int) -> int:
        return place if self._operations[place].process == process else self._clocks[place].get(process, -1)

    def _pass_on(self, place: int, after: int) -> None:
        process, clock = self._operations[place].process, self._clocks[after]
        if not clock and process == self._operations[after].process:
            self._clocks[after] = self._clocks[place]
            return
        seen = {**self._clocks[place], process: place}
        self._clocks[after] = clock | {each: last for each, last in seen.items() if last > clock.get(each, -1)}


def _version(operation: Operation) -> Hashable:
    value = {"read": operation.output, "write": operation.input}.get(operation.f)
    return canonical(operation.key), canonical(value)
