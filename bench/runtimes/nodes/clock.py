"""The runtime's reference clock, and faulty node clocks that can drift and jump."""

import threading
import time
from collections.abc import Callable
from typing import Final, Protocol

PER_BILLION: Final = 1_000_000_000
"""Clock drift is measured in parts per billion."""


class Clock(Protocol):
    """Anything that tells the time."""

    @property
    def now(self) -> int:
        """Nanoseconds."""
        ...


class RunClock(Clock, Protocol):
    """The clock of a run with external processes, with methods to sleep on it."""

    origin: int
    """The processes' monotonic clock reading at time 0 of the run, in nanoseconds."""

    @property
    def wall(self) -> float:
        """Seconds since 1970."""
        ...

    def sleep(self, seconds: float) -> None: ...
    def sleep_until(self, seconds: float, is_due: Callable[[], bool]) -> None:
        """In a spawned function, sleep for `seconds` repeatedly until `is_due()` is true after a sleep."""

    def spawn(self, function: Callable[[], None]) -> Callable[[], bool]:
        """Start a concurrent function that may sleep or call a worker. Return an `is_alive` callback for it."""
        ...


class MonotonicClock:
    """The machine's monotonic clock, which all processes share, from the start of the run (nanoseconds)."""

    def __init__(self, origin: int) -> None:
        self.origin = origin

    @property
    def now(self) -> int:
        return time.monotonic_ns() - self.origin

    @property
    def wall(self) -> float:
        return time.time()

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def sleep_until(self, seconds: float, is_due: Callable[[], bool]) -> None:
        time.sleep(seconds)
        while not is_due():
            time.sleep(seconds)

    def spawn(self, function: Callable[[], None]) -> Callable[[], bool]:
        thread = threading.Thread(target=function, daemon=True)
        thread.start()
        return thread.is_alive


class FaultyClock:
    """A node's faulty clock. It initially agrees with the reference clock."""

    def __init__(self, reference: Clock) -> None:
        self.step = 0
        """The sum of its jumps, in nanoseconds."""
        self.gain = 0
        """How much faster it runs than the reference clock, in parts per billion."""
        self._reference = reference
        self._base_reference_time = self._base_time = reference.now
        """The time on the reference clock and on this one, without jumps, at the last change of the drift rate."""

    @property
    def now(self) -> int:
        """The time that it shows, nanoseconds."""
        return self._base_time + self.passes(self._reference.now - self._base_reference_time) + self.step

    @property
    def monotonic(self) -> int:
        """The clock's reading without its jumps."""
        passed = self._reference.now - self._base_reference_time
        return self._base_time + (self.passes(passed) if self.gain else passed)

    def set_drift(self, gain: int) -> None:
        """Change the drift rate from now on, preserving the accumulated offset."""
        self._base_time += self.passes(self._reference.now - self._base_reference_time)
        self._base_reference_time = self._reference.now
        self.gain = gain

    def skip(self, time: int) -> None:
        """Advance the clock permanently, including its monotonic reading."""
        self._base_time += time

    def passes(self, time: int) -> int:
        """Convert a duration on the reference clock to one on this clock."""
        return time + time * self.gain // PER_BILLION

    def takes(self, time: int) -> int:
        """Convert a duration on this clock to one on the reference clock, rounding up."""
        return -(-time * PER_BILLION // (PER_BILLION + self.gain))
