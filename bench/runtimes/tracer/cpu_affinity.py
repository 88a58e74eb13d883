"""Keeps the bench on the processor of its tracer."""

import os
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

_PROCESSOR: Final = 36
"""The place of the processor among the fields of /proc/*/stat that follow the name."""


class SharedProcessor:
    """The bench, the tracer and the programs take turns, and a turn is much quicker if all are on one processor.

    Several runs at a time must not stay on the same one while another is idle. So the bench now and then sleeps for a
    moment without being bound, wakes where the kernel finds room, and the others follow it.
    """

    def __init__(self) -> None:
        self._thread = threading.get_native_id()
        self._allowed = os.sched_getaffinity(0)
        self._number = min(self._allowed)

    def choose(self) -> int:
        """The number of the processor on which the tracer is to carry out the next requests."""
        self.release()
        time.sleep(1e-5)
        with suppress(OSError):  # without the binding a run is only slower
            fields = Path(f"/proc/self/task/{self._thread}/stat").read_text().rpartition(")")[2].split()
            self._number = int(fields[_PROCESSOR])
            os.sched_setaffinity(self._thread, {self._number})
        return self._number

    def release(self) -> None:
        """Let the bench run on all its processors again."""
        with suppress(OSError):
            os.sched_setaffinity(self._thread, self._allowed | os.sched_getaffinity(self._thread))
