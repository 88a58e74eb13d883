"""Runs shrink attempts, either in this process or in parallel in forked processes.

The shrinker needs one result at a time. Most attempts do not fail, so other cores speculatively run the ones that would
follow. The shrinker gets the same results in the same order on any number of cores, and ends with the same test.
"""

import pickle
from collections.abc import Iterable
from contextlib import suppress
from functools import partial
from itertools import chain, islice
from multiprocessing.connection import wait
from typing import IO, Final

from splitbrain.checkers.checker import Budget
from splitbrain.errors import SplitbrainError
from splitbrain.support.interrupts import INTERRUPTS, blocked, unblocked

from ..definition.test import Test
from ..investigation import ProgressCallback
from ..pipeline.run import Progress, RunResult, run
from ..runtimes.processes.worker_process import WorkerProcess
from ..time_budget import CHECK_INTERVAL_SECONDS

MAX_CHECKER_STATES: Final = 100_000
"""The checker's state limit for one attempt. A time limit would make shrinking nondeterministic."""
LOOKAHEAD: Final = 2
"""The lookahead in attempts per process, so that one long attempt leaves no core idle."""


class Workers:
    """Runs attempts in `processes` parallel processes. More than one requires `os.fork`."""

    def __init__(self, processes: int = 1) -> None:
        self._processes = processes
        self._running: dict[Test, WorkerProcess] = {}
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
                    with blocked():  # Ctrl-C must not lose track of the new process.
                        self._running[candidate] = WorkerProcess.forked(partial(_send_attempt, candidate))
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
            _end(self._running.pop(test))

    def _collect(self) -> None:
        """Wait briefly for an attempt to finish, and store its result."""
        ready = wait([child.responses.fileno() for child in self._running.values()], CHECK_INTERVAL_SECONDS)
        if not ready:
            return
        test = next(test for test, child in self._running.items() if child.responses.fileno() in ready)
        try:
            self._done[test] = pickle.load(self._running[test].responses)
        except EOFError, pickle.UnpicklingError:  # The child was killed, or raised an error that the user must see.
            self._done[test] = _run_attempt(test)
        _end(self._running.pop(test))


def _end(child: WorkerProcess) -> None:
    """Interrupt the child, so that it removes its files and reaps its servers. Only then is CPU time counted."""
    child.interrupt()
    with child.responses:
        child.responses.read()  # It may be sending a result that nobody needs.
    child.end(None)


def _send_attempt(test: Test, _requests: IO[bytes], responses: IO[bytes]) -> None:
    with suppress(BaseException):  # Without a result, the parent runs the attempt itself if it still needs it.
        with unblocked():
            result = _run_attempt(test)
        pickle.dump(result, responses)
        responses.flush()


def _run_attempt(test: Test, on_progress: ProgressCallback | None = None) -> RunResult | None:
    try:
        return run(test, progress=on_progress, budget=Budget(None, MAX_CHECKER_STATES))
    except SplitbrainError:  # such as for a number of servers that the system cannot have
        return None
