"""Counts presses of Ctrl-C, and delays them while a file is written or a process is started.

One press often arrives as two signals: one from the terminal, one from the program that started this one.
"""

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
_HAS_MASKS: Final = hasattr(signal, "pthread_sigmask")


@contextmanager
def blocked() -> Iterator[None]:
    """Keep Ctrl-C from this thread during the block, and from processes started in it until they call `unblocked`."""
    before = _mask(signal.SIG_BLOCK) if _HAS_MASKS else None
    try:
        yield
    finally:
        if before is not None:
            signal.pthread_sigmask(signal.SIG_SETMASK, before)


@contextmanager
def unblocked() -> Iterator[None]:
    """Let Ctrl-C interrupt the block, also one that came before."""
    try:
        if _HAS_MASKS:
            _mask(signal.SIG_UNBLOCK)
        yield
    finally:
        if _HAS_MASKS:
            _mask(signal.SIG_BLOCK)


def _mask(how: int) -> set[int]:
    return signal.pthread_sigmask(how, {signal.SIGINT})


def _defines_class(frame: FrameType | None) -> bool:
    """Whether a class is being defined, where Python 3.11 would turn KeyboardInterrupt into RuntimeError."""
    while frame is not None and frame.f_code.co_name != "__set_name__":
        frame = frame.f_back
    return frame is not None


class InterruptHandler:
    """Tells one press of Ctrl-C from the next, whoever handles them."""

    def __init__(self) -> None:
        self._last = -inf
        self._waits = False
        self._holds = 0

    def press(self, number: int, frame: FrameType | None) -> None:
        """Handle a signal. Raises KeyboardInterrupt for a new press, unless it is the first one to be held."""
        if self.is_new():
            self._waits = (bool(self._holds) or _defines_class(frame)) and not self._waits
            if not self._waits:
                raise KeyboardInterrupt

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
        if threading.current_thread() is not threading.main_thread():
            yield  # nothing can interrupt it
            return
        before = signal.getsignal(signal.SIGINT)
        try:
            self._holds += 1
            if callable(before):  # a background job ignores Ctrl-C, but SIGTERM still calls `press`
                signal.signal(signal.SIGINT, self.press)
            yield
        finally:
            self._holds -= 1
            if callable(before):
                signal.signal(signal.SIGINT, before)

    def hear(self) -> None:
        """Raise KeyboardInterrupt if a press has waited."""
        if self.taken():
            raise KeyboardInterrupt

    def taken(self) -> bool:
        """Whether a press has waited. It does so no longer."""
        waited, self._waits = self._waits, False
        return waited


INTERRUPTS: Final = InterruptHandler()
"""The presses that this process has seen."""
