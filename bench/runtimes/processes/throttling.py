"""Limits the processor time and the open files of any running process."""

import os
import resource
import signal
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from splitbrain.support.linux import pidfd_open, pidfd_send_signal

from .workspace import Process, start_time_of

PERIOD_SECONDS: Final = 0.05
"""The length of one stop-and-run cycle, in seconds. It is shorter than typical failure detection timeouts."""

type ProcessFinder = Callable[[], Sequence[Process]]
"""A callback that returns the current target processes, such as `partial(process_tree, pid)`."""


def process_tree(root: int) -> list[Process]:
    """The process and all that descend from it at present, parents first; [] if it has ended."""
    started = start_time_of(root)
    processes = [] if started is None else [Process(root, started)]
    for process in processes:  # The list grows during the loop.
        for child in _children(process.pid):
            child_started = start_time_of(child)
            if child_started is not None and all(child != known.pid for known in processes):
                processes.append(Process(child, child_started))
    return processes


class CpuThrottle:
    """Throttles processes by stopping them (SIGSTOP) for the fraction `share` of each period.

    A background thread does this until `end`. No other code may stop or resume the processes meanwhile. Signals go
    through pidfds, so a reused pid is never hit.
    """

    def __init__(self, find_processes: ProcessFinder, share: float, period: float = PERIOD_SECONDS) -> None:
        self._find_processes = find_processes
        self._stop_seconds = share * period
        self._run_seconds = (1 - share) * period
        self._ended = threading.Event()
        self._stopped_ns = 0
        self._thread = threading.Thread(target=self._throttle, daemon=True)
        self._thread.start()

    def end(self) -> int:
        """Stop throttling, and return the total stopped time in nanoseconds."""
        self._ended.set()
        self._thread.join()
        return self._stopped_ns

    def _throttle(self) -> None:
        while not self._ended.is_set():
            with _stopped(self._find_processes) as since:
                self._ended.wait(self._stop_seconds)
                self._stopped_ns += 0 if since is None else time.monotonic_ns() - since
            self._ended.wait(self._run_seconds)


class FileLimit:
    """Prevents processes from opening more files or connections than they have now (EMFILE).

    New processes inherit their parent's limit. Only the soft limit changes, so that it can be restored without
    privileges. A program that raises its own limit therefore undoes the fault.
    """

    def __init__(self, find_processes: ProcessFinder) -> None:
        self._find_processes = find_processes
        self._original_limits: dict[Process, int] = {}
        for process in find_processes():
            with suppress(OSError):
                soft, hard = resource.prlimit(process.pid, resource.RLIMIT_NOFILE)
                # The limit applies to descriptor numbers, so any higher value would leave a free one.
                resource.prlimit(process.pid, resource.RLIMIT_NOFILE, (min(_lowest_free(process.pid), soft), hard))
                self._original_limits[process] = soft

    @property
    def count(self) -> int:
        """How many processes were limited."""
        return len(self._original_limits)

    def end(self) -> None:
        """Restore the limits, including the inherited limits of new processes."""
        usual = next(iter(self._original_limits.values()), None)  # New processes get the first process's limit.
        for process in self._find_processes():
            soft = self._original_limits.get(process, usual)
            if soft is not None:
                with suppress(OSError):
                    hard = resource.prlimit(process.pid, resource.RLIMIT_NOFILE)[1]
                    resource.prlimit(process.pid, resource.RLIMIT_NOFILE, (soft, hard))


@contextmanager
def _stopped(find_processes: ProcessFinder) -> Iterator[int | None]:
    """Stop the processes during the block. Yield the monotonic time of the first stop, or None if there was none.

    The search is repeated to find children forked before their parent stopped, which may take a while.
    """
    handles: dict[Process, int] = {}
    since = None
    try:
        while True:
            fresh = [process for process in find_processes() if process not in handles]
            if not fresh:
                break
            for process in fresh:
                handles[process] = _stop(process)
                if since is None and handles[process] >= 0:
                    since = time.monotonic_ns()
        yield since
    finally:
        for handle in reversed(handles.values()):
            if handle >= 0:
                with suppress(ProcessLookupError):
                    pidfd_send_signal(handle, signal.SIGCONT)
                os.close(handle)


def _stop(process: Process) -> int:
    """Stop a process and return its pidfd, or -1 if it has exited."""
    try:
        handle = pidfd_open(process.pid)
    except OSError:
        return -1
    try:
        if start_time_of(process.pid) == process.started:  # Otherwise the pid has been reused.
            pidfd_send_signal(handle, signal.SIGSTOP)
            return handle
    except OSError:
        pass
    os.close(handle)
    return -1


def _children(pid: int) -> list[int]:
    """The children of all threads of a process, where the kernel tells (CONFIG_PROC_CHILDREN)."""
    found: list[int] = []
    with suppress(OSError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            with suppress(OSError):
                found += map(int, Path(f"/proc/{pid}/task/{thread}/children").read_text(encoding="ascii").split())
    return found


def _lowest_free(pid: int) -> int:
    """Return the process's lowest unused file descriptor."""
    taken = {int(name) for name in os.listdir(f"/proc/{pid}/fd")}
    return next(number for number in range(len(taken) + 1) if number not in taken)
