"""The main process's side of a database client. The driver runs in a *worker* process, because it may hang.

1. `invoke` sends an operation over the worker's pipe, `line`, and returns at once.
2. When the worker responds, the mailbox calls `_read`, which queues a `Completed` event for the runner.
3. If the operation times out first, the runner calls `discard`, which kills the worker and starts another.

`recorder.sent` and `recorder.timed` note each operation's server and its start and end times for the report.
"""

import pickle
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from msgspec.structs import astuple

from splitbrain.errors import ContractError, SplitbrainError
from splitbrain.histories.event import DirectInvocation, Invocation
from splitbrain.support.tracebacks import is_programming_error
from splitbrain.systems.database import Site

from ...actions import Completed
from ...file_limit import out_of_files
from ..recorder import Recorder
from ..timers import Timers
from .cancellation import Cancellation
from .launcher import Launcher, Worker, error_of
from .mailbox import Mailbox
from .session import ProgramExited
from .worker import OperationRequest, Raised, Sending, WorkerLocation, packed


class Client:
    """Runs one operation at a time. `contact` returns the `Site` (address and settings) of the server to use.

    With `timers`, as in simulated mode, `discard` first asks the worker to cancel the operation, which is cheaper than
    replacing it. The next operation waits until this `Cancellation` has ended.
    """

    _pending_operation: int | None
    """The number of the pending operation, if any. It stays set while that operation is being cancelled."""
    _cancellation: Cancellation | None
    _queued: Invocation | None
    """The operation that was invoked during the cancellation."""
    _site: Site | None
    """The site that the worker already has, which need not be sent again."""
    _server: str
    """The server that the worker last reported using, or "" if that is unknown."""
    _must_reconnect: bool

    def __init__(
        self,
        name: str,
        launcher: Launcher,
        location: WorkerLocation,
        contact: Callable[[], Site],
        mailbox: Mailbox[Any],
        recorder: Recorder,
        timers: Timers | None = None,
    ) -> None:
        self.name = name
        self._launcher = launcher
        self._location = location
        self._contact = contact
        self._mailbox = mailbox
        self._recorder = recorder
        self._timers = timers
        self._start()

    def invoke(self, op: Invocation) -> None:
        """Send an operation to the worker, or queue it until a cancellation has ended."""
        if self._cancellation is not None:
            self._queued = op
            self._recorder.sent(op.operation, "")
            return
        if self._worker.line.closed:  # the worker has died
            self._start()
        site = self._contact()
        changed_site = None if site is self._site else packed(site)
        request: OperationRequest = astuple(op), changed_site, self._must_reconnect, isinstance(op, DirectInvocation)
        self._pending_operation = op.operation
        self._site = site
        self._must_reconnect = False
        self._recorder.sent(op.operation, self._server)
        with suppress(OSError):  # `_read` reports the end of the worker
            self._worker.line.send_bytes(pickle.dumps(request))

    def discard(self) -> None:
        """Cancel the pending operation, or replace its worker. A worker that has responded is kept."""
        if self._pending_operation is None:
            return
        if self._timers is not None and self._cancellation is None:
            self._cancellation = Cancellation(self._worker, self._mailbox, self._timers, self._end_cancellation)
        else:
            self._end_worker()
            self._start()

    def reconnect(self) -> None:
        """Use a new connection from the next operation on."""
        self._must_reconnect = True

    def close(self) -> None:
        """End it. An idle worker closes its connection first."""
        self._end_worker()

    def _end_cancellation(self, is_idle: bool) -> None:
        waiting = self._queued
        if is_idle:
            self._mailbox.unwatch(self._worker.line)
            self._attach(self._worker)
        else:
            self._end_worker()
            self._start()
        if waiting is not None:
            self.invoke(waiting)

    def _end_worker(self) -> None:
        if self._cancellation is not None:
            self._cancellation.detach()
        line = self._worker.line
        if not line.closed:
            self._mailbox.unwatch(line)
            if self._pending_operation is None:
                line.close()  # An idle worker then disconnects and exits.
            else:
                self._worker.end()

    def _start(self) -> None:
        self._attach(self._launcher.start(self._location))

    def _attach(self, worker: Worker) -> None:
        self._worker = worker
        self._cancellation = None
        self._queued = None
        self._pending_operation = None
        self._site = None
        self._server = ""
        self._must_reconnect = False
        self._mailbox.watch(self._worker.line, self._read)

    def _read(self) -> None:
        """Handle one message. `Sending` and `ProgramExited` are notices that precede the operation's response."""
        try:
            response = self._worker.line.recv()
        except EOFError, OSError:
            self._end_worker()
            self._recorder.died(self.name)
            if self._pending_operation is not None:
                self._mailbox.add(Completed(self._pending_operation, "info", error="the client's process has ended"))
                self._pending_operation = None
            return
        if isinstance(response, Raised):
            self._mailbox.add(self._explained(error_of(response)))
        elif isinstance(response, ProgramExited):
            self._recorder.program_exited(self.name, response.description)
        elif isinstance(response, Sending) and self._pending_operation is not None:
            self._server = response.server
            self._recorder.sent(self._pending_operation, self._server)
        elif self._pending_operation is not None:
            outcome, output, error, self._server, span, exchanges, is_aborted = response
            self._recorder.sent(self._pending_operation, self._server)
            self._recorder.timed(self._pending_operation, *span)
            self._mailbox.add(Completed(self._pending_operation, outcome, output, error, exchanges, is_aborted))
            self._pending_operation = None

    def _explained(self, error: BaseException) -> BaseException:
        """Turn a driver error that the adapter did not declare into a ContractError. Return others unchanged."""
        if not isinstance(error, Exception) or isinstance(error, SplitbrainError) or out_of_files(error):
            return error
        advice = "raise Unknown if the operation may have taken effect, or list the exception class in `unknown`"
        message = f"client {self.name}: {type(error).__name__}: {error}"
        explained = ContractError(message if is_programming_error(error) else f"{message}; {advice}")
        explained.__cause__ = error
        return explained


class PersistentClient(Client):
    """Keeps working on an operation that has timed out. The next operation waits for it, and may time out unsent."""

    _is_late = False

    def invoke(self, op: Invocation) -> None:
        if self._is_late:
            self._queued = op
        else:
            super().invoke(op)

    def discard(self) -> None:
        self._is_late = self._pending_operation is not None
        self._queued = None

    def _read(self) -> None:
        operation = self._pending_operation
        super()._read()
        if self._is_late and operation is not None and self._pending_operation is None:
            self._recorder.spans.pop(operation, None)  # The history keeps the timeout, and not the late response.
            self._is_late = False
            waiting, self._queued = self._queued, None
            if waiting is not None:
                self.invoke(waiting)
