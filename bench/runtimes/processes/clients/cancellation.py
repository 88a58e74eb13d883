"""Cancels a timed-out operation so that its worker can be reused. A new worker costs as much as many operations.

A *worker* is the process that runs a client's database driver, and `line` is the pipe to it.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from splitbrain.support.units import MILLISECOND

from ..timers import Timers
from .launcher import Worker
from .mailbox import Mailbox
from .worker import Cancel, Idle

CANCEL_TIMEOUT_NS: Final = 20 * MILLISECOND
"""The time that a worker has to abandon its operation. A driver in C may not notice that it is interrupted."""


class Cancellation:
    """Discards the worker's responses until it reports `Idle`. `on_end` receives whether it did so in time."""

    def __init__(self, worker: Worker, mailbox: Mailbox[Any], timers: Timers, on_end: Callable[[bool], None]) -> None:
        self._line = worker.line
        self._on_end: Callable[[bool], None] | None = on_end
        with suppress(OSError):  # `_read` finds the end of the worker
            self._line.send(Cancel())
        worker.interrupt()
        mailbox.unwatch(self._line)  # Replace the client's reader. `on_end` must restore it, or end the worker.
        mailbox.watch(self._line, self._read)
        timers.call(CANCEL_TIMEOUT_NS, self._end, False)

    def detach(self) -> None:
        """Do not call `on_end`."""
        self._on_end = None

    def _end(self, is_idle: bool) -> None:
        """Call `on_end` only once: the timer still fires after the worker has responded."""
        ended, self._on_end = self._on_end, None
        if ended is not None:
            ended(is_idle)

    def _read(self) -> None:
        try:
            response = self._line.recv()
        except EOFError, OSError:
            self._end(False)
            return
        if isinstance(response, Idle):
            self._end(True)
