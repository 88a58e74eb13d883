"""Deduplicates Ctrl-C, and defers it while a file is written or a process is started.

One key press often arrives as two signals: one from the terminal and one from the parent process.
"""

import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from math import inf
from time import monotonic
from types import FrameType
from typing import Final

DUPLICATE_WINDOW_SECONDS: Final = 0.5
"""Signals within this many seconds count as one key press."""
_HAS_MASKS: Final = hasattr(signal, "pthread_sigmask")


@contextmanager
def blocked() -> Iterator[None]:
    """Block SIGINT in this thread. Processes started meanwhile keep it blocked until they call `unblocked`."""
    before = _mask(signal.SIG_BLOCK) if _HAS_MASKS else None
    try:
        yield
    finally:
        if before is not None:
            signal.pthread_sigmask(signal.SIG_SETMASK, before)


@contextmanager
def unblocked() -> Iterator[None]:
    """Unblock SIGINT during the block. A pending signal is delivered on entry."""
    try:
        if _HAS_MASKS:
            _mask(signal.SIG_UNBLOCK)
        yield
    finally:
        if _HAS_MASKS:
            _mask(signal.SIG_BLOCK)


def _mask(how: int) -> set[int]:
    return signal.pthread_sigmask(how, {signal.SIGINT})


class InterruptHandler:
    """Deduplicates and defers interrupts. All signal handlers share one instance."""

    def __init__(self) -> None:
        self._last_signal_time = -inf
        self._is_pending = False
        self._deferral_depth = 0

    def handle_signal(self, number: int, frame: FrameType | None) -> None:
        """Handle a signal. A new interrupt raises KeyboardInterrupt, unless it is the first to be deferred."""
        if self.is_new():
            should_defer = self._deferral_depth > 0
            self._is_pending = should_defer and not self._is_pending
            if not self._is_pending:
                raise KeyboardInterrupt

    def is_new(self) -> bool:
        """Record a signal, and return whether it is a new key press instead of a duplicate."""
        now = monotonic()
        if now - self._last_signal_time <= DUPLICATE_WINDOW_SECONDS:
            return False
        self._last_signal_time = now
        return True

    @contextmanager
    def deferred(self) -> Iterator[None]:
        """Defer the first interrupt until `raise_if_pending` or `consume_pending`. A second one raises immediately."""
        if threading.current_thread() is not threading.main_thread():
            yield  # nothing can interrupt it
            return
        before = signal.getsignal(signal.SIGINT)
        try:
            self._deferral_depth += 1
            if callable(before):  # A background job ignores Ctrl-C, but SIGTERM still calls `handle_signal`.
                signal.signal(signal.SIGINT, self.handle_signal)
            yield
        finally:
            self._deferral_depth -= 1
            if callable(before):
                signal.signal(signal.SIGINT, before)

    def raise_if_pending(self) -> None:
        """Raise KeyboardInterrupt if an interrupt was deferred."""
        if self.consume_pending():
            raise KeyboardInterrupt

    def consume_pending(self) -> bool:
        """Return whether an interrupt was deferred, and clear it."""
        was_pending, self._is_pending = self._is_pending, False
        return was_pending


INTERRUPTS: Final = InterruptHandler()
"""The interrupt state of this process."""
