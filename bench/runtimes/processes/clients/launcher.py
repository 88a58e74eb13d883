"""Starts and kills *workers*, the processes that run an adapter's database driver on behalf of the main process.

    launcher = launcher_of(adapter)      # starts a process that loads the adapter once
    worker = launcher.start(location)    # forks it; `location` names the network that the worker enters
    worker.line.send(request)            # `line` is the pipe to the worker
    worker.end()                         # kills it, even if its driver hangs

An adapter that sets `shares_memory` gets threads instead of processes. `Caller` uses a worker for blocking calls such
as `ready`. The code at the other end of the pipes is in worker.py.
"""

import os
import pickle
import socket
import subprocess
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import count
from multiprocessing.connection import Connection
from typing import Any, Final, NamedTuple, Protocol

import cloudpickle  # type: ignore[import-untyped]

from splitbrain.errors import BenchError, ContractError
from splitbrain.support.module_path import PYTHON, child_variables
from splitbrain.systems.database import Site

from . import worker
from .pipe import MessagePipe
from .session import SHARES_MEMORY_ADVICE, Session
from .worker import Call, Interrupt, Raised, WorkerCode, WorkerLocation

GRACE_SECONDS: Final = 10.0
"""The seconds by which a call may exceed the operation timeout before its worker is killed."""
PRELOADED: Final = ("splitbrain.bench.runtimes.processes.shims.interceptor", "encodings.idna")
"""The modules that a worker would otherwise import before its first connection.

A timeout replaces the worker, and the new worker starts within the timeout of the next operation. On a busy machine
a slow start therefore causes another timeout, and the client may never reach a server again.
"""


class Worker(NamedTuple):
    """A worker's handle. `end` kills the worker and closes its pipe, `line`.

    `interrupt` wakes a traced worker that is blocked in its driver.
    """

    line: MessagePipe
    end: Callable[[], None]
    interrupt: Callable[[], None] = lambda: None


class Launcher(Protocol):
    def start(self, location: WorkerLocation) -> Worker:
        """Start a worker. Requests queue in its pipe until it runs. Thread-safe."""

    def close(self) -> None:
        """End all workers."""


class LauncherProcess(Protocol):
    """The process that forks workers (worker.py:launch), with its sockets for requests and for descriptors."""

    control: MessagePipe
    descriptors: socket.socket

    def line(self, end: socket.socket) -> MessagePipe:
        """Wrap the main process's end of a socket pair as a message pipe."""

    def wait(self) -> None:
        """Wait for the end of the process, whose sockets are closed."""


def launcher_of(adapter: WorkerCode, *by_name: Callable[[], WorkerCode], variables: Mapping[str, str] = {}) -> Launcher:
    """Return a thread or process launcher for the adapter. Worker processes get the environment `variables`.

    `by_name` are fallbacks for an adapter that cannot be pickled: functions that import it in the launcher process.
    """
    return (
        ThreadLauncher(adapter)
        if adapter.database.shares_memory
        else ProcessLauncher(_Child(variables), adapter, *by_name)
    )


class _Child:
    """A `LauncherProcess` that is an ordinary subprocess."""

    def __init__(self, variables: Mapping[str, str]) -> None:
        control, child_control = socket.socketpair()
        self.descriptors, child_descriptors = socket.socketpair()
        self.control = self.line(control)
        program = f"import {', '.join(PRELOADED)}; from {worker.__name__} import main; main()"
        with child_control, child_descriptors:
            inherited = [child_control.fileno(), child_descriptors.fileno()]
            self._process = subprocess.Popen(
                [*PYTHON, "-u", "-c", program, *map(str, inherited)],
                stdin=subprocess.DEVNULL,
                pass_fds=inherited,
                start_new_session=True,
                env={**os.environ, **variables, **child_variables()},
            )

    def line(self, end: socket.socket) -> MessagePipe:
        return Connection(end.detach())

    def wait(self) -> None:
        try:
            self._process.wait(GRACE_SECONDS)
        except subprocess.TimeoutExpired:  # it still loads the adapter
            self._process.kill()
            self._process.wait()


