"""Lets the blocking code of the bench wait in virtual time. Its threads take turns, so that only one runs at a time."""

import os
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from queue import SimpleQueue
from typing import Final

from splitbrain.support.units import SECOND

from .simulation import Simulation

UPTIME_NS: Final = 1000 * SECOND
"""The value of traced programs' monotonic clock at simulation time 0."""


class SimulatedClock:
    """A `RunClock` in virtual time. The simulation advances while the main thread waits."""

    def __init__(self, simulation: Simulation) -> None:
        self.origin = UPTIME_NS
        """The monotonic time from which `now` counts, in nanoseconds."""
        self._simulation = simulation
        self._tasks: dict[int | None, _Task] = {}
        """The spawned tasks, keyed by thread id."""
        self._now = simulation.loop.now

    @property
    def now(self) -> int:
        return UPTIME_NS + self._now() - self.origin

    @property
    def wall(self) -> float:
        return (self._simulation.epoch + self._simulation.now) / SECOND

    def sleep(self, seconds: float) -> None:
        self.wait(seconds, lambda: False)

    def sleep_until(self, seconds: float, is_due: Callable[[], bool]) -> None:
        """Suspend a spawned thread until `is_due`, polling every `seconds`.

        The main thread does the polling, which saves two thread switches each time.
        """
        task = self._tasks[threading.get_ident()]
        timers = self._simulation.timers
        delay = round(seconds * SECOND)

        def poll() -> None:
            if is_due():
                task.resume(task.turn)
            else:
                timers.call(delay, poll)

        timers.call(delay, poll)
        task.suspend()

    def spawn(self, function: Callable[[], None]) -> Callable[[], bool]:
        """Run `function` in a new thread. Return a function that tells whether it is still running."""
        task = _Task(function)
        self._tasks[task.thread.ident] = task
        self._simulation.timers.call(0, task.resume, task.turn)
        return lambda: not task.has_finished

    def wait(self, seconds: float | None, done: Callable[[], object]) -> None:
        """Wait until `done`, for at most `seconds`. A spawned thread wakes early only when its `alarm` is called.

        The main thread checks `done` after each `Loop.step`, so slices not reported to Python cannot end the wait.
        """
        simulation = self._simulation
        delay = None if seconds is None else round(seconds * SECOND)
        task = self._tasks.get(threading.get_ident())
        if task is None:  # the main thread
            until = None if delay is None else self._now() + delay
            while not done() and simulation.step(until):
                pass
        elif not done():
            if delay is not None:
                simulation.timers.call(delay, task.resume, task.turn)
            task.suspend()

    def alarm(self) -> Callable[[], None]:
        """Return a function that ends this thread's next `wait`. For the main thread, it does nothing."""
        task = self._tasks.get(threading.get_ident())
        return (lambda: None) if task is None else partial(task.resume, task.turn)

    def close(self) -> None:
        """End the spawned threads."""
        for task in self._tasks.values():
            task.cancel()


class _Task:
    """A thread that runs only between `resume` and its next `suspend`."""

    def __init__(self, function: Callable[[], None]) -> None:
        self.turn = 0
        """Counts its waits, so that the timeout of an earlier wait does not end a later one."""
        self.has_finished = False
        self._is_cancelled = False
        self._resumed: SimpleQueue[None] = SimpleQueue()
        self._yielded: SimpleQueue[BaseException | None] = SimpleQueue()
        self.thread = threading.Thread(target=self._run, args=(function,), daemon=True)
        self.thread.start()

    def resume(self, turn: int) -> None:
        """Run the thread if it is still in wait number `turn`. If it fails, re-raise its exception."""
        if turn == self.turn and not self.has_finished:
            self.turn += 1
            with suppress(OSError):  # see cpu_affinity.py
                os.sched_setaffinity(self.thread.native_id or 0, os.sched_getaffinity(0))
            self._resumed.put(None)
            if error := self._yielded.get():
                raise error

    def suspend(self) -> None:
        self._yielded.put(None)
        self._await_turn()

    def cancel(self) -> None:
        self._is_cancelled = True
        self._resumed.put(None)
        self.thread.join()

    def _await_turn(self) -> None:
        self._resumed.get()
        if self._is_cancelled:
            raise SystemExit

    def _run(self, function: Callable[[], None]) -> None:
        failure = None
        try:
            self._await_turn()
            function()
        except BaseException as error:  # After `cancel`, nobody resumes the thread, so its SystemExit is never raised.
            failure = error
        finally:
            self.has_finished = True
            self._yielded.put(failure)
