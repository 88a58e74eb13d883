"""Replacements that make threads, locks and queues wait in simulated time.

Events, conditions, semaphores, futures and thread pools are built on these, and are Python's own code.

A node runs one thread at a time, so a real blocking call would stop the whole simulation. Instead,
`scheduler.wait(seconds, condition)` runs the other threads until the call would succeed. `scheduler.poll()` counts a
microsecond of busy waiting, so that a spin loop lets time pass. Within `outside()`, the real functions apply.
"""

import _thread
import queue
import threading
from collections.abc import Callable
from concurrent.futures import Future, ProcessPoolExecutor, ThreadPoolExecutor
from functools import partial
from multiprocessing import get_context, synchronize
from types import ModuleType
from typing import Any, Final

from ..failed_tasks import FailedTask, is_programming_error
from ..machine.machine import Machine, outside
from ..machine.unsupported import rejecting

LOCK: Final[Any] = type(threading.Lock())
RLOCK: Final[Any] = type(threading.RLock())
SEMAPHORE: Final[Any] = vars(synchronize)["_multiprocessing"].SemLock
REAL_SEMAPHORE_INIT: Final[Any] = synchronize.SemLock.__init__
REAL_SEMAPHORE_ACQUIRE: Final = SEMAPHORE.acquire
REAL_ACQUIRE_RESTORE: Final = RLOCK._acquire_restore
REAL_POOL_INIT: Final = ThreadPoolExecutor.__init__
REAL_SUBMIT: Final = ThreadPoolExecutor.submit
REAL_SHUTDOWN: Final = ThreadPoolExecutor.shutdown


def _start(machine: Machine, thread: threading.Thread) -> None:
    if thread.ident is not None:
        raise RuntimeError("threads can only be started once")
    machine.scheduler.start(thread)


def _join(machine: Machine, thread: threading.Thread, timeout: float | None = None) -> None:
    with outside():
        threading.Thread.join(thread, 0)  # raises if the thread cannot be joined
    scheduler = machine.scheduler
    joined = [started for started in scheduler.started if started.thread is thread]
    if thread is threading.main_thread():
        joined = [scheduler.main]
    scheduler.wait(timeout, lambda: all(started.ended for started in joined))


def _wrap_acquire(real: Callable[..., bool], is_free: Callable[[Any], bool]) -> Callable[..., bool]:
    def acquire(machine: Machine, lock: Any, blocking: bool = True, timeout: float | None = None) -> bool:
        if machine.scheduler.started:  # There are threads besides the main one.
            machine.scheduler.poll()  # the thread may be spinning on a queue or an event
        if real(lock, False):
            return True
        seconds = None if timeout is None or timeout < 0 else timeout
        return bool(blocking) and machine.scheduler.wait(seconds, lambda: is_free(lock)) and real(lock)

    return acquire


def _acquire_semaphore(machine: Machine, semaphore: Any, block: bool = True, timeout: float | None = None) -> bool:
    """Acquire a `multiprocessing` lock, whose parameter is named `block` instead of `blocking`."""
    acquire = _wrap_acquire(REAL_SEMAPHORE_ACQUIRE, SEMAPHORE._get_value)
    return acquire(machine, semaphore, block, timeout)


def _is_unowned(lock: Any) -> bool:
    return not lock.locked()


def _new_semaphore(machine: Machine, semaphore: Any, *args: Any, ctx: Any) -> None:
    """Create a `multiprocessing` lock in the fork context, because the others start a resource tracker process."""
    REAL_SEMAPHORE_INIT(semaphore, *args, ctx=get_context("fork"))


def _restore(machine: Machine, lock: Any, state: Any) -> None:
    """Reacquire a reentrant lock, as `Condition.wait` does before it returns."""
    machine.scheduler.wait(None, lambda: _is_unowned(lock))
    REAL_ACQUIRE_RESTORE(lock, state)