class ProcessLauncher:
    """Forks workers, which exit with the main process. Raises ContractError if the adapter cannot be loaded."""

    def __init__(self, process: LauncherProcess, adapter: WorkerCode, *by_name: Callable[[], WorkerCode]) -> None:
        self._numbers = count()
        self._lock = threading.Lock()
        self._process = process
        self._control = process.control
        self._descriptors = process.descriptors
        try:
            # Send the pickled adapter. Raise only if that and every fallback return an error message.
            problem = self._load(partial(WorkerCode, *adapter))
            if problem and all(self._load(fallback) != "" for fallback in by_name):
                raise ContractError(
                    f"{type(adapter.connector).__name__} cannot be loaded: {problem}: {SHARES_MEMORY_ADVICE}"
                )
        except BaseException:
            self.close()
            raise

    def start(self, location: WorkerLocation) -> Worker:
        parent_end, worker_end = socket.socketpair()
        with parent_end, worker_end, self._lock:
            number = next(self._numbers)
            try:
                self._control.send((number, location))
                socket.send_fds(self._descriptors, [b"."], [worker_end.fileno()])
            except OSError:
                raise BenchError("the client launcher process exited") from None
            line = self._process.line(parent_end)
        return Worker(line, partial(self._end, number, line), partial(self._request, Interrupt(number)))

    def close(self) -> None:
        with self._lock:
            self._control.close()
            self._descriptors.close()
        self._process.wait()

    def _load(self, adapter: Callable[[], WorkerCode]) -> str:
        """Have the launcher load the adapter. Return the error message, or "" on success."""
        try:
            self._control.send_bytes(cloudpickle.dumps(adapter))
            return str(self._control.recv())
        except Exception as error:
            return str(error) or "the process has ended"

    def _end(self, number: int, line: MessagePipe) -> None:
        self._request(number)  # A bare number asks the launcher to kill that worker.
        line.close()

    def _request(self, request: int | Interrupt) -> None:
        with self._lock, suppress(OSError):  # all workers have ended
            self._control.send(request)


class ThreadLauncher:
    """Runs workers as threads. A thread cannot be killed, so `end` only closes its pipe and its connection."""

    def __init__(self, adapter: WorkerCode) -> None:
        self._adapter = adapter
        self._sessions: dict[MessagePipe, Session] = {}

    def start(self, location: WorkerLocation) -> Worker:
        parent_end, worker_end = (Connection(end.detach()) for end in socket.socketpair())
        threading.Thread(target=self._serve, args=(location, parent_end, worker_end), daemon=True).start()
        return Worker(parent_end, partial(self._end, parent_end))

    def close(self) -> None:
        """Do nothing, because each thread exits when its pipe closes."""

    def _serve(self, location: WorkerLocation, parent_end: MessagePipe, worker_end: Connection) -> None:
        with worker_end:
            try:
                worker.enter_network(location)
                worker.serve(self._adapter, worker_end, partial(self._sessions.__setitem__, parent_end))
            except BenchError as error:
                worker.reply_with_error(worker_end, error)

    def _end(self, line: MessagePipe) -> None:
        line.close()
        if session := self._sessions.pop(line, None):
            with suppress(Exception):
                session.disconnect()


class Caller:
    """Calls adapter functions in a worker at one location. Not thread-safe."""

    def __init__(self, launcher: Launcher, location: WorkerLocation) -> None:
        self._start = partial(launcher.start, location)
        self._worker: Worker | None = None
        self._pickled: dict[Callable[..., Any], tuple[Site, bytes]] = {}
        """Caches each function's last single-site call, because pickling a site is slower than many calls."""

    def __call__[T](self, function: Callable[..., T], *sites: Site | list[Site]) -> T:
        """Return `function(adapter, *sites)`, computed in the worker. A `Site` describes one server.

        Re-raises its errors, as Refused or Unknown if the adapter declares them so. Raises OSError if it hangs.
        """
        first_site = sites[0][0] if isinstance(sites[0], list) else sites[0]
        self._worker = self._worker or self._start()
        # A function that takes a list of sites compares servers.
        compares_servers = isinstance(sites[0], list)  # It may wait a whole timeout for the servers, and then ask them.
        seconds = (2 if compares_servers else 1) * first_site.timeout + GRACE_SECONDS
        try:
            self._worker.line.send_bytes(self._message(function, sites))
            if not self._worker.line.poll(seconds):
                raise TimeoutError(f"the adapter has not returned within {seconds:g} s")
            response: Any = self._worker.line.recv()
        except (EOFError, OSError) as error:
            self.close()
            raise OSError(str(error) or "the adapter's process has ended") from None
        if isinstance(response, Raised):
            raise error_of(response)
        result: T = response
        return result

    def close(self) -> None:
        ended, self._worker = self._worker, None
        if ended is not None:
            ended.end()

    def _message(self, function: Callable[..., Any], sites: Sequence[Site | list[Site]]) -> bytes:
        cached_site, message = self._pickled.get(function, (None, b""))
        if len(sites) == 1 and sites[0] is cached_site:
            return message

        packed = [[*map(worker.packed, site)] if isinstance(site, list) else worker.packed(site) for site in sites]
        message = pickle.dumps(Call(function, packed))
        if len(sites) == 1 and isinstance(sites[0], Site):
            self._pickled[function] = sites[0], message
        return message


def error_of(raised: Raised) -> BaseException:
    """The error with the traceback that it had in the worker."""
    return raised.error.with_traceback(raised.trace.as_traceback())
