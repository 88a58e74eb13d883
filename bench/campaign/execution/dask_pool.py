"""Runs a campaign's jobs on a Dask cluster. dask_worker.py is the workers' side.

Dask would send a task to any worker, but a result counts only if the worker has the right code. So this module chooses
the worker for each task itself, and tracks the state of every worker:

    state       meaning                                             next state
    joined      The scheduler lists it.                             setting up, when it responds to a ping
    setting up  It unpacks the bundle and compares code versions.   ready, when the setup task succeeds
    ready       It gets one batch of jobs per free thread.          setting up, if it has restarted
    frozen      A ping failed or timed out, in any other state.     setting up, when it responds again

A worker that cannot run the tests is *excluded* for the rest of the campaign. If a worker is lost or frozen, its jobs
are submitted again, and a late reply is ignored. A worker that Dask has *paused* for its memory use still finishes its
running tasks but starts no others, so only those move. Dask's callbacks only fill queues, so all other state belongs to
the thread that calls `wait`.

The *bundle* is an archive of the user's code. An *early row* reports a failure while its job still analyzes it.
"""

import time
import uuid
import warnings
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import CancelledError, Future, wait
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from math import inf
from pathlib import Path
from queue import Empty, SimpleQueue
from types import TracebackType
from typing import Any, Final, Literal

import msgspec
from msgspec.structs import replace

from splitbrain.errors import RunDirectoryError, UsageError

from ...definition.paths import display_path
from ...runtimes.bundle import Bundle, relocated
from . import dask_worker
from .batches import Batch, BatchQueue
from .dask_calls import CALL_TIMEOUT_SECONDS, connect, start_call
from .dask_messages import TOPIC, Reply, unpack, worker_setup
from .job import Job, JobPurpose, row_without_result
from .loop import TICK_SECONDS
from .pool import Limits
from .row import DIED, ResultRow

SCHEDULER_TIMEOUT_SECONDS: Final = 60
WORKER_TIMEOUT_SECONDS: Final = 30
"""A worker that has not responded to a ping for this long is frozen. It is used again if it recovers."""
PING_INTERVAL_SECONDS: Final = 5
POLL_SECONDS: Final = 1.0
"""How often the scheduler is asked for its workers."""
MAX_LOST_WORKERS: Final = 4
"""A job is abandoned after this many workers have died while running it. This matches Dask's default."""
BACKLOG: Final = "splitbrain-backlog"
"""The name of the placeholder tasks, and of a resource that they need and no worker has."""
PLACEHOLDERS_PER_THREAD: Final = 10
"""By default, an adaptive cluster starts a thread for 5 s of work, and expects a new kind of task to take 0.5 s."""
MAX_PLACEHOLDERS: Final = 10_000


@dataclass
class _Worker:
    address: str
    threads: int
    state: Literal["joined", "setting up", "ready", "frozen"] = "joined"
    refusal: str = ""
    """The reason why the worker is excluded, or empty."""
    is_paused: bool = False
    ping: Future[list[str] | None] | None = None
    pinged_at: float = -inf

    @property
    def is_usable(self) -> bool:
        return self.state != "frozen" and not self.is_paused and not self.refusal


@dataclass
class _Task:
    """A submitted Dask task: a batch of jobs, or the worker's setup if `batch` is None."""

    worker: _Worker
    batch: Batch | None = None
    download_seconds: float = CALL_TIMEOUT_SECONDS

    @property
    def is_setup(self) -> bool:
        return self.batch is None

    @property
    def jobs(self) -> list[Job]:
        return self.batch.jobs if self.batch else []


