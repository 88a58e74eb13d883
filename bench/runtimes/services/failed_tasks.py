"""Finds the tasks of a service that have died of an exception which nothing retrieves.

asyncio logs such an exception only when the task is garbage-collected, so a task that is still referenced dies
silently. The service may also retrieve it much later, for example in a supervisor that looks at its tasks every five
seconds. A task is therefore not dead as soon as it fails, but only once the service has had its chance.
"""

import asyncio
import traceback
import weakref
from collections.abc import Hashable
from math import inf
from typing import Any, Final

from ..crashes.error_kinds import ErrorKind, kind_of

MIN_WAIT_SECONDS: Final = 0.5
"""The least time that a running service has for retrieving an exception."""
MAX_SLEEP_SECONDS: Final = 60
"""A task that sleeps for longer is not waited for."""
UNRETRIEVED: Final = "Task exception was never retrieved"
"""The message with which asyncio logs it."""
REAL_CANCEL: Final = asyncio.Task.cancel


class FailedTask:
    """A task or future with an exception. `creator` refers to the task that started it.

    Only weak references are kept: the exception's frames may hold sockets, which close when they are freed.
    """

    def __init__(self, task: Any, creator: weakref.ref[Any] | None = None) -> None:
        self._task = weakref.ref(task)
        self._creator = creator
        self._awaited = self._awaited_by_creator()
        error = task._exception
        lines = ((frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__))
        self.key: Hashable = type(task), type(error).__qualname__, *lines
        """Equal for tasks that fail in the same way."""
        self.is_bug = is_programming_error(error)
        self._due = _end_of_sleeps(task.get_loop()) if self.is_bug and asyncio.isfuture(task) else inf

    @property
    def error(self) -> BaseException | None:
        """The exception, unless it was retrieved, or logged because the task was freed."""
        task = self._task()
        return task._exception if task is not None and task._log_traceback else None

    def is_abandoned(self, now: float) -> bool:
        """Return whether the task has a bug that the service shows no sign of handling.

        Its creator may still await it as long as that makes progress, so the next call compares with this one.
        """
        before, self._awaited = self._awaited, self._awaited_by_creator()
        return now >= self._due and self._awaited in (None, before)

    def _awaited_by_creator(self) -> weakref.ref[Any] | None:
        creator = None if self._creator is None else self._creator()
        return None if creator is None or creator._fut_waiter is None else weakref.ref(creator._fut_waiter)


def _end_of_sleeps(loop: Any) -> float:
    """Return the time by which every task that is sleeping now has run again."""
    now: float = loop.time()
    timers = (timer.when() for timer in loop._scheduled if not timer.cancelled())
    return max([now + MIN_WAIT_SECONDS, *(when for when in timers if when <= now + MAX_SLEEP_SECONDS)])


def cancel_unless_dead(task: Any, msg: object = None) -> bool:
    """Replace `Task.cancel`. On a task that has died of a bug, that would only mark the exception as retrieved."""
    if task._exception is not None and is_programming_error(task._exception):
        return False
    return REAL_CANCEL(task, msg)


def is_programming_error(error: BaseException) -> bool:
    return kind_of("", error_class=type(error).__name__) is ErrorKind.PROGRAMMING


def current_creator() -> weakref.ref[Any] | None:
    """Return a weak reference to the running task, if there is one."""
    loop = asyncio._get_running_loop()
    task = None if loop is None else asyncio.current_task(loop)
    return None if task is None else weakref.ref(task)
