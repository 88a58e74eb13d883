"""Pins the bench to the same CPU as its tracer."""

import os
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

_PROCESSOR_FIELD: Final = 36
"""The index of the `processor` field in /proc/*/stat, counted after the command name."""


class SharedProcessor:
    """Selects one CPU for the bench, the tracer and the programs. They take turns, which is much faster on one CPU.

    Concurrent runs should not share a CPU while another is idle. The bench therefore periodically unpins itself and
    sleeps briefly. The kernel wakes it on a CPU with spare capacity, and the other processes follow.
    """

    def __init__(self) -> None:
        self._thread = threading.get_native_id()
        self._allowed = os.sched_getaffinity(0)
        self._cpu = min(self._allowed)

    def choose(self) -> int:
        """Let the kernel choose a CPU, pin the bench to it, and return its number for the next tracer requests."""
        self.release()
        time.sleep(1e-5)
        with suppress(OSError):  # An unpinned run is only slower.
            fields = Path(f"/proc/self/task/{self._thread}/stat").read_text().rpartition(")")[2].split()
            self._cpu = int(fields[_PROCESSOR_FIELD])
            os.sched_setaffinity(self._thread, {self._cpu})
        return self._cpu

    def release(self) -> None:
        """Unpin the bench."""
        with suppress(OSError):
            os.sched_setaffinity(self._thread, self._allowed | os.sched_getaffinity(self._thread))
