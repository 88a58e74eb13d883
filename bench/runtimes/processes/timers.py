"""A timer queue for runtimes that have no event loop."""

import heapq
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from itertools import count

from splitbrain.support.units import SECOND

from ..nodes.clock import Clock


class Timers:
    """The `Time` fault primitive. The runtime waits for at most `seconds_left`, and then calls `run_next`."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._heap: list[tuple[int, int, Callable[..., None], tuple[object, ...]]] = []
        self._order = count()

    @property
    def now(self) -> int:
        return self._clock.now

    @property
    def due(self) -> int | None:
        """The time of the next call, if there is one."""
        return self._heap[0][0] if self._heap else None

    def call(self, delay: int, function: Callable[..., None], *arguments: object) -> None:
        """Call the function after `delay` nanoseconds."""
        heapq.heappush(self._heap, (self._clock.now + delay, next(self._order), function, arguments))

    def standstill(self) -> AbstractContextManager[None]:
        """Do nothing: external programs keep running, and fault targets are chosen from the last observed state."""
        return nullcontext()

    def run_next(self) -> bool:
        """Make the earliest call that is due. Returns False if none is due."""
        if not self._heap or self._heap[0][0] > self._clock.now:
            return False
        _, _, function, arguments = heapq.heappop(self._heap)
        function(*arguments)
        return True

    def seconds_left(self, until: int | None) -> float | None:
        """Seconds to the next call, or to the time `until` if that is sooner. None if there is neither."""
        if self._heap and (until is None or self._heap[0][0] < until):
            until = self._heap[0][0]
        return None if until is None else max(0, until - self._clock.now) / SECOND
