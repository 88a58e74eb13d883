"""A client of a database: a thread that carries out one operation at a time."""

import threading
from collections.abc import Callable
from functools import partial
from math import inf
from queue import SimpleQueue
from time import monotonic

from ....errors import ContractError, SplitbrainError
from ....histories.event import Invocation
from ....systems.database import Connection, Refused, Unknown, end, outcome_of
from ..actions import Completed
from ..crash import out_of_files
from .namespace_sockets import Inside, being

REST = 0.05
"""Seconds for which a client rests that has found nobody, so that it does not use up the operations of the others."""


class Client:
    """A client, which asks one server. `connect` makes a connection, `tell` is given answers and unforeseen errors.
    `inside` is where the client is. After `longest_silence` seconds without an operation it connects anew.

    `sent` is called with the number of each operation and the connection's `answered_by`, which is "" unless the
    connection leads to another server than the client's own.
    """

    def __init__(
        self,
        name: str,
        connect: Callable[[], Connection],
        tell: Callable[[Completed | BaseException], None],
        inside: Inside,
        longest_silence: float = inf,
        sent: Callable[[int, str], None] = lambda operation, server: None,
    ) -> None:
        self.name = name
        self._tell = tell
        self._new_worker = partial(_Worker, connect, self._answer, inside, longest_silence, sent)
        self._worker = self._new_worker()

    def invoke(self, op: Invocation) -> None:
        """Carry out an operation."""
        self._worker.queue.put(op)

    def discard(self) -> None:
        """Give up what it does, and start afresh."""
        self._worker.give_up()
        self._worker = self._new_worker()

    def reconnect(self) -> None:
        """Use a new connection from the next operation on."""
        self._worker.outdated = True

    def close(self) -> None:
        """End it."""
        self._worker.give_up()

    def _answer(self, what: Completed | BaseException) -> None:
        if isinstance(what, Exception) and not isinstance(what, SplitbrainError) and not out_of_files(what):
            why = f"client {self.name}: {type(what).__name__}: {what}"
            error, what = (
                what,
                ContractError(f"{why}; raise Unknown where nobody knows whether the operation has happened"),
            )
            what.__cause__ = error
        self._tell(what)


class _Worker:
    """The thread, and the connection that it has."""

    def __init__(
        self,
        connect: Callable[[], Connection],
        tell: Callable[[Completed | BaseException], None],
        inside: Inside,
        longest_silence: float,
        sent: Callable[[int, str], None],
    ) -> None:
        self.outdated = False
        self._sent = sent
        self.queue: SimpleQueue[Invocation | None] = SimpleQueue()
        self._connect = connect
        self._tell = tell
        self._inside = inside
        self._longest_silence = longest_silence
        self._asked = 0.0
        """When it was asked for the last operation (seconds)."""
        self._connection: Connection | None = None
        self._given_up = False
        self._rest = threading.Event()
        threading.Thread(target=self._run, daemon=True).start()

    def give_up(self) -> None:
        """End the thread, even while it waits for an answer."""
        self._given_up = True
        self._rest.set()
        self.queue.put(None)
        self._disconnect()

    def _run(self) -> None:
        with being(self._inside):
            self._work()

    def _work(self) -> None:
        while (op := self.queue.get()) is not None:
            try:
                answer: Completed | BaseException = self._carry_out(op)
            except BaseException as error:
                answer = error
            if not self._given_up:
                self._tell(answer)
        self._disconnect()

    def _carry_out(self, op: Invocation) -> Completed:
        now, before = monotonic(), self._asked
        self._asked = now
        if self.outdated or now - before > self._longest_silence:
            self.outdated = False
            self._disconnect()
        self._sent(op.operation, "")
        connection = self._connection
        try:
            if connection is None:
                connection = self._connection = self._connect()
        except (OSError, Refused, Unknown) as error:
            if out_of_files(error):
                raise
            self._rest.wait(REST)
            return Completed(op.operation, "fail", error=f"no connection: {_words(error)}")
        if self._given_up:  # while it connected; the run may be over, and its data removed
            return Completed(op.operation, "fail", error="not sent")
        self._sent(op.operation, getattr(connection, "answered_by", ""))
        try:
            return Completed(op.operation, "ok", connection.invoke(op))
        except (Refused, Unknown, OSError) as error:
            if not isinstance(error, Refused):
                self._disconnect()
            return Completed(op.operation, outcome_of(op, error), error=_words(error))
        finally:  # it may have found another primary meanwhile
            self._sent(op.operation, getattr(connection, "answered_by", ""))

    def _disconnect(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            end(connection)


def _words(error: BaseException) -> str:
    return str(error) or type(error).__name__