class Cluster:
    """An `Executor` for the Dask scheduler at an address such as `tcp://host:8786`. Use it as a context manager.

    Raises UsageError if the scheduler does not respond, or if it has workers and none of them can run these tests.
    `early` is as for `Pool`. `warn` reports missing and excluded workers.
    """

    def __init__(
        self,
        address: str,
        limits: Limits,
        tests: Sequence[Job],
        bundle: Bundle,
        wait_for_workers: float,
        early: Callable[[ResultRow], None] = lambda _: None,
        warn: Callable[[str], None] = lambda _: None,
    ) -> None:
        self._address = address
        self._bundle = bundle
        self._worker_wait_seconds = wait_for_workers
        self._early = early
        self._warn = warn
        self._campaign = uuid.uuid4().hex
        self._setup = msgspec.msgpack.encode(worker_setup(self._campaign, tests, bundle, limits))
        # Jobs are sent with their paths in the bundle. This translates the paths in result rows back.
        self._original_paths = {new: old for old, new in bundle.manifest.relocations.items()}
        self._workers: dict[str, _Worker] = {}
        self._queue = BatchQueue(len(tests))
        self._tasks: dict[Any, _Task] = {}
        """The submitted tasks, by their Dask futures."""
        self._finished: SimpleQueue[Any] = SimpleQueue()
        """The futures that have ended, but have not been collected."""
        self._events: SimpleQueue[Any] = SimpleQueue()
        """The failures that workers have published while their jobs still run."""
        self._early_rows: dict[int, ResultRow] = {}
        """The latest such failure of each unfinished job, by job number."""
        self._rows: list[ResultRow] = []
        """The final results that the next `wait` returns."""
        self._warnings: list[str] = []
        self._bundle_future: Any = None
        self._has_backlog = False
        """Whether a job has had to wait for a thread since the last poll."""
        self._placeholders: list[Any] = []
        self._next_poll = 0.0
        self._without_workers_since: float | None = None
        self._client = connect(address)
        try:
            self._start()
        except BaseException:
            self.__exit__(None, None, None)
            raise

    def __enter__(self) -> Cluster:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Stop the running jobs, and download the failures that they have stored."""
        if self._client.status == "running":
            self._close_sessions()
            for future, task in self._tasks.items():
                reported = (job for job in task.jobs if job.number in self._early_rows)
                failed = [job for job in reported if job.purpose is not JobPurpose.SHRINK]
                if failed:
                    with suppress(Exception):  # Dask re-raises any error of the task. The failure is counted anyway.
                        _store_directories(
                            failed, msgspec.msgpack.decode(future.result(CALL_TIMEOUT_SECONDS), type=Reply)
                        )
        with suppress(OSError):  # The scheduler may be gone.
            self._client.close(timeout=CALL_TIMEOUT_SECONDS)

    @property
    def oldest_progress(self) -> None:
        """Workers report only failures and results."""

    @property
    def busy(self) -> bool:
        """Whether any job is unfinished."""
        return bool(self._queue.batches) or any(task.batch for task in self._tasks.values())

    @property
    def threads(self) -> int:
        """The number of tests that the usable workers can run concurrently."""
        return sum(worker.threads for worker in self._workers.values() if worker.is_usable)

    def can_start(self, job: Job) -> bool:
        """Return whether there is room for the job. One is always accepted, so that `wait` notices missing workers."""
        has_thread = self._queue.fits_last_batch(job) or len(self._queue.batches) < len(self._free_threads())
        self._has_backlog |= not has_thread
        return has_thread or not self.busy

    def begin(self, job: Job) -> None:
        """Queue the job. The next `wait` submits it."""
        self._queue.add(job)

    def wait(self, seconds: float) -> Sequence[ResultRow]:
        """Return the new results. Raises ConnectionError if the scheduler is gone, or lacks workers for too long."""
        self._require_workers()
        self._process_events(seconds)
        while self._warnings:
            self._warn(self._warnings.pop(0))
        rows, self._rows = self._rows, []
        return rows

    def _start(self) -> None:
        """Wait until one of the present workers is ready. If they are only paused, `wait` gives them time to resume."""
        with self._scheduler_errors():
            try:
                self._client.run_on_scheduler(dask_worker.ping, callback_timeout=SCHEDULER_TIMEOUT_SECONDS)
            except OSError:
                raise
            except Exception as error:
                raise UsageError(f"the scheduler {self._address} {_not_installed(error)}") from None
            self._client.subscribe_topic(TOPIC, self._events.put)
        self._process_events(0)
        while self.threads and not self._free_threads():
            self._process_events(TICK_SECONDS)
        if self._workers and not self.threads and not self._has_paused_workers:
            message = self._warnings[0]
            if len(self._workers) > 1:
                message += f"; the other {len(self._workers) - 1} cannot run the tests either"
            raise UsageError(message)

    def _process_events(self, seconds: float) -> None:
        """Check the workers, submit queued batches, and wait up to `seconds` for one task to end."""
        if self._client.status != "running":
            raise ConnectionError(f"{self._address}: the scheduler is gone")
        with self._scheduler_errors():
            if time.monotonic() >= self._next_poll:
                self._poll_workers()
                self._show_backlog()
            for worker in self._workers.values():
                self._monitor(worker)
            for worker in self._free_threads()[: len(self._queue.batches)]:
                self._submit_batch(worker, self._queue.batches.popleft())
            with suppress(Empty):
                self._collect(self._finished.get(timeout=seconds))
        while not self._events.empty():
            _, (campaign, line) = self._events.get()
            if campaign == self._campaign:
                self._report_early(self._decoded(line))

    # Workers

    def _poll_workers(self) -> None:
        self._next_poll = time.monotonic() + POLL_SECONDS
        threads_by_address = self._client.nthreads(callback_timeout=SCHEDULER_TIMEOUT_SECONDS)
        lost = [worker for address, worker in self._workers.items() if address not in threads_by_address]
        self._workers = {
            address: self._workers.get(address) or _Worker(address, threads)
            for address, threads in threads_by_address.items()
        }
        for worker in lost:
            self._abandon(worker, f"the worker {worker.address} was lost")

    def _show_backlog(self) -> None:
        """While jobs are waiting, ask an adaptive cluster for twice as many threads.

        It grows only for tasks that the scheduler has, but jobs wait here. So submit tasks that can never start.
        """
        wanted_threads = max(1, 2 * self.threads) if self._has_backlog or self._queue.batches else 0
        count = min(PLACEHOLDERS_PER_THREAD * wanted_threads, MAX_PLACEHOLDERS)
        self._has_backlog = False
        # Dask forgets a task once its future is dropped.
        self._placeholders = [future for future in self._placeholders if not future.done()][:count]
        if missing := count - len(self._placeholders):
            self._placeholders += self._client.map(int, range(missing), key=BACKLOG, pure=False, resources={BACKLOG: 1})

    def _monitor(self, worker: _Worker) -> None:
        """Send the worker's next ping, or handle the response or timeout of its last one."""
        elapsed = time.monotonic() - worker.pinged_at
        if worker.ping is None:
            if elapsed > PING_INTERVAL_SECONDS and self._needs_pings(worker):
                keys = [future.key for future, task in self._tasks.items() if task.worker is worker]
                worker.ping = start_call(self._client, worker.address, dask_worker.ping, keys)
                worker.pinged_at = time.monotonic()
        elif worker.ping.done():
            ping, worker.ping = worker.ping, None
            error = ping.exception()
            if isinstance(error, OSError):
                self._mark_frozen(worker)
            elif error is not None:
                self._exclude(worker, worker.address, f"it {_not_installed(error)}")
            elif (unstarted := ping.result()) is not None:
                self._mark_paused(worker, unstarted)
            else:
                worker.is_paused = False
                if worker.state in ("joined", "frozen") and not worker.refusal:
                    self._submit_setup(worker)
        elif elapsed > WORKER_TIMEOUT_SECONDS:
            self._mark_frozen(worker)

    def _needs_pings(self, worker: _Worker) -> bool:
        """An excluded worker may still be running batches in its other threads."""
        return not worker.refusal or any(task.worker is worker for task in self._tasks.values())

    def _mark_frozen(self, worker: _Worker) -> None:
        if worker.state != "frozen":
            worker.state, worker.is_paused = "frozen", False
            reason = f"the worker {worker.address} does not respond"
            self._warnings.append(f"{reason}: it gets no tests until it recovers or you restart it")
            self._abandon(worker, reason)

    def _mark_paused(self, worker: _Worker, unstarted: Sequence[str]) -> None:
        """Give the batches with these task keys to other workers. The worker finishes its other batches."""
        reason = f"Dask has paused the worker {worker.address} for its memory use"
        if not worker.is_paused:
            worker.is_paused = True
            self._warnings.append(f"{reason}: it gets no tests until it resumes")
        if worker.state != "ready":
            if worker.state == "setting up":
                self._abandon(worker, reason)
            worker.state = "joined"
        for future, task in [*self._tasks.items()]:
            if task.batch and future.key in unstarted:
                del self._tasks[future]
                future.release()
                self._queue.batches.appendleft(task.batch)

    @property
    def _has_paused_workers(self) -> bool:
        return any(worker.is_paused and not worker.refusal for worker in self._workers.values())

    def _abandon(self, worker: _Worker, reason: str) -> None:
        """Reschedule the worker's jobs. Restart the other setup tasks, which may wait for its copy of the bundle."""
        self._bundle_future = None
        for future, task in [*self._tasks.items()]:
            if task.worker is worker:
                self._retry(future, reason)
            elif task.is_setup:
                self._retry(future, reason)
                self._submit_setup(task.worker)

    def _close_sessions(self) -> None:
        workers = [worker for worker in self._workers.values() if worker.state != "frozen"]
        calls = {start_call(self._client, each.address, dask_worker.close, self._campaign): each for each in workers}
        for call in wait(calls, CALL_TIMEOUT_SECONDS).not_done:
            call.cancel()
            self._warn(f"the worker {calls[call].address} does not respond: restart it")
        for worker in self._workers.values():
            if worker.ping is not None:
                worker.ping.cancel()

    def _free_threads(self) -> list[_Worker]:
        """Each ready worker, once for every thread without a task."""
        used = Counter(task.worker.address for task in self._tasks.values())
        ready = (worker for worker in self._workers.values() if worker.state == "ready" and worker.is_usable)
        return [worker for worker in ready for _ in range(worker.threads - used[worker.address])]

    def _exclude(self, worker: _Worker, name: str, reason: str) -> None:
        if not worker.refusal:
            worker.refusal = reason
            self._warnings.append(f"the worker {name} gets no tests: {reason}")

    def _require_workers(self) -> None:
        if self.threads:
            self._without_workers_since = None
        elif self._without_workers_since is None:
            self._without_workers_since = time.monotonic()
            self._warn(f"{self._address} has no usable workers; waiting up to {self._worker_wait_seconds:g} s for one")
        elif time.monotonic() - self._without_workers_since > self._worker_wait_seconds:
            advice = f"start `dask worker {self._address}`"
            if self._has_paused_workers:
                advice = "restart the paused ones with a higher --memory-limit"
            raise ConnectionError(f"{self._address} has no usable workers: {advice}, or increase --wait-for-workers")

    # Tasks

    def _upload_bundle(self, worker: _Worker) -> Any:
        """Return the bundle as a task's result. It is uploaded to one worker, from which the others fetch it."""
        if self._bundle_future is None or self._bundle_future.cancelled():
            with warnings.catch_warnings(action="ignore"):  # Dask warns of large tasks.
                self._bundle_future = self._client.submit(
                    bytes, self._bundle.archive, workers=[worker.address], pure=False
                )
        return self._bundle_future

    def _submit_setup(self, worker: _Worker, archive: Any = None) -> None:
        """Without `archive`, the worker uses its cached bundle, or replies that it needs one."""
        worker.state = "setting up"
        self._submit(_Task(worker), dask_worker.set_up, self._setup, archive)

    def _submit_batch(self, worker: _Worker, batch: Batch) -> None:
        jobs = [
            replace(job, directory=_portable_path(job.directory), holding_dir=_portable_path(job.holding_dir))
            for job in batch.jobs
        ]
        message = relocated(msgspec.json.encode(jobs), self._bundle.manifest.relocations)
        self._submit(_Task(worker, batch), dask_worker.run_batch, self._campaign, message)

    def _submit(self, task: _Task, function: Callable[..., bytes], *arguments: object) -> None:
        future = self._client.submit(function, *arguments, workers=[task.worker.address], pure=False)
        self._tasks[future] = task
        future.add_done_callback(self._finished.put)

    def _collect(self, future: Any) -> None:
        """Download and handle the result of a task that has ended."""
        task = self._tasks.get(future)
        if task is None:  # Its jobs have been submitted again.
            return
        status = future.status
        if status != "finished":  # A restart of the cluster cancels all tasks.
            self._handle_failed_task(future, task, has_raised=status == "error")
            return

        try:
            reply = msgspec.msgpack.decode(future.result(task.download_seconds), type=Reply)
        except TimeoutError, CancelledError:
            # The reply is large, or its worker has just left. The next poll shows which.
            task.download_seconds *= 2
            self._finished.put(future)
            return
        del self._tasks[future]
        self._accept_rows(task.jobs, reply)
        self._update_worker(task, reply)

    def _handle_failed_task(self, future: Any, task: _Task, *, has_raised: bool) -> None:
        worker = task.worker
        reason = repr(future.exception()) if has_raised else f"the worker {worker.address} was lost"
        self._retry(future, reason)
        self._next_poll = 0.0  # Its jobs must not go to a worker that has left.
        if has_raised:
            self._exclude(worker, worker.address, reason)
        elif task.is_setup:
            self._submit_setup(worker)

    def _update_worker(self, task: _Task, reply: Reply) -> None:
        worker = task.worker
        if reply.refusal:
            self._exclude(worker, reply.worker, reply.refusal)
        elif reply.needs_bundle:
            self._submit_setup(worker, self._upload_bundle(worker))
        elif reply.needs_setup and worker.state == "ready":
            self._submit_setup(worker)
        elif task.is_setup:
            worker.state = "ready"

    def _accept_rows(self, jobs: Sequence[Job], reply: Reply) -> None:
        _store_directories(jobs, reply)
        for job, line in zip(jobs, reply.rows, strict=False):
            row = _with_local_directory(self._decoded(line), job)
            self._queue.record_duration(job, row)
            self._early_rows.pop(job.number, None)
            self._rows.append(row)
        for job in jobs[len(reply.rows) :]:  # The worker has ended the batch early.
            self._queue.add(job)

    def _retry(self, future: Any, reason: str) -> None:
        """Abandon a task and requeue its jobs. A reported real-time failure is recorded instead: it may not recur."""
        task = self._tasks.pop(future)
        future.release()
        lost_workers = task.batch.lost_workers + 1 if task.batch else 0
        for job in reversed(task.jobs):
            is_last_try = lost_workers >= MAX_LOST_WORKERS
            if job.number in self._early_rows and (job.is_real_time or is_last_try):
                early_row = self._early_rows.pop(job.number)
                self._rows.append(replace(early_row, directory="", warnings=(f"the verdict stands, but {reason}",)))
            elif is_last_try:
                self._rows.append(replace(row_without_result(job, DIED, reason), worker=task.worker.address))
            else:
                self._queue.retry_alone(job, lost_workers)

    def _report_early(self, row: ResultRow) -> None:
        """Report the failure of a running job. An event that arrives after the reply of its batch is ignored."""
        for task in self._tasks.values():
            for job in task.jobs:
                if job.number == row.number:
                    self._early_rows[job.number] = _with_local_directory(row, job)
                    self._early(self._early_rows[job.number])

    def _decoded(self, line: bytes) -> ResultRow:
        return msgspec.json.decode(relocated(bytes(line), self._original_paths), type=ResultRow)

    @contextmanager
    def _scheduler_errors(self) -> Iterator[None]:
        """Convert errors caused by a lost scheduler to ConnectionError."""
        try:
            yield
        except RunDirectoryError:
            raise
        except Exception as error:  # A client that has lost its scheduler raises errors of several types.
            if isinstance(error, OSError | CancelledError) or self._client.status != "running":
                raise ConnectionError(
                    f"{self._address}: the scheduler is gone: {str(error) or 'no response'}"
                ) from None
            raise


def _not_installed(error: BaseException) -> str:
    return f"cannot load Splitbrain ({error}): install this version of splitbrain[cluster] there"


def _portable_path(path: str | None) -> str | None:
    return path and display_path(Path(path).resolve())


def _store_directories(jobs: Sequence[Job], reply: Reply) -> None:
    """Write the run directories that these jobs have asked for."""
    for job in jobs:
        for path in (_portable_path(job.directory), _portable_path(job.holding_dir)):
            if path is not None and path in reply.directories:
                unpack(reply.directories[path], Path(path))


def _with_local_directory(row: ResultRow, job: Job) -> ResultRow:
    return replace(row, directory=job.directory or "") if row.directory else row
