"""A counter that only goes up, or only down, in steps of any size.

The reads, ordered by their answers, leave gaps between them, and the answers give the sum of the steps in each gap. The
search takes one step after the other, and never passes a sum that a read still needs. Its state is the set of used
steps. Other searches follow every sum that the open steps allow.

When the search makes no progress for some time, it restarts in another order, because going back to an early wrong
choice would take too long.
"""

from bisect import bisect_right
from collections.abc import Sequence
from math import inf
from random import Random
from typing import Final, cast

from splitbrain.histories.operation import Operation

from ....models.counters import change
from ....models.model import Model
from ..engine import Conflict, EngineResult, InapplicableError, Problem, result_of_order
from ..meter import LimitReachedError, Limits, Meter, StopReason
from .counters import reads_and_steps, windows_of
from .group_order import by_call, call_of, end_of, first_disorder
from .used_operations import Used

AT_FIRST: Final = 500
"""How many sets of steps are looked at before the first new beginning; after that, half as many again each time."""

OF_A_SET: Final = 200
"""How many bytes a set takes, about."""

WIDE: Final = 10_000
"""In a gap wider than this it is not looked for what the steps may add up to at all."""


def decide(problem: Problem, limits: Limits) -> EngineResult:
    """The engine: see `search`."""
    return result_of_order(*search(problem.model, problem.operations, limits))


def search(model: Model, operations: Sequence[Operation], limits: Limits) -> tuple[tuple[Operation, ...] | None, int]:
    """The operations of a counter in order, None if no order explains them; and how many sets of steps were looked at.

    Raises InapplicableError if the counter is set, goes up and down, or a step answers the sum; LimitReachedError at a
    limit.
    """
    parted = reads_and_steps(operations)
    if isinstance(parted, Conflict):
        return None, 0
    reads, steps = parted[0], by_call(parted[1])
    sizes = [change(each) for each in steps]
    if any(size >= 0 for size in sizes) and any(size <= 0 for size in sizes):
        raise InapplicableError("the counter goes both up and down")
    up = 1 if not sizes or sizes[0] > 0 else -1
    groups: dict[int, list[Operation]] = {}
    for read in reads:
        groups.setdefault(up * (cast("int", read.output) - cast("int", model.initial)), []).append(read)
    if any(value < 0 for value in groups) or first_disorder(groups[value] for value in sorted(groups)):
        return None, 0
    return _Search(steps, [abs(size) for size in sizes], groups, limits).order()


class _Search:
    """Depth first through the sets of steps that may have been taken."""

    def __init__(
        self, steps: list[Operation], sizes: list[int], groups: dict[int, list[Operation]], limits: Limits
    ) -> None:
        self._steps, self._sizes = steps, sizes
        self._sums = sorted(groups)
        self._reads = [by_call(groups[value]) for value in self._sums]
        self._calls, self._ends = [*map(call_of, steps)], [*map(end_of, steps)]
        self._windows = windows_of(steps, self._reads)
        self._most = inf if limits.configurations is None else limits.configurations
        self._meter = Meter(limits)
        self._seen: set[Used] = set()
        self._meter.watch(lambda: OF_A_SET * len(self._seen))
        self._looked_at = 0
        self._random = Random(1)
        self._urgency: list[float] = []

    def order(self) -> tuple[tuple[Operation, ...] | None, int]:
        """All operations in order, but for pending steps that need not have happened; None if there is no order."""
        most = AT_FIRST
        while True:
            self._shuffle()
            self._seen.clear()
            path = self._path(most)
            if path is not None:
                return self._whole(path) if path else None, self._looked_at
            most += most // 2

    def _shuffle(self) -> None:
        """Draw an order in which to try steps: large ones and those that return soon come first.

        Small steps fill any gap, so they are worth keeping.
        """
        done = [end - call for call, end in zip(self._calls, self._ends, strict=True) if end < inf]
        length = sum(done) / len(done) if done else 1
        weight = self._random.choice((1, 2, 4, 8, 100)) * length / max(self._sizes, default=1)
        self._urgency = [
            end - weight * size + self._random.random() * length
            for end, size in zip(self._ends, self._sizes, strict=True)
        ]

    def _path(self, most: int) -> list[int] | None:
        """The steps in order, then -1; nothing if there is no order, None if that is not known after so many sets."""
        begun = self._looked_at
        used, total = Used(0, 0), 0
        path: list[int] = []
        ways = [(used, total, self._next(used, total))]
        while ways:
            used, total, following = ways[-1]
            if following is None:
                return [*path, -1]
            if not following:
                ways.pop()
                if path:
                    path.pop()
                continue
            step = following.pop()
            used = used.and_(step)
            if used in self._seen:
                continue
            self._meter.tick()
            if self._looked_at >= self._most:
                raise LimitReachedError(StopReason.CONFIGURATIONS)
            if self._looked_at - begun >= most:
                return None
            self._looked_at += 1
            self._seen.add(used)
            path.append(step)
            total += self._sizes[step]
            ways.append((used, total, self._next(used, total)))
        return []

    def _next(self, used: Used, total: int) -> list[int] | None:
        """The steps that may come next, the most promising last; None if all reads have their answers."""
        gap = bisect_right(self._sums, total)
        at_end = gap == len(self._sums)
        found: list[int] = []
        deadline = inf
        for step in range(used.first, len(self._steps)):
            if self._calls[step] >= deadline and not at_end:
                break
            if step not in used:
                if self._windows[step][1] < gap:
                    return []  # It had returned before somebody asked who got an answer without it.
                deadline = min(deadline, self._ends[step])
                found.append(step)
        if at_end:
            return None
        room = self._sums[gap] - total
        found = [
            step
            for step in found
            if self._calls[step] < deadline and self._windows[step][0] <= gap and self._sizes[step] <= room
        ]
        if room <= WIDE and not self._adds_up(used, gap, room):
            return []
        # Of two equal steps, one that was called and returned before the other is taken first: they can change places.
        first: list[int] = []
        for step in found:
            size, end = self._sizes[step], self._ends[step]
            if not any(self._sizes[other] == size and self._ends[other] <= end for other in first):
                first.append(step)
        return sorted(first, key=self._urgency.__getitem__, reverse=True)

    def _adds_up(self, used: Used, gap: int, room: int) -> bool:
        """Whether some of the steps that may lie in the gap fill it."""
        sums = 1  # a bit for each sum
        asked = min(map(end_of, self._reads[gap]))
        for step in range(used.first, len(self._steps)):
            if self._calls[step] >= asked or sums >> room & 1:
                break
            if step not in used and self._windows[step][0] <= gap and self._sizes[step] <= room:
                sums |= sums << self._sizes[step]
        return bool(sums >> room & 1)

    def _whole(self, path: list[int]) -> tuple[Operation, ...]:
        """The steps of the path, the reads where their answers are reached, and the steps that nobody has seen."""
        order: list[Operation] = []
        total = read = 0
        for step in path:
            while read < len(self._sums) and self._sums[read] == total:
                order += self._reads[read]
                read += 1
            if step >= 0:
                order.append(self._steps[step])
                total += self._sizes[step]
        taken = set(path)
        return (*order, *(step for at, step in enumerate(self._steps) if at not in taken and step.return_ is not None))
