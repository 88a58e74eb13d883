"""Ends a run in real time before the log of one of its servers fills the disk."""

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from splitbrain.support.background import PeriodicThread
from splitbrain.support.interrupts import blocked
from splitbrain.support.limits import LOG_QUOTA, LogLimitError, quota

POLL_SECONDS: Final = 0.05


class LogLimit:
    """Watches the servers' logs from a thread, because the run's own thread may be waiting, or reading such a log.

    The thread cuts off whatever exceeds the limit, and calls `on_exceeded` once. The default `limit` is the quota.
    """

    def __init__(
        self, logs: Mapping[str, Path], on_exceeded: Callable[[LogLimitError], object], limit: int = 0
    ) -> None:
        self._logs = logs
        self._on_exceeded = on_exceeded
        self._limit = limit or quota(LOG_QUOTA)
        self._is_exceeded = False
        self._thread = PeriodicThread(self._watch())
        with blocked():  # The thread inherits the signal mask, so that Ctrl-C reaches the main thread.
            self._thread.start()

    def close(self) -> None:
        """Stop watching. Call it after the servers have ended."""
        self._thread.stop()
        self._cut_logs()

    def _watch(self) -> Iterator[float]:
        while True:
            yield POLL_SECONDS
            flooders = self._cut_logs()
            if flooders and not self._is_exceeded:
                self._is_exceeded = True
                self._on_exceeded(LogLimitError(flooders[0], self._limit))

    def _cut_logs(self) -> list[str]:
        """Return the servers whose logs were too long."""
        flooders = []
        for name, log in self._logs.items():
            with suppress(OSError):  # The server has not started yet.
                if log.stat().st_size > self._limit:
                    os.truncate(log, self._limit)
                    flooders.append(name)
        return flooders
