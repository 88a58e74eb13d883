"""Checks a counter that only increases, or only decreases, by varying amounts. A *step* is one such update.

For example, two reads return 2 and 7, so the steps in the *gap* between them must sum to 5. If `add 1`, `add 3` and
`add 4` overlap both reads, the search must pick 1 and 4. Gap n is just before the n-th smallest result, counted from 0.

A depth-first search adds one step at a time, and never overshoots the next read's result. A general search would
instead follow every sum that the open steps allow. After a growing number of states, it restarts with a different step
order, because backtracking to an early wrong choice would take too long.

A search state is the set of the steps used so far, as indices (`Used`). `used.first` is the lowest one that it lacks.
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

FIRST_RESTART_STATES: Final = 500
"""Number of states before the first restart. It grows by 50% with each restart."""

STATE_BYTES: Final = 200
"""Approximate bytes per search state."""

MAX_SUBSET_SUM: Final = 10_000
"""The subset-sum test is skipped if a gap's remaining sum is larger than this."""


def decide(problem: Problem, limits: Limits) -> EngineResult:
    """Run `search` as an engine."""
    return result_of_order(*search(problem.model, problem.operations, limits))


def search(model: Model, operations: Sequence[Operation], limits: Limits) -> tuple[tuple[Operation, ...] | None, int]:
    """Return a linearization, or None if there is none, and the number of search states visited.

    Raise InapplicableError if the counter is set or moves in both directions, or if a step returns the new value. Raise
    LimitReachedError at a limit.
    """
    parted = reads_and_steps(operations)
    if isinstance(parted, Conflict):
        return None, 0
    reads, steps = parted[0], by_call(parted[1])
    sizes = [change(step) for step in steps]
    if any(size >= 0 for size in sizes) and any(size <= 0 for size in sizes):
        raise InapplicableError("the counter goes both up and down")
    sign = 1 if not sizes or sizes[0] > 0 else -1
    groups: dict[int, list[Operation]] = {}
    for read in reads:
        groups.setdefault(sign * (cast("int", read.output) - cast("int", model.initial)), []).append(read)
    # A read is on the wrong side of the initial value, or the counter went back between two reads.
    if any(value < 0 for value in groups) or first_disorder(groups[value] for value in sorted(groups)):
        return None, 0
    return _Search(steps, [abs(size) for size in sizes], groups, limits).order()


