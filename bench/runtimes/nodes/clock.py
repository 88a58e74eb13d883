"""Clocks: the world's, which is right, and a node's own, which may run fast or slow, and step."""

import threading
import time
from collections.abc import Callable
from typing import Final, Protocol

PER_BILLION: Final = 1_000_000_000
"""Clocks gain parts per billion."""


class Clock(Protocol):
    """Anything that tells the time."""

    @property
    def now(self) -> int:
        """Nanoseconds."""
        ...


class RunClock(Clock, Protocol):
    """The clock of a run with real processes, and the bench's way to wait by it."""

    origin: int
    """What the monotonic clock of processes shows at time 0 of the run, nanoseconds."""

    @property
    def wall(self) -> float:
        """Seconds since 1970."""
        ...

    def sleep(self, seconds: float) -> None: ...
    def sleep_until(self, seconds: float, is_due: Callable[[], bool]) -> None:
        """In a spawned function, sleep for so long again and again, until `is_due` says yes after a sleep."""

    def spawn(self, function: Callable[[], None]) -> Callable[[], bool]:
        """Run a function that may sleep, or call a worker, beside the main loop. Returns a test whether it runs."""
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


class WrongClock:
    """A node's clock that went wrong. It agrees with the world's at first."""

    def __init__(self, world: Clock) -> None:
        self.step = 0
        """How far it has stepped, nanoseconds."""
        self.gain = 0
        """How much faster than the world's it runs, parts per billion."""
        self._world = world
        self._since = self._shown = world.now

    @property
    def now(self) -> int:
        """The time that it shows, nanoseconds."""
        return self._shown + self.passes(self._world.now - self._since) + self.step

    @property
    def monotonic(self) -> int:
        """The time that it would show without its steps."""
        passed = self._world.now - self._since
        return self._shown + (self.passes(passed) if self.gain else passed)

    def run(self, gain: int) -> None:
        """Run faster or slower from now on. It stays as wrong as it is."""
        self._shown += self.passes(self._world.now - self._since)
        self._since = self._world.now
        self.gain = gain

    def skip(self, time: int) -> None:
        """Go forwards at once, and for good."""
        self._shown += time

    def passes(self, time: int) -> int:
        """How much time passes by this clock while that much does in the world."""
        return time + time * self.gain // PER_BILLION

    def takes(self, time: int) -> int:
        """How much time passes in the world until that much has by this clock."""
        return -(-time * PER_BILLION // (PER_BILLION + self.gain))
