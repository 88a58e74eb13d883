"""Counts presses of Ctrl-C, and delays them while a file is written or a process is started.

One press often arrives as two signals: one from the terminal, one from the program that started this one.
"""

import os
import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from math import inf
from time import monotonic
from types import FrameType
from typing import Final

SAME: Final = 0.5
"""Seconds within which it is the same press."""


@contextmanager
def blocked() -> Iterator[None]:
    """Keep Ctrl-C from this thread during the block, and from processes started in it until they call `unblocked`."""
    before = _mask(signal.SIG_BLOCK) if os.name == "posix" else None
    try:
        yield
    finally:
        if before is not None:
            signal.pthread_sigmask(signal.SIG_SETMASK, before)


@contextmanager
def unblocked() -> Iterator[None]:
    """Let Ctrl-C interrupt the block, also one that came before."""
    try:
        if os.name == "posix":
            _mask(signal.SIG_UNBLOCK)
        yield
    finally:
        if os.name == "posix":
            _mask(signal.SIG_BLOCK)


def _mask(how: int) -> set[int]:
    return signal.pthread_sigmask(how, {signal.SIGINT})


class Presses:
    """Tells one press of Ctrl-C from the next, whoever handles them."""

    def __init__(self) -> None:
        self._last = -inf
        self._waits = False

    def is_new(self) -> bool:
        """Whether the signal that has just come is another press than the last one."""
        now = monotonic()
        if now - self._last <= SAME:
            return False
        self._last = now
        return True

    @contextmanager
    def held(self) -> Iterator[None]:
        """Let a press wait until somebody takes it. Another one does not wait: it interrupts the block, or function."""
        before = signal.getsignal(signal.SIGINT)
        if threading.current_thread() is not threading.main_thread() or not callable(before):
            yield  # nothing can interrupt it
            return
        signal.signal(signal.SIGINT, self._hold)
        try:
            yield
        finally:
            signal.signal(signal.SIGINT, before)

    def hear(self) -> None:
        """Raise KeyboardInterrupt if a press has waited."""
        if self.taken():
            raise KeyboardInterrupt

    def taken(self) -> bool:
        """Whether a press has waited. It does so no longer."""
        waited, self._waits = self._waits, False
        return waited

    def _hold(self, number: int, frame: FrameType | None) -> None:
        if not self.is_new():
            return
        if self._waits:
            self._waits = False
            raise KeyboardInterrupt
        self._waits = True


PRESSES: Final = Presses()
"""The presses that this process has seen."""