class _Search:
    """A depth-first search over the sets of used steps.

    `steps` are in call order, and `sizes` are their absolute amounts. `groups` maps each distance from the initial
    value to the reads that saw it.
    """

    def __init__(
        self, steps: list[Operation], sizes: list[int], groups: dict[int, list[Operation]], limits: Limits
    ) -> None:
        self._steps = steps
        self._sizes = sizes
        self._sums = sorted(groups)
        self._reads = [by_call(groups[value]) for value in self._sums]
        self._calls = [*map(call_of, steps)]
        self._ends = [*map(end_of, steps)]  # Infinity for a pending step, whose outcome is unknown.
        self._windows = windows_of(steps, self._reads)  # The first and last gap that real time allows each step.
        self._max_states = inf if limits.configurations is None else limits.configurations
        self._meter = Meter(limits)
        self._seen: set[Used] = set()
        self._meter.track_memory(lambda: STATE_BYTES * len(self._seen))
        self._visited = 0
        self._random = Random(1)
        self._urgency: list[float] = []

    def order(self) -> tuple[tuple[Operation, ...] | None, int]:
        """Return a linearization without unneeded pending steps, or None, and the number of states visited."""
        restart_after = FIRST_RESTART_STATES
        while True:
            self._shuffle()
            self._seen.clear()
            path = self._path(restart_after)
            if path is not None:
                return self._linearization(path) if path else None, self._visited
            restart_after += restart_after // 2

    def _shuffle(self) -> None:
        """Randomize the order in which steps are tried, favoring large steps and early returns.

        Small steps fit any gap, so they are saved for later.
        """
        durations = [end - call for call, end in zip(self._calls, self._ends, strict=True) if end < inf]
        mean_duration = sum(durations) / len(durations) if durations else 1
        # The lowest `_urgency` is tried first. The largest step counts as returning this many mean durations earlier:
        # at 1, returns dominate the order, and at 100, sizes do. Each restart picks a balance at random.
        size_weight = self._random.choice((1, 2, 4, 8, 100)) * mean_duration / max(self._sizes, default=1)
        self._urgency = [
            end - size_weight * size + self._random.random() * mean_duration
            for end, size in zip(self._ends, self._sizes, strict=True)
        ]

    def _path(self, limit: int) -> list[int] | None:
        """Return the steps in order, followed by -1. Return [] if no order exists, or None after `limit` states."""
        visited_at_start = self._visited
        used, total = Used(0, 0), 0
        path: list[int] = []
        stack = [(used, total, self._next_steps(used, total))]
        while stack:
            used, total, untried = stack[-1]
            if untried is None:
                return [*path, -1]  # The -1 distinguishes success without any steps from failure.
            if not untried:
                stack.pop()
                if path:
                    path.pop()
                continue
            step = untried.pop()
            used = used.with_index(step)
            if used in self._seen:
                continue
            self._meter.tick()
            if self._visited >= self._max_states:
                raise LimitReachedError(StopReason.CONFIGURATIONS)
            if self._visited - visited_at_start >= limit:
                return None
            self._visited += 1
            self._seen.add(used)
            path.append(step)
            total += self._sizes[step]
            stack.append((used, total, self._next_steps(used, total)))
        return []

    def _next_steps(self, used: Used, total: int) -> list[int] | None:
        """Return the possible next steps, the most promising last, or None if all reads are satisfied."""
        gap = bisect_right(self._sums, total)
        all_reads_done = gap == len(self._sums)

        # 1. Collect the unused steps that real time allows next.
        candidates: list[int] = []
        deadline = inf  # The first return of an unused step. A step that is called later cannot come next.
        for step in range(used.first, len(self._steps)):
            if self._calls[step] >= deadline and not all_reads_done:
                break
            if step not in used:
                if self._windows[step][1] < gap:
                    return []  # This unused step precedes a read that is already linearized.
                deadline = min(deadline, self._ends[step])
                candidates.append(step)
        if all_reads_done:
            return None

        # 2. Keep those that fit into this gap. Backtrack at once if no subset can fill it exactly.
        room = self._sums[gap] - total
        candidates = [
            step
            for step in candidates
            if self._calls[step] < deadline and self._windows[step][0] <= gap and self._sizes[step] <= room
        ]
        if room <= MAX_SUBSET_SUM and not self._adds_up(used, gap, room):
            return []
        # 3. Equal steps can be swapped, so skip one if another was called and returned no later.
        distinct: list[int] = []
        for step in candidates:
            size, end = self._sizes[step], self._ends[step]
            if not any(self._sizes[other] == size and self._ends[other] <= end for other in distinct):
                distinct.append(step)
        return sorted(distinct, key=self._urgency.__getitem__, reverse=True)

    def _adds_up(self, used: Used, gap: int, room: int) -> bool:
        """Return whether some unused steps that are allowed in the gap sum to `room`."""
        sums = 1  # Bit n is set if some of the steps so far sum to n.
        deadline = min(map(end_of, self._reads[gap]))
        for step in range(used.first, len(self._steps)):
            if self._calls[step] >= deadline or sums >> room & 1:
                break
            if step not in used and self._windows[step][0] <= gap and self._sizes[step] <= room:
                sums |= sums << self._sizes[step]
        return bool(sums >> room & 1)

    def _linearization(self, path: list[int]) -> tuple[Operation, ...]:
        """Interleave the path's steps with the reads, and append the completed steps that no read observed."""
        order: list[Operation] = []
        total = gap = 0
        for step in path:
            while gap < len(self._sums) and self._sums[gap] == total:
                order += self._reads[gap]
                gap += 1
            if step >= 0:
                order.append(self._steps[step])
                total += self._sizes[step]
        taken = set(path)
        return (*order, *(step for at, step in enumerate(self._steps) if at not in taken and step.return_ is not None))
