"""Limits the time of the repeats that follow a failure."""

import os
import sys
from contextlib import suppress
from math import inf
from pathlib import Path
from time import monotonic
from typing import Final

from splitbrain.support.processor_time import processor_time

from .runner.main_loop import Progress

LOOK_EVERY: Final = 0.25
"""Seconds between two looks at the processes of a repeat."""
WITH_SERVERS: Final = ("starting", "warm-up", "faults", "healing", "probes", "away", "final", "checking")
"""The phases in which a repeat is ended. After them it may have a verdict, which must not be lost."""


class OutOfTime(BaseException):
    """The allowance is used up. Like Ctrl-C, it must pass the handlers that blame a system for an exception."""


class TimeBudget:
    """`seconds` of CPU time and `wall_seconds` of the clock, from now on."""

    def __init__(self, seconds: float = inf, wall_seconds: float = inf) -> None:
        self.seconds, self.wall_seconds = seconds, wall_seconds
        self._cpu_at_start = living_time()
        self._started = self._looked = monotonic()

    @property
    def spent(self) -> float:
        """The CPU seconds so far."""
        return living_time() - self._cpu_at_start

    @property
    def words(self) -> str:
        limit = "" if self.seconds == inf else f" of at most {self.seconds:g}"
        return f"{self.spent:.0f}{limit} s of CPU time"

    def share_after(self, cost: float = 0.0) -> float:
        """The share that is used after further work of so many CPU seconds."""
        of_cpu = 0.0 if self.seconds == inf else (self.spent + cost) / self.seconds
        return max(of_cpu, (monotonic() - self._started + cost) / self.wall_seconds)

    def require(self, cost: float) -> None:
        """Raises OutOfTime unless work of so many CPU seconds can end in time."""
        if self.share_after(cost) > 1:
            raise OutOfTime

    def watch(self, progress: Progress, reserve: float = 0.0) -> None:
        """As the `progress` of a run, it ends that run with OutOfTime when only `reserve` seconds are left."""
        if progress.phase in WITH_SERVERS and monotonic() >= self._looked + LOOK_EVERY:
            self._looked = monotonic()
            self.require(reserve)


def living_time() -> float:
    """The CPU seconds of this process and its descendants. On Linux, those that still run count too."""
    if sys.platform != "linux":  # Wine has a /proc too, with other process ids.
        return processor_time()
    return processor_time() + _time_of_children(os.getpid())


def _time_of_children(parent: int) -> float:
    seconds = 0.0
    with suppress(OSError):  # A process may end meanwhile.
        for thread in Path(f"/proc/{parent}/task").iterdir():
            with suppress(OSError):
                for child in (thread / "children").read_text().split():
                    fields = Path(f"/proc/{child}/stat").read_bytes().rpartition(b")")[2].split()
                    ticks = sum(map(int, fields[11:15]))  # utime, stime, cutime, cstime
                    seconds += ticks / os.sysconf("SC_CLK_TCK") + _time_of_children(int(child))
    return seconds
