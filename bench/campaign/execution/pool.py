"""Runs tests in worker processes. A test that crashes its worker or exceeds a limit does not affect other tests.

A worker (worker.py) reads one job per line, and responds with one JSON row. Before that it may send *early rows*,
prefixed with `EARLY`, which report a failure that the job is still analyzing.
"""

import os
import selectors
import socket
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass
from functools import partial
from io import BufferedReader
from pathlib import Path
from types import TracebackType
from typing import IO, Final, cast

import msgspec

from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.support.masking import unmasked
from splitbrain.support.module_path import child_variables
from splitbrain.support.units import SECOND

from ...runner.progress import Progress
from ...runtimes.crashes.crash import describe_exit_code, error_or_tail_of
from ...runtimes.processes.worker_process import WorkerProcess
from ...runtimes.processes.workspace import clean, cpu_seconds_of
from .job import Job, row_without_result
from .row import DIED, INTERRUPTED, OUT_OF_MEMORY, TIMED_OUT, ResultRow
from .worker import EARLY, NOTE, PROGRESS, SLOW_RUN, forked_main
lazy from ...runtimes.processes.throttling import process_tree  # It needs Unix.

LIMIT_CHECK_SECONDS: Final = 0.5
"""Seconds between checks of the time and memory limits."""
WALL_TIME_FACTOR: Final = 10
MAX_ATTEMPTS: Final = 2
"""Attempts per job if its worker dies. The worker may have been killed from outside."""
GRACE_SECONDS: Final = 1.0
"""Seconds to wait for a worker to exit after it closes its output."""
LOG_TAIL_BYTES: Final = 1 << 20
"""The number of bytes at the end of a worker's log that are searched for the cause of its exit."""
MODULE: Final = f"{__package__}.worker"
WINDOWS: Final = sys.platform == "win32"
"""Windows cannot wait for several pipes, nor send Ctrl-C to one process."""

type Forking = Callable[[], AbstractContextManager[object]]


@dataclass(frozen=True)
class Limits:
    """The time and memory limits of one test.

    `seconds` is CPU time, so that a busy machine causes no timeouts. A hung test is killed after `WALL_TIME_FACTOR`
    times as much wall time. For a real-time test, `seconds` is wall time, added to the test's planned duration.
    """

    seconds: float = 600.0
    bytes: int = 4 * 1024**3


@dataclass(frozen=True)
class Project:
    """The workers' working directory, and additional import folders relative to it."""

    directory: Path = Path()
    import_path: Sequence[str] = ()
    exports_import_path: bool = False  # whether the servers get these folders too

    def child_variables(self) -> dict[str, str]:
        """Return the environment variables with the workers' module search path."""
        return child_variables(*self._folders())

    def exported_path(self) -> str | None:
        """Return the PYTHONPATH of the servers that the workers start."""
        inherited = os.environ.get("PYTHONPATH")
        return os.pathsep.join(filter(None, (*self._folders(), inherited))) if self.exports_import_path else inherited

    def _folders(self) -> list[str]:
        return [os.path.abspath(self.directory / folder) for folder in self.import_path]


