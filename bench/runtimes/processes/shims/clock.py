"""Makes the clocks of a running program jump or drift, through a preloaded library (clock.c).

After `shim.set(offset=5 * 10**9, rate=1.1)`, the program's wall clock is 5 s ahead, and its clocks run 10% fast.

This module only writes 64-bit words to a memory-mapped control file. From these, the library computes each clock as
`real + gained + (real - anchor) * rate / 1e9`, plus `offset` for the wall clock. Here `rate` is in parts per billion,
`anchor` is the real time of the last change, and `gained` is the drift until then.
"""

import time
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError

from .library import library, preloading
from .shared_memory import WORD, Page, memory_barrier

PER_BILLION: Final = 1_000_000_000
MIN_RATE, MAX_RATE = 0.01, 100.0
VARIABLE: Final = "SPLITBRAIN_CLOCK"
_CLOCKS: Final = (time.CLOCK_REALTIME, time.CLOCK_MONOTONIC, time.CLOCK_MONOTONIC_RAW, time.CLOCK_BOOTTIME)
_MONOTONIC: Final = 1  # Its index in `_CLOCKS`.
_SEQUENCE, _SKEWED_READS, _ATTACHED, _STATES = range(4)
_OFFSET, _RATE, _GAINED, _ANCHOR, _STATE_WORDS = 0, 1, 2, 6, 10
"""Word indices in the control file, which must match clock.c:

    file:   sequence number, skewed reads, attached programs, state 0, state 1
    state:  offset, rate, gained for each of the four clocks, anchor for each of them

This is a seqlock. A change makes the sequence number odd, fills the unused state, and makes the number even again. The
current state is `sequence // 2 % 2`, so readers never see half of a change.
"""


class ClockShim:
    """Controls the clocks of the processes that are started with its `environment`, and of their children.

    Wall clocks (CLOCK_REALTIME, gettimeofday, time) can step and drift. Monotonic clocks drift with them, but never
    step. Absolute deadlines passed to libc follow the skewed clocks; durations, as in nanosleep, poll and epoll, do
    not. Programs that bypass libc are unaffected: see `objection`.

    `control` is the path of the control file, in a directory that the processes can access. The library is compiled
    into that directory. Raises UsageError if compiling fails.
    """

    def __init__(self, control: Path) -> None:
        self._library = library("clock", control.parent)
        self._page = Page(control, (_STATES + 2 * _STATE_WORDS) * WORD)

    def environment(self) -> Mapping[str, str]:
        """The variables to start a program with."""
        return preloading(self._library, VARIABLE, self._page.path)

    def set(self, offset: int, rate: float = 1.0) -> None:
        """Offset the wall clock by `offset` nanoseconds, and run all clocks at `rate` times the real speed.

        Drift that has already accumulated is kept. Raises UsageError if the rate is out of bounds.
        """
        if not MIN_RATE <= rate <= MAX_RATE:
            raise UsageError(f"clock shim: a clock cannot run {rate:g} times as fast; use {MIN_RATE:g} to {MAX_RATE:g}")
        self._change(offset, round((rate - 1) * PER_BILLION))

    def drift(self, gain: int) -> None:
        """Make the clocks run fast by `gain` parts per billion, without changing the offset."""
        self.set(self.offset, 1 + gain / PER_BILLION)

    def jump(self, step: int) -> None:
        """Step the wall clock by `step` nanoseconds, without changing the rate."""
        self._change(self.offset + step, self._page.words[self._state + _RATE])

    def _change(self, offset: int, rate: int) -> None:
        """Publish a new state. Unlike the factor in `set`, this `rate` is the drift in parts per billion."""
        words, old = self._page.words, self._state
        new = _STATES if old != _STATES else _STATES + _STATE_WORDS
        words[_SEQUENCE] += 1  # From here on, readers wait for the new state.
        memory_barrier()
        for index, clock in enumerate(_CLOCKS):
            now = time.clock_gettime_ns(clock)
            elapsed = now - words[old + _ANCHOR + index]
            words[new + _GAINED + index] = words[old + _GAINED + index] + _drift_over(elapsed, words[old + _RATE])
            words[new + _ANCHOR + index] = now
        words[new + _OFFSET] = offset
        words[new + _RATE] = rate
        memory_barrier()
        words[_SEQUENCE] += 1

    @property
    def offset(self) -> int:
        """The wall clock's offset in nanoseconds, excluding drift."""
        return self._page.words[self._state + _OFFSET]

    @property
    def gained(self) -> int:
        """The accumulated drift of the monotonic clock, in nanoseconds."""
        words, state = self._page.words, self._state
        elapsed = time.monotonic_ns() - words[state + _ANCHOR + _MONOTONIC]
        return words[state + _GAINED + _MONOTONIC] + _drift_over(elapsed, words[state + _RATE])

    @property
    def count(self) -> int:
        """The number of clock reads that returned a wrong time."""
        return self._page.words[_SKEWED_READS]

    @property
    def attached(self) -> int:
        """The number of programs that have loaded the shim. While it is 0, the shim has no effect."""
        return self._page.words[_ATTACHED]

    @property
    def _state(self) -> int:
        """The index of the current state's first word."""
        return _STATES + self._page.words[_SEQUENCE] // 2 % 2 * _STATE_WORDS

    def close(self) -> None:
        """Unmap the control file. The clock settings stay in effect."""
        self._page.close()


def _drift_over(elapsed: int, rate: int) -> int:
    """Return the drift over `elapsed`. It is truncated toward zero as in C, so that no clock steps."""
    gained = abs(elapsed * rate) // PER_BILLION
    return gained if rate >= 0 else -gained
