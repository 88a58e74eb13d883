"""Interrupts work that goes on after its deadline.

Searches read the clock themselves, and say how far they got. This is the backstop for all other code, including a
user's model. It uses a signal, so only the command line may use it, and it does nothing on Windows.
"""

import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from time import process_time
from types import FrameType
from typing import Final

CHECK_INTERVAL_SECONDS: Final = 0.05
"""The CPU seconds between two checks."""


class Overrun(BaseException):
    """Raised asynchronously, like KeyboardInterrupt, so `except Exception` must not catch it."""


@contextmanager
def limit_overrun(is_late: Callable[[], bool], grace: float) -> Iterator[None]:
    """Raise Overrun in the block once `is_late` has been true for `grace` CPU seconds, and again after as many.

    The grace period lets the work stop by itself. It counts CPU time, so that a busy machine gives the same result.
    """
    if not hasattr(signal, "setitimer") or threading.current_thread() is not threading.main_thread():
        yield
        return
    late_since: float | None = None

    def check(_number: int, frame: FrameType | None) -> None:
        nonlocal late_since
        if not is_late():
            return
        if late_since is None or _is_importing(frame):
            late_since = process_time()
        elif process_time() - late_since >= grace:
            late_since = None
            raise Overrun

    before = signal.signal(signal.SIGVTALRM, check)
    try:
        signal.setitimer(signal.ITIMER_VIRTUAL, CHECK_INTERVAL_SECONDS, CHECK_INTERVAL_SECONDS)
        yield
    finally:
        try:
            signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        finally:  # A last signal can raise Overrun right after the timer has stopped.
            signal.signal(signal.SIGVTALRM, before)


def _is_importing(frame: FrameType | None) -> bool:
    """Return whether a module is being imported. Few survive an exception there, and imports do not grow."""
    while frame is not None and frame.f_globals.get("__name__") != "importlib._bootstrap":
        frame = frame.f_back
    return frame is not None