class Pool:
    """An `Executor` with up to `processes` workers, started on demand. Use it as a context manager, in one thread.

    With `forking`, workers are forked where possible, which saves import time. `forking` must return a context in which
    no other thread holds a lock, because the child would deadlock on it.

    `early` is as for `run_job`. A failure reported to it remains the job's result even if the worker dies.
    `on_slow_run` receives the reason why a running job is slow, once per system, and `on_note` is as for `run_job`.
    """

    def __init__(
        self,
        processes: int,
        limits: Limits | None = None,
        forking: Forking | None = None,
        early: Callable[[ResultRow], None] = lambda _: None,
        project: Project | None = None,
        on_slow_run: Callable[[str], None] = lambda _: None,
        on_note: Callable[[str], None] = lambda _: None,
    ) -> None:
        self._on_note = on_note
        self.early = early
        self._on_slow_run = on_slow_run
        self._slow_systems: set[str] = set()
        self._project = project or Project()
        # A fork inherits our hash seed, and deterministic runs need a fixed one.
        self._forking = forking if sys.platform == "linux" and not sys.flags.hash_randomization else None
        self._limits = limits or Limits()
        self._free: list[_Worker] = []
        self._working: list[_Worker] = []
        self._processes = processes
        self._selector = selectors.DefaultSelector()
        self._last_limit_check = time.monotonic()

    def __enter__(self) -> Pool:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.kill()
        self._selector.close()

    def kill(self) -> None:
        """Kill all workers, abandoning their jobs."""
        with INTERRUPTS.deferred():
            for key in [*self._selector.get_map().values()]:
                self._stop_worker(key.data)

    @property
    def busy(self) -> bool:
        return bool(self._working)

    @property
    def oldest_progress(self) -> tuple[Job, Progress] | None:
        return next(((worker.job, worker.progress) for worker in self._working if worker.progress), None)

    def can_start(self, job: Job) -> bool:
        """Return whether the job can start now. A real-time job never runs concurrently with another job."""
        if self._working and (job.is_real_time or self._working[0].job.is_real_time):
            return False
        return len(self._working) < self._processes

    def begin(self, job: Job) -> None:
        if self._free:
            worker = self._free.pop()
        else:
            worker = _Worker(self._forking, self._project)
            self._selector.register(worker.output, selectors.EVENT_READ, worker)
        worker.begin(job)
        self._working.append(worker)

    def wait(self, seconds: float) -> Sequence[ResultRow]:
        """Wait up to `seconds` for results, and enforce the limits."""
        if not self._selector.get_map():  # On Windows, `select` needs at least one socket.
            time.sleep(seconds)
            return []
        rows = [row for key, _ in self._selector.select(seconds) if (row := self._handle_output(key.data)) is not None]
        if time.monotonic() - self._last_limit_check >= LIMIT_CHECK_SECONDS:
            self._last_limit_check = time.monotonic()
            rows += [row for worker in [*self._working] if (row := self._enforce_limits(worker)) is not None]
        return rows

    def interrupt(self) -> None:
        """Send Ctrl-C to all running jobs, so that they finish soon with partial results."""
        for worker in self._working:
            worker.attempts_left = 1  # This includes the current attempt, so the job is not retried.
            worker.interrupt()

    def _handle_output(self, worker: _Worker) -> ResultRow | None:
        """Read from a worker. Return its job's final row, or None if no job has finished."""
        lines = worker.lines()
        if lines is None:
            return self._handle_exit(worker)
        for line in map(unmasked, lines):
            prefix, message = line[:1], line[1:]
            if prefix == PROGRESS:
                worker.progress = msgspec.json.decode(message, type=Progress)
            elif prefix == NOTE:
                self._on_note(msgspec.json.decode(message, type=str))
            elif prefix == SLOW_RUN:
                self._report_slow_run(worker.job, msgspec.json.decode(message, type=str))
            elif prefix == EARLY:
                worker.early_row = msgspec.json.decode(message, type=ResultRow)
                self.early(worker.early_row)
            else:
                row = msgspec.json.decode(line, type=ResultRow)
                self._working.remove(worker)
                self._free.append(worker)
                return row if row.tested else worker.last_row(row)  # Without `tested`, the job ended with an error.
        return None

    def _report_slow_run(self, job: Job, note: str) -> None:
        if job.test.system not in self._slow_systems:
            self._slow_systems.add(job.test.system)
            self._on_slow_run(note)

    def _handle_exit(self, worker: _Worker) -> ResultRow | None:
        """Retry the job of a worker that has died, or return its final row."""
        if worker not in self._working:  # It was killed while idle.
            self._stop_worker(worker)
            return None

        job = worker.job
        attempts_left = worker.attempts_left - 1
        code, error_text = self._stop_worker(worker, GRACE_SECONDS)
        if worker.is_abandoned:
            return worker.last_row(row_without_result(job, INTERRUPTED, "the run was abandoned"))
        if attempts_left and worker.early_row is None:
            self.begin(job)
            self._working[-1].attempts_left = attempts_left
            return None
        sentence = f"the process ended {describe_exit_code(code)}" + (f": {error_text}" if error_text else "")
        return worker.last_row(row_without_result(job, DIED, sentence))

    def _enforce_limits(self, worker: _Worker) -> ResultRow | None:
        """If the job exceeds a limit, kill its worker and return its row."""
        job = worker.job
        limit = job.time_limit(self._limits.seconds)
        elapsed = time.monotonic() - worker.started_at
        if job.is_real_time:
            has_timed_out = elapsed > limit + job.test.time / SECOND
        else:
            has_timed_out = elapsed > WALL_TIME_FACTOR * limit or worker.cpu_seconds() > limit

        if has_timed_out:
            grade = TIMED_OUT
            sentence = f"the run did not finish within {limit:,.0f} s"
        elif worker.resident_bytes() > self._limits.bytes:
            grade = OUT_OF_MEMORY
            sentence = f"the run used more than {self._limits.bytes / 1024**2:,.0f} MiB of memory"
        else:
            return None
        self._stop_worker(worker)
        return worker.last_row(row_without_result(job, grade, sentence))

    def _stop_worker(self, worker: _Worker, grace_seconds: float = 0.0) -> tuple[int, str]:
        """Stop a worker and clean up its servers. Return its exit code and error message."""
        alone = worker in self._working and worker.job.is_real_time
        for workers in (self._working, self._free):
            if worker in workers:
                workers.remove(worker)
        self._selector.unregister(worker.output)
        code, error_text = worker.end(grace_seconds)
        if alone:
            clean()  # Remove what the real servers of the killed worker have left behind.
        return code, error_text


