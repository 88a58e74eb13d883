"""Runs shrink attempts, either in this process or in parallel in forked processes.

The shrinker needs one result at a time. Most attempts do not fail, so other cores speculatively run the ones that would
follow. The shrinker gets the same results in the same order on any number of cores, and ends with the same test.
"""

import os
import signal
from collections.abc import Iterable
from itertools import chain, islice
from multiprocessing.connection import Connection, Pipe, wait
from typing import Final, NoReturn

from splitbrain.checkers.checker import Budget
from splitbrain.errors import SplitbrainError
from splitbrain.support.background import fork
from splitbrain.support.interrupts import INTERRUPTS, blocked, unblocked

from ..definition.test import Test
from ..investigation import ProgressCallback
from ..pipeline.run import Progress, RunResult, run
from ..runtimes.processes.workspace import die_with
from ..time_budget import CHECK_INTERVAL_SECONDS

MAX_CHECKER_STATES: Final = 100_000
"""The checker's state limit for one attempt. A time limit would make shrinking nondeterministic."""
LOOKAHEAD: Final = 2
"""The lookahead in attempts per process, so that one long attempt leaves no core idle."""


class Workers:
    """Runs attempts in `processes` parallel processes. More than one requires `os.fork`."""

    def __init__(self, processes: int = 1) -> None:
        self._processes = processes
        self._running: dict[Test, _Fork] = {}
        self._done: dict[Test, RunResult | None] = {}

    def result(
        self, test: Test, later: Iterable[Test], on_progress: ProgressCallback = lambda _: None
    ) -> RunResult | None:
        """Run the test, or return None if it cannot run. `later` has the tests that follow if this one does not fail.

        `on_progress` is called periodically, and may raise to abort.
        """
        if self._processes == 1:
            return _run_attempt(test, on_progress)
        upcoming = list(islice(chain([test], later), LOOKAHEAD * self._processes))
        self._keep_only(upcoming)
        while test not in self._done:
            for candidate in upcoming:
                has_room = len(self._running) < self._processes or candidate is test
                if has_room and candidate not in self._running and candidate not in self._done:
                    with blocked():  # SIGINT stays blocked in the child until `_serve` can handle it.
                        self._running[candidate] = _Fork(candidate)
            self._collect()
            if test not in self._done:
                on_progress(Progress("faults", 0, 0))  # The time budget may abort a run in this phase.
        return self._done.pop(test)

    def close(self) -> None:
        """Stop all running attempts."""
        with INTERRUPTS.deferred():
            self._keep_only([])

    def _keep_only(self, upcoming: list[Test]) -> None:
        self._done = {test: result for test, result in self._done.items() if test in upcoming}
        for test in [test for test in self._running if test not in upcoming]:
            self._running.pop(test).end()

    def _collect(self) -> None:
        """Wait briefly for an attempt to finish, and store its result."""
        ready = wait([child.receiver for child in self._running.values()], CHECK_INTERVAL_SECONDS)
        if not ready:
            return
        test = next(test for test, child in self._running.items() if child.receiver in ready)
        try:
            self._done[test] = self._running[test].receiver.recv()
        except EOFError, OSError:  # The child was killed, or raised an error that the user must see.
            self._done[test] = _run_attempt(test)
        self._running.pop(test).end()


class _Fork:
    """A child process that runs one attempt, and sends the result through a pipe."""

    def __init__(self, test: Test) -> None:
        self.receiver, sender = Pipe(duplex=False)
        parent = os.getpid()
        self._pid = fork()
        if not self._pid:
            _serve(test, sender, parent)
        sender.close()

    def end(self) -> None:
        """Interrupt the child, so that it removes its files and reaps its servers. Only then is CPU time counted."""
        os.kill(self._pid, signal.SIGINT)
        with self.receiver:
            while os.read(self.receiver.fileno(), 1 << 16):  # It may be sending a result that nobody needs.
                pass
        os.waitpid(self._pid, 0)


def _serve(test: Test, sender: Connection, parent: int) -> NoReturn:
    try:
        os.setsid()  # Ctrl-C is for the parent
        die_with(parent)
        signal.signal(signal.SIGINT, signal.default_int_handler)
        with unblocked():
            result = _run_attempt(test)
        sender.send(result)
    finally:
        os._exit(0)


def _run_attempt(test: Test, on_progress: ProgressCallback | None = None) -> RunResult | None:
    try:
        return run(test, progress=on_progress, budget=Budget(None, MAX_CHECKER_STATES))
    except SplitbrainError:  # such as for a number of servers that the system cannot have
        return None
