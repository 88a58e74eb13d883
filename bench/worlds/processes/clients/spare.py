"""A worker whose operation has timed out, and that may serve again. A new worker costs as much as many operations."""

from contextlib import suppress
from typing import Any, Final

from splitbrain.support.units import MILLISECOND

from ..timers import Timers
from .launcher import Worker
from .mailbox import Mailbox
from .worker import GiveUp, Idle

GRACE: Final = 20 * MILLISECOND
"""The time that it has to abandon the operation. A driver in C may not notice that it is interrupted."""


class Spare:
    """Drops the worker's answers until it says that it is `Idle`, and ends the worker if it does not say so in time."""

    def __init__(self, worker: Worker, mailbox: Mailbox[Any], timers: Timers) -> None:
        self._worker: Worker | None = worker
        self._line = worker.line
        self._mailbox = mailbox
        self._is_idle = False
        with suppress(OSError):  # `_read` finds the end of the worker
            self._line.send(GiveUp())
        worker.interrupt()
        mailbox.watch(self._line, self._read)
        timers.call(GRACE, self._end_unless_idle)

    def take(self) -> Worker | None:
        """The worker, if it can serve. Otherwise it is ended."""
        self._end_unless_idle()
        return self._release()

    def close(self) -> None:
        if worker := self._release():
            worker.end()

    def _release(self) -> Worker | None:
        worker, self._worker = self._worker, None
        if worker is not None:
            self._mailbox.forget(self._line)
        return worker

    def _end_unless_idle(self) -> None:
        if not self._is_idle:
            self.close()

    def _read(self) -> None:
        try:
            self._is_idle = isinstance(self._line.recv(), Idle)
        except (EOFError, OSError):
            self.close()