class _Worker:
    """A worker process and its current job."""

    job: Job
    started_at: float
    attempts_left: int
    is_abandoned = False  # True if it was killed in place of Ctrl-C, on Windows.
    early_row: ResultRow | None = None
    """The latest early row of its job."""
    progress: Progress | None = None
    _unread = b""

    def __init__(self, forking: Forking | None, project: Project) -> None:
        self._log = tempfile.TemporaryFile()  # noqa: SIM115 (closed in end)
        if forking is None:
            self._process = _spawn_worker(self._log, project)
        else:
            with forking():
                self._process = WorkerProcess.forked(partial(forked_main, self._log))
        self.output = _through_socket(self._process.responses) if WINDOWS else self._process.responses

    def begin(self, job: Job) -> None:
        """Send a job to the worker."""
        self.job = job
        self.started_at = time.monotonic()
        self.attempts_left = MAX_ATTEMPTS
        self.early_row = self.progress = None
        self._cpu = cpu_seconds_of(self._process.pid, ended_children=True)
        self._log.seek(0)  # Both processes share the file offset.
        self._log.truncate()
        with suppress(OSError):  # If the worker has died, `lines` reports it.
            self._process.requests.write(msgspec.json.encode(job) + b"\n")
            self._process.requests.flush()

    def lines(self) -> list[bytes] | None:
        """Return the complete lines received, or None at EOF. No line stays buffered, where `select` would miss it."""
        data = cast(BufferedReader, self.output).read1()
        *lines, self._unread = (self._unread + data).split(b"\n")
        return lines if data else None

    def last_row(self, unfinished: ResultRow) -> ResultRow:
        """Return the row of an aborted job: its early verdict if there is one, otherwise `unfinished`."""
        if self.early_row is None:
            return unfinished
        return msgspec.structs.replace(self.early_row, warnings=(f"the verdict stands, but {unfinished.sentence}",))

    def interrupt(self) -> None:
        if WINDOWS:
            self.is_abandoned = True
            self._process.kill()
        else:
            self._process.interrupt()

    def cpu_seconds(self) -> float:
        """Return the job's CPU seconds, including child processes, or 0 if unavailable."""
        if sys.platform != "linux":
            return 0.0
        return (
            sum(cpu_seconds_of(each.pid, ended_children=True) for each in process_tree(self._process.pid)) - self._cpu
        )

    def resident_bytes(self) -> int:
        """Return the worker's resident memory in bytes, or 0 if unavailable."""
        if not sys.platform.startswith("linux"):
            return 0
        try:
            pages = int(Path(f"/proc/{self._process.pid}/statm").read_text(encoding="ascii").split()[1])
        except OSError, IndexError:
            return 0
        return pages * os.sysconf("SC_PAGE_SIZE")

    def end(self, timeout: float) -> tuple[int, str]:
        """Wait up to `timeout` seconds, then kill the worker. Return its exit code and error message, if any."""
        code = self._process.end(timeout)
        self.output.close()
        error_text = _exit_reason(self._log) if self._log.seek(0, os.SEEK_END) else ""
        self._log.close()
        return code, error_text


def _exit_reason(log: IO[bytes]) -> str:
    """Extract the cause of a worker's exit from its log. The log is copied, because `error_or_tail_of` needs a path."""
    with tempfile.TemporaryDirectory() as folder:
        log.seek(max(0, log.seek(0, os.SEEK_END) - LOG_TAIL_BYTES))
        copy = Path(folder, "worker.log")
        copy.write_bytes(log.read())
        return error_or_tail_of(copy)


def _through_socket(pipe: IO[bytes]) -> IO[bytes]:
    """Relay a pipe through a socket in a background thread, because Windows cannot `select` on pipes."""
    reader, writer = socket.socketpair()

    def copy() -> None:
        with pipe, writer, suppress(OSError):
            for line in pipe:
                writer.sendall(line)

    threading.Thread(target=copy, daemon=True).start()
    with reader:  # The file keeps it open.
        return reader.makefile("rb")


def _spawn_worker(log: IO[bytes], project: Project) -> WorkerProcess:
    """Start a worker in a new Python interpreter."""
    for_servers = {"PYTHONHASHSEED": os.environ.get("PYTHONHASHSEED"), "PYTHONPATH": project.exported_path()}
    server_variables = msgspec.json.encode(for_servers).decode()
    return WorkerProcess.spawned(
        MODULE, server_variables, log=log, directory=project.directory, path_variables=project.child_variables()
    )