def _get(machine: Machine, items: queue.SimpleQueue[Any], block: bool = True, timeout: float | None = None) -> Any:
    if block:
        machine.scheduler.wait(timeout, items.qsize)
    return queue.SimpleQueue.get_nowait(items)


def _new_pool(machine: Machine, pool: Any, *args: Any, **kwargs: Any) -> None:
    REAL_POOL_INIT(pool, *args, **kwargs)
    machine.pools[pool] = pool  # The node has created it, so `_submit` needs no substitute.


def _submit(machine: Machine, pool: Any, /, *args: Any, **kwargs: Any) -> Any:
    """Submit to this node's threads, even for a process pool or a pool that belongs to a shared library."""
    if pool not in machine.pools:
        setup = getattr(pool, "_initializer", None), getattr(pool, "_initargs", ())
        machine.pools[pool] = ThreadPoolExecutor(pool._max_workers, "", *setup)
    job = REAL_SUBMIT(machine.pools[pool], *args, **kwargs)
    job.__class__ = _Job
    job.add_done_callback(partial(_observe_job, machine))
    return job


def _retrieving(method: Callable[..., Any]) -> Callable[..., Any]:
    def retrieve(job: _Job, *args: Any, **kwargs: Any) -> Any:
        try:
            return method(job, *args, **kwargs)
        finally:
            job._log_traceback = job._state != "FINISHED"  # `done` would acquire a lock, which takes time.
            del job  # The exception's traceback has this frame.

    return retrieve


class _Job(Future[Any]):
    """Like asyncio's futures, it has `_log_traceback` until its outcome is retrieved."""

    _log_traceback = True
    result = _retrieving(Future.result)
    exception = _retrieving(Future.exception)
    _get_snapshot = _retrieving(vars(Future)["_get_snapshot"])


def _observe_job(machine: Machine, job: Any) -> None:
    """Programs often ignore the failures of jobs, for example once a quorum has responded. So only bugs count."""
    if job._exception is not None and is_programming_error(job._exception) and not machine.dead:
        machine.failed_jobs.append(job)
        machine.on_failed_task(FailedTask(job))


def _shutdown(machine: Machine, pool: Any, *args: Any, **kwargs: Any) -> None:
    if pool in machine.pools:
        REAL_SHUTDOWN(machine.pools[pool], *args, **kwargs)


def _is_alive(machine: Machine, thread: threading.Thread) -> bool:
    machine.scheduler.poll()
    with outside():
        return threading.Thread.is_alive(thread)


FUNCTIONS: Final[dict[ModuleType, dict[str, Any]]] = {
    _thread: {"start_new_thread": rejecting("_thread.start_new_thread", "use `threading.Thread`")},
    threading: {"_newname": lambda machine, template: template % next(machine.thread_numbers)},
}

METHODS: Final[dict[tuple[Any, str], Any]] = {
    (threading.Thread, "start"): _start,
    (threading.Thread, "join"): _join,
    (threading.Thread, "is_alive"): _is_alive,
    **{(LOCK, name): _wrap_acquire(LOCK.acquire, lambda lock: not lock.locked()) for name in ("acquire", "__enter__")},
    **{(RLOCK, name): _wrap_acquire(RLOCK.acquire, _is_unowned) for name in ("acquire", "__enter__")},
    **{(SEMAPHORE, name): _acquire_semaphore for name in ("acquire", "__enter__")},
    (synchronize.SemLock, "__init__"): _new_semaphore,
    (RLOCK, "_acquire_restore"): _restore,
    (queue.SimpleQueue, "get"): _get,
    (ThreadPoolExecutor, "__init__"): _new_pool,
    (ThreadPoolExecutor, "submit"): _submit,
    (ProcessPoolExecutor, "submit"): _submit,
    (ThreadPoolExecutor, "shutdown"): _shutdown,
    (ProcessPoolExecutor, "shutdown"): _shutdown,
}
