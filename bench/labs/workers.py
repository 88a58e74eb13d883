"""Runs the cases of solutions on several cores.

Each worker process runs this module. It reads pickled tasks, and responds to each with a pickled (result, exception).
"""

import pickle
import traceback
from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from queue import SimpleQueue
from typing import IO, Any, Final, Self

from splitbrain.errors import BenchError
from splitbrain.support.interrupts import blocked

from ..runtimes.processes.worker_process import WorkerProcess, serve

MODULE: Final = f"{__package__}.workers"


class Workers:
    """A pool of `count` processes, for a `with` statement. With a count of 1, this process does the work itself.

    When the block ends early, so do the workers. They have the sandbox's hash seed, so that a trusted solution iterates
    sets in the same order.
    """

    def __init__(self, count: int) -> None:
        self.count = count
        self._processes: list[WorkerProcess] = []
        self._idle: SimpleQueue[WorkerProcess] = SimpleQueue()
        self._threads = ThreadPoolExecutor(max(count, 1))  # Each waits for one worker's response.
        self._futures: list[Future[Any]] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if not all(future.done() for future in self._futures):
            for process in self._processes:
                process.kill()
        self._threads.shutdown(cancel_futures=True)
        for process in self._processes:
            process.end(None)
            process.responses.close()

    def submit[T](self, tasks: Sequence[Callable[[], T]]) -> list[Callable[[], T]]:
        """Begin the tasks in order, and return a function for each that waits for its result.

        That function raises the task's exception, or BenchError if its worker was killed.
        """
        if self.count <= 1:
            return list(tasks)
        with blocked():  # New threads inherit this, so that Ctrl-C wakes the main thread.
            while len(self._processes) < min(self.count, len(self._futures) + len(tasks)):
                self._processes.append(WorkerProcess.spawned(MODULE))
                self._idle.put(self._processes[-1])
            futures = [self._threads.submit(self._run, task) for task in tasks]
            self._futures += futures
        return [future.result for future in futures]

    def _run[T](self, task: Callable[[], T]) -> T:
        result: T
        process = self._idle.get()
        try:
            _send(task, process.requests)
            result, error = pickle.load(process.responses)
        except OSError, EOFError, pickle.UnpicklingError:
            raise BenchError("a worker process was killed: use fewer --jobs if memory is short") from None
        finally:
            self._idle.put(process)
        if error is not None:
            raise error
        return result


def _run_tasks(tasks: IO[bytes], results: IO[bytes]) -> None:
    while True:
        try:
            task = pickle.load(tasks)
        except EOFError:
            return
        try:
            _send((task(), None), results)
        except BaseException as error:
            error.add_note("".join(traceback.format_exception(error)))  # Pickling drops the traceback.
            _send((None, error), results)


def _send(message: object, pipe: IO[bytes]) -> None:
    pipe.write(pickle.dumps(message))
    pipe.flush()


if __name__ == "__main__":
    serve(_run_tasks)
