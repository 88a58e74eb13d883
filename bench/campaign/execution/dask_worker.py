"""Runs a campaign's jobs on a Dask worker. The *coordinator*, which runs the campaign command, calls (dask_pool.py):

1. `set_up`, which unpacks the *bundle*, an archive of the user's code, and checks that all code versions match.
2. `run_batch`, repeatedly and from several threads. It returns result rows and archives of the saved runs.
3. `close`, which removes the campaign's processes and files.

A reply with a `refusal` excludes this worker from the campaign. Dask's process outlives many versions of the user's
code, so only child processes import that code.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final
lazy import fcntl

import msgspec
from msgspec.structs import replace

from splitbrain.errors import UsageError
from splitbrain.reports.events.files import as_json
from splitbrain.support.loading import resolve
from splitbrain.support.module_path import PYTHON
from splitbrain.systems.temporary import root

from ...definition.catalogue import without_loading
from ...definition.paths import staged_path
from ...definition.user_files import file_hash
from ...runtimes.bundle import Bundle
from . import inventory
from .dask_messages import BATCH_SECONDS, TOPIC, Directories, Reply, WorkerSetup, packed
from .job import Job
from .loop import TICK_SECONDS
from .pool import Pool, Project
from .row import ResultRow

CACHED_BUNDLES: Final = 4
ABANDONED_AFTER_SECONDS: Final = 3600
"""Seconds without a batch after which a campaign is assumed to have been killed."""

_sessions: Final[dict[str, _Session]] = {}


def set_up(message: bytes, archive: bytes | None = None) -> bytes:
    """Prepare this worker for a campaign, or reply why it cannot take part."""
    setup = msgspec.msgpack.decode(message, type=WorkerSetup)
    for campaign, session in [*_sessions.items()]:
        if campaign == setup.campaign or session.is_abandoned:
            close(campaign)
    try:
        bundle = _cached_bundle(setup.bundle, archive)
        if bundle is None:
            return _reply(needs_bundle=True)
        _sessions[setup.campaign] = _Session(setup, bundle)
    except (UsageError, OSError) as error:
        return _reply(refusal=str(error))
    return _reply()


def run_batch(campaign: str, jobs: bytes) -> bytes:
    """Run a JSON list of jobs in order."""
    if (session := _sessions.get(campaign)) is None:  # The worker has restarted under the same address.
        return _reply(needs_setup=True)
    with without_loading():  # Only the processes that run the jobs may import the user's code.
        return session.run(msgspec.json.decode(jobs, type=list[Job]))


def ping(keys: Sequence[str] = (), dask_worker: Any = None) -> list[str] | None:
    """Show that this worker responds and can load Splitbrain. A task that it cannot unpickle could crash it.

    If Dask has paused the worker for its memory use, return the tasks in `keys` that it has not started. Otherwise
    return None. Dask recognizes the argument `dask_worker` by its name.
    """
    if dask_worker.status.name != "paused":
        return None
    tasks = dask_worker.state.tasks
    return [key for key in keys if key not in tasks or tasks[key].state not in ("executing", "memory", "error")]


def close(campaign: str) -> None:
    """Stop the jobs of a campaign and remove its files, if there are any."""
    if session := _sessions.pop(campaign, None):
        session.close()


class _Session:
    """The files and processes of one campaign, shared by the worker's threads. Raises UsageError if code differs."""

    def __init__(self, setup: WorkerSetup, bundle: Bundle) -> None:
        self._setup = setup
        self._folder = Path(tempfile.mkdtemp(prefix="splitbrain-", dir=_worker().local_directory)).resolve()
        try:
            # Run in the unpacked bundle, unless it may lack files and our working directory has a matching copy of the
            # project (`checkout` maps paths to hashes). Compose projects always need such a copy.
            has_checkout = setup.checkout and all(file_hash(path) == digest for path, digest in setup.checkout.items())
            directory = Path.cwd() if has_checkout or setup.needs_checkout else bundle.unpack(self._folder / "bundle")
            self._project = Project(directory, bundle.manifest.import_path, setup.exports_import_path)
            self._hashes = self._checked_inventory().local_files
        except BaseException:
            shutil.rmtree(self._folder, ignore_errors=True)
            raise
        self._verified_stats: dict[str, object] = {}
        self._lock = threading.Lock()
        self._idle_pools: list[Pool] = []
        self._running_batches = 0
        self._last_used = time.monotonic()
        self._is_closed = False

    @property
    def is_abandoned(self) -> bool:
        return not self._running_batches and time.monotonic() - self._last_used > ABANDONED_AFTER_SECONDS

    def close(self) -> None:
        """If batches are running, the last one calls this again."""
        with self._lock:
            self._is_closed = True
            while self._idle_pools:
                self._idle_pools.pop().__exit__(None, None, None)
            if not self._running_batches:
                shutil.rmtree(self._folder, ignore_errors=True)

    def run(self, jobs: Sequence[Job]) -> bytes:
        """Run a batch, and return the encoded reply. A result is discarded if the code changed while its job ran.

        A batch that takes twice as long as planned returns early, so that other workers can share the rest.
        """
        rows: list[ResultRow] = []
        directories: Directories = {}
        deadline = time.monotonic() + 2 * BATCH_SECONDS

        def publish(row: ResultRow) -> None:
            # Announce only the batch's first failing job at once. An event for each would undo the batching.
            if not any(earlier.found_by for earlier in rows):
                _worker().log_event(TOPIC, (self._setup.campaign, self._encoded(row)))

        with self._pool(publish) as pool:
            changed_file = self._changed_file()
            for job in jobs:
                if changed_file or self._is_closed or (rows and time.monotonic() > deadline):
                    break
                row, written = self._run_job(job, pool)
                changed_file = self._changed_file()
                if not changed_file:
                    if row is not None:
                        rows.append(row)
                    directories |= written
        refusal = f"{changed_file} has changed during the campaign" if changed_file else ""
        return _reply(rows=[*map(self._encoded, rows)], directories=directories, refusal=refusal)

    def _run_job(self, job: Job, pool: Pool) -> tuple[ResultRow | None, Directories]:
        """There is no row if the campaign is interrupted, but the job may have stored a failure by then."""
        # The job's paths are the coordinator's. Write to local folders instead, and send them back as archives.
        staging = self._folder / str(threading.get_ident())
        directory, holding_dir = (path and staged_path(staging, path) for path in (job.directory, job.holding_dir))
        row = None
        with _machine_lock(job):
            pool.begin(replace(job, directory=directory, holding_dir=holding_dir, runs_dir=msgspec.UNSET))
            while row is None and not self._is_closed:
                row = next(iter(pool.wait(TICK_SECONDS)), None)
            if row is None:
                pool.kill()
        local_by_coordinator_path = {
            job.directory: directory if row is None else row.directory,
            job.holding_dir: holding_dir,
        }
        archives = {
            path: packed(Path(staged))
            for path, staged in local_by_coordinator_path.items()
            if path and staged and os.path.isdir(staged)
        }
        shutil.rmtree(staging, ignore_errors=True)
        return row, archives

    def _encoded(self, row: ResultRow) -> bytes:
        """Encode the row, with the coordinator's paths in its coverage data and error messages."""
        worker_root, coordinator_root = (
            # Escaped as in JSON, but without the quotes.
            as_json(str(folder))[1:-1]
            for folder in (self._folder / "bundle", self._setup.project_root)
        )
        return as_json(replace(row, worker=_worker_name())).replace(worker_root, coordinator_root)

    def _changed_file(self) -> str | None:
        """Return a file whose hash has changed, if any. Files are rehashed only if their metadata has changed."""
        for path, digest in self._hashes.items():
            try:
                status = os.stat(path)
            except OSError:
                return path
            version = status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns
            if self._verified_stats.get(path) != version and file_hash(path) != digest:
                return path
            self._verified_stats[path] = version
        return None

    def _checked_inventory(self) -> inventory.Inventory:
        """List this worker's code versions in a new process. Raises UsageError if the coordinator's differ."""
        output = self._folder / "inventory.json"
        process = subprocess.run(
            [*PYTHON, "-m", inventory.__name__, output],
            input=self._setup.tests,
            capture_output=True,
            cwd=self._project.directory,
            env={**os.environ, **self._project.child_variables()},
        )
        if process.returncode:
            last_line = process.stderr.decode(errors="replace").strip().rpartition("\n")[2]
            raise UsageError(last_line or f"loading the tests ended with exit code {process.returncode}")
        actual = msgspec.json.decode(output.read_bytes(), type=inventory.Inventory)
        if mismatches := "; ".join(dict.fromkeys(inventory.mismatches(self._setup.inventory, actual))):
            raise UsageError(f"its code differs ({mismatches}): install the same versions there")
        return actual

    @contextmanager
    def _pool(self, early: Callable[[ResultRow], None]) -> Iterator[Pool]:
        """A process for one batch. It is reused, because starting Python takes longer than many runs."""
        with self._lock:
            self._running_batches += 1
            pool = self._idle_pools.pop() if self._idle_pools else Pool(1, self._setup.limits, project=self._project)
        pool.early = early
        try:
            yield pool
        finally:
            if pool.busy:
                pool.kill()
            with self._lock:
                self._running_batches -= 1
                self._last_used = time.monotonic()
                self._idle_pools.append(pool)
            if self._is_closed:
                self.close()


