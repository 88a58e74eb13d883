"""Background threads that are stopped while the process forks.

A forked child has only the calling thread. A lock that another thread held, such as the lock of a module that it was
importing, would stay locked in the child forever.
"""

import os
import threading
import time
from collections.abc import Iterator
from typing import Final

_RUNNING: Final[set[PeriodicThread]] = set()


class PeriodicThread:
    """Runs an endless generator in a daemon thread. The generator yields the seconds to wait before its next step."""

    def __init__(self, steps: Iterator[float]) -> None:
        self._steps = steps
        self._next_step_at = time.monotonic() + next(steps)
        self._stopped = threading.Event()

    def start(self) -> None:
        """Start the thread, or continue after `stop`."""
        self._stopped.clear()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()
        _RUNNING.add(self)

    def stop(self) -> None:
        """Wait for the current step, and end the thread."""
        _RUNNING.discard(self)
        self._stopped.set()
        self._thread.join()

    def _run(self) -> None:
        while not self._stopped.wait(self._next_step_at - time.monotonic()):
            seconds = next(self._steps)
            self._next_step_at = time.monotonic() + seconds


def fork() -> int:
    """Call `os.fork` while no `PeriodicThread` runs. The threads continue only in the parent."""
    threads, pid = list(_RUNNING), None
    try:
        for thread in threads:
            thread.stop()
        pid = os.fork()
        return pid
    finally:
        if pid != 0:
            for thread in threads:
                thread.start()
