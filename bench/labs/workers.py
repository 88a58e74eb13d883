"""Runs the cases of solutions on several cores."""

import os
import signal
import sys
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import BrokenExecutor, Future, ProcessPoolExecutor
from contextlib import contextmanager
from multiprocessing import active_children, get_context
from typing import Any, Final, Self

from splitbrain.errors import BenchError
from splitbrain.support.interrupts import blocked
from splitbrain.support.module_path import child_variables

from ..runtimes.processes.workspace import die_with

HASH_SEED_VARIABLE: Final = "PYTHONHASHSEED"


class Workers:
    """A pool of `count` processes, for a `with` statement. With a count of 1, this process does the work itself.

    The block raises BenchError if a worker is killed. When it ends early, so do the workers.
    """

    def __init__(self, count: int) -> None:
        self.count = count
        self._unrelated_children = set(active_children())
        self._futures: list[Future[Any]] = []
        self._pool = None
        if count > 1:
            with _worker_environment():  # The pool starts a resource tracker process at once.
                self._pool = ProcessPoolExecutor(count, get_context("spawn"), _initialize_worker, (os.getpid(),))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        if self._pool is None:
            return
        if not all(future.done() for future in self._futures):
            for process in set(active_children()) - self._unrelated_children:
                process.kill()
        self._pool.shutdown()
        if isinstance(error, BrokenExecutor):
            raise BenchError("a worker process was killed: use fewer --jobs if memory is short") from None

    def submit[T](self, tasks: Sequence[Callable[[], T]]) -> list[Callable[[], T]]:
        """Begin the tasks in order. Returns a function for each, which waits for its result."""
        if self._pool is None:
            return list(tasks)
        with blocked(), _worker_environment():  # for the workers that start now; Ctrl-C is only for this process
            futures = [self._pool.submit(task) for task in tasks]
            self._futures += futures
        return [future.result for future in futures]


@contextmanager
def _worker_environment() -> Iterator[None]:
    """Set the variables and the search path that `multiprocessing` copies to new processes.

    They get the sandbox's hash seed, so that a trusted solution iterates sets in the same order.
    """
    variables = {HASH_SEED_VARIABLE: "0", "PYTHONSAFEPATH": "1", **child_variables()}
    original_variables = {name: os.environ[name] for name in variables if name in os.environ}
    original_path = sys.path
    os.environ.update(variables)
    sys.path = variables["PYTHONPATH"].split(os.pathsep)
    try:
        yield
    finally:
        sys.path = original_path
        for name in variables:
            del os.environ[name]
        os.environ.update(original_variables)


def _initialize_worker(parent: int) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    die_with(parent)