def _cached_bundle(digest: str, archive: bytes | None) -> Bundle | None:
    """The bundle with this hash, if it has been sent now or earlier."""
    file = Path(_worker().local_directory, "splitbrain-bundles", f"{digest}.zip")
    if archive is None:
        with suppress(OSError):
            bundle = Bundle(file.read_bytes())
            return bundle if bundle.digest == digest else None
        return None
    file.parent.mkdir(exist_ok=True)
    file.write_bytes(archive)
    with suppress(OSError):  # Another campaign may be removing them too.
        for old in sorted(file.parent.iterdir(), key=os.path.getmtime)[:-CACHED_BUNDLES]:
            old.unlink()
    return Bundle(archive)


def _reply(**fields: Any) -> bytes:
    return msgspec.msgpack.encode(Reply(worker=_worker_name(), **fields))


def _worker_name() -> str:
    worker = _worker()
    return str(worker.address) if worker.name == worker.address else f"{worker.name} ({worker.address})"


def _worker() -> Any:
    return resolve("distributed:get_worker")()


@contextmanager
def _machine_lock(job: Job) -> Iterator[None]:
    """Hold a lock that all workers on this machine use: exclusive for a real-time job, otherwise shared."""
    if sys.platform != "linux":  # Only tests of real processes must be alone, and they need Linux.
        yield
        return
    with open(root().with_suffix(".lock"), "a") as file:
        fcntl.flock(file, fcntl.LOCK_EX if job.is_real_time else fcntl.LOCK_SH)
        yield
