"""Limits the time spent on the reruns of a failure."""

import os
import sys
from contextlib import suppress
from math import inf
from pathlib import Path
from time import monotonic
from typing import Final

from splitbrain.support.processor_time import processor_time

from .runner.progress import Progress

CHECK_INTERVAL_SECONDS: Final = 0.25
"""The interval between checks of a rerun's CPU time, in seconds."""
STOPPABLE_PHASES: Final = (
    "starting",
    "warm-up",
    "faults",
    "healing",
    "probes",
    "compare",
    "away",
    "final",
    "writes",
    "checking",
)
"""The phases in which a rerun may be stopped. After them it may have a verdict, which must not be lost."""


class OutOfTime(BaseException):
    """The budget is exhausted. Like Ctrl-C, this must bypass the handlers that blame exceptions on the system."""


class TimeBudget:
    """A limit of `seconds` of CPU time and `wall_seconds` of elapsed time, counted from its creation."""

    def __init__(self, seconds: float = inf, wall_seconds: float = inf) -> None:
        self.seconds = seconds
        self.wall_seconds = wall_seconds
        self._cpu_at_start = process_tree_cpu_seconds()
        self._started_at = self._checked_at = monotonic()

    @property
    def spent(self) -> float:
        """The CPU seconds so far."""
        return process_tree_cpu_seconds() - self._cpu_at_start

    @property
    def usage_text(self) -> str:
        limit = "" if self.seconds == inf else f" of at most {self.seconds:g}"
        return f"{self.spent:.0f}{limit} s of CPU time"

    def share_after(self, cost: float = 0.0) -> float:
        """Return the fraction of the budget that will be used after another `cost` CPU seconds."""
        cpu_fraction = 0.0 if self.seconds == inf else (self.spent + cost) / self.seconds
        wall_fraction = (monotonic() - self._started_at + cost) / self.wall_seconds
        return max(cpu_fraction, wall_fraction)

    def require(self, cost: float) -> None:
        """Raise OutOfTime unless another `cost` CPU seconds fit into the budget."""
        if self.share_after(cost) > 1:
            raise OutOfTime

    def check(self, progress: Progress, reserve: float = 0.0) -> None:
        """A progress callback that stops a run with OutOfTime when only `reserve` seconds are left."""
        if progress.phase in STOPPABLE_PHASES and monotonic() >= self._checked_at + CHECK_INTERVAL_SECONDS:
            self._checked_at = monotonic()
            self.require(reserve)


def process_tree_cpu_seconds() -> float:
    """Return the CPU seconds of this process and its descendants. On Linux, this includes running descendants."""
    if sys.platform != "linux":  # Wine has a /proc too, with other process ids.
        return processor_time()
    return processor_time() + _descendant_cpu_seconds(os.getpid())


def _descendant_cpu_seconds(parent: int) -> float:
    seconds = 0.0
    with suppress(OSError):  # A process may end meanwhile.
        for thread in Path(f"/proc/{parent}/task").iterdir():
            with suppress(OSError):
                for child in (thread / "children").read_text().split():
                    # The fields follow the program's name, which is in parentheses and may contain spaces.
                    fields = Path(f"/proc/{child}/stat").read_bytes().rpartition(b")")[2].split()
                    ticks = sum(map(int, fields[11:15]))  # utime, stime, cutime, cstime
                    seconds += ticks / os.sysconf("SC_CLK_TCK") + _descendant_cpu_seconds(int(child))
    return seconds
