"""Runs tests on a Dask cluster. If a worker is killed, its tests run again on another worker."""

import io
import logging
import re
import shutil
import sys
import tarfile
import tempfile
import threading
import time
import uuid
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from importlib import import_module
from pathlib import Path
from queue import Empty, SimpleQueue
from types import TracebackType
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from splitbrain.errors import RunDirectoryError, UsageError
from splitbrain.reports.event_files import as_json
from splitbrain.systems.temporary import root

from ...worlds.provenance import Provenance
from .code_version import changes, code_of
from .job import Job, without_result
from .loop import work_off
from .pool import Limits, Pool
from .row import DIED, Row

PATIENCE: Final = 10
"""Seconds that the scheduler has to answer."""
AHEAD: Final = 2
"""How many tests are given out for each thread of a worker, so that none waits for the next."""
LOOK: Final = 0.1
"""Seconds between two looks at a test that runs again."""
ADDRESS: Final = re.compile(r"(?:(?:tcp|tls)://)?(?:\[[^]]+\]|[^/:\[\]]+):\d+")
RUN: Final = "run"


class Cluster:
    """The workers of a Dask scheduler at an address such as `tcp://host:8786`. To be used in a `with` statement.

    Raises UsageError if nobody answers there, or if the cluster lacks the code that is here for these tests.
    """

    def __init__(self, address: str, limits: Limits, tests: Sequence[Job]) -> None:
        if not ADDRESS.fullmatch(address):
            raise UsageError(f"--cluster is an address such as tcp://scheduler:8786, not {address!r}")
        try:
            dask: Any = import_module("distributed")
        except ImportError:
            raise UsageError("--cluster needs Dask: pip install 'splitbrain[cluster]'") from None
        for logger in ("distributed", "distributed.client"):
            logging.getLogger(logger).setLevel(logging.CRITICAL + 1)  # what matters is said here, in a line
        try:
            self._client = dask.Client(address, timeout=PATIENCE, set_as_default=False)
        except (OSError, ValueError) as error:
            raise UsageError(f"{address}: no Dask scheduler answers there: {error}") from None
        self._address = address
        self._limits = limits
        self._running: dict[Any, Job] = {}  # by Dask's futures
        self._over: SimpleQueue[Any] = SimpleQueue()
        self._room, self._looked = 0, 0.0
        self._campaign = uuid.uuid4().hex
        try:
            self._require_same(tests)
        except BaseException:
            self.__exit__(None, None, None)
            raise

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Leave the cluster as it was. What runs is given up."""
        with suppress(OSError):  # as it is when the scheduler is gone
            self._client.close(timeout=PATIENCE)

    @property
    def busy(self) -> bool:
        """Whether anything runs."""
        return bool(self._running)

    @property
    def threads(self) -> int:
        """How many tests its workers can run at once."""
        with self._connected():
            return sum(self._client.nthreads().values())

    def takes(self, job: Job) -> bool:
        """Whether a worker has room for one more, or will have soon."""
        if time.monotonic() - self._looked > 1:  # workers come and go
            self._looked = time.monotonic()
            self._room = AHEAD * self.threads
        return len(self._running) < max(1, self._room)

    def begin(self, job: Job) -> None:
        """Give it out."""
        job = replace(job, held_in=None)  # That is a path of this machine.
        limits = (self._limits.seconds, self._limits.bytes)
        with self._connected():
            future = self._client.submit(_there, msgspec.json.encode(job), self._campaign, limits, pure=False)
        self._running[future] = job
        future.add_done_callback(self._over.put)

    def wait(self, seconds: float) -> Sequence[Row]:
        """The tests that are over. Raises ConnectionError if the scheduler is gone."""
        try:
            future = self._over.get(timeout=seconds)
        except Empty:
            if self._client.status != "running":
                raise ConnectionError(f"{self._address}: the scheduler is gone") from None
            return []
        status = future.status
        if status in ("lost", "pending"):  # its worker died with the result, so Dask runs it again
            self._over.put(future)  # a new callback would be called at once, because the future has ended before
            time.sleep(min(seconds, LOOK))
            return []
        job = self._running.pop(future)
        if status == "error":  # it killed one worker after the other
            return [without_result(job, DIED, f"{future.exception()}")]
        if status != "finished":
            raise ConnectionError(f"{self._address}: the scheduler is gone, or was started anew")
        with self._connected():
            line, files = future.result()
        row = msgspec.json.decode(line, type=Row)
        if not files or job.directory is None:
            return [row]
        unpack(files, Path(job.directory))
        return [replace(row, directory=job.directory)]

    @contextmanager
    def _connected(self) -> Iterator[None]:
        """Raise ConnectionError for any error that says that the scheduler is gone."""
        try:
            yield
        except OSError as error:
            raise ConnectionError(f"{self._address}: the scheduler is gone: {error}") from None

    def _require_same(self, tests: Sequence[Job]) -> None:
        ours = code_of(tests)
        with self._connected():
            try:
                self._client.run_on_scheduler(_installed)  # it unpacks each task
            except OSError:
                raise
            except Exception as error:
                raise _not_installed(f"the scheduler {self._address}", error) from None
            for worker, failure in self._client.run(_installed, on_error="return").items():
                if failure is not None:
                    raise _not_installed(f"the worker {worker}", failure)
            answers = self._client.run(_code, msgspec.json.encode(tests), on_error="return")
        for worker, theirs in answers.items():
            if isinstance(theirs, BaseException):
                raise UsageError(f"the worker {worker} cannot run these tests: {theirs}")
            there = msgspec.json.decode(theirs, type=dict[str, Provenance])
            for change in changes(ours, there):
                raise UsageError(f"{worker}: {change.replace('was tested with other code', 'is other code there')}")


def _not_installed(who: str, error: BaseException) -> UsageError:
    return UsageError(f"{who} cannot load Splitbrain ({error}): install this version of splitbrain[cluster] there")


def _installed() -> None:
    """On the scheduler or a worker: does nothing, but cannot be unpacked without Splitbrain."""


def _code(tests: bytes) -> bytes:
    """On a worker: the code that it has for these tests."""
    return msgspec.json.encode(code_of(msgspec.json.decode(tests, type=list[Job])))


_own = threading.local()


def _there(line: bytes, campaign: str, limits: tuple[float, int]) -> tuple[bytes, bytes]:
    """On a worker: run a test. Returns its row, and the files of the run if it is kept.

    Each thread has a process for its tests, and a new one for each campaign, whose limits and code may be others.
    """
    job = msgspec.json.decode(line, type=Job)
    if getattr(_own, "campaign", None) != campaign:
        if hasattr(_own, "pool"):
            _own.pool.__exit__(None, None, None)
        _own.campaign, _own.pool = campaign, Pool(1, Limits(*limits))
    with _machine(job), tempfile.TemporaryDirectory() as directory:
        if job.directory is not None:
            job = replace(job, directory=f"{directory}/{RUN}")
        rows: list[Row] = []
        work_off([job], _own.pool, rows.append, lambda: True)
        return as_json(rows[0]), packed(Path(rows[0].directory)) if rows[0].directory else b""


def packed(directory: Path) -> bytes:
    """All that is in a directory, as a compressed archive."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w:gz") as archive:
        archive.add(directory, arcname=".")
    shutil.rmtree(directory, ignore_errors=True)
    return buffer.getvalue()


def unpack(files: bytes, directory: Path) -> None:
    """Write what was packed, all of it or nothing. Raises RunDirectoryError if that cannot be."""
    unfinished = directory.with_name(f".{directory.name}.part")
    try:
        with tarfile.open(fileobj=io.BytesIO(files)) as archive:
            archive.extraction_filter = getattr(tarfile, "tar_filter", None)  # Python has it from 3.11.4 on
            archive.extractall(unfinished)
        shutil.rmtree(directory, ignore_errors=True)  # it was cut short
        unfinished.rename(directory)
    except OSError as error:
        shutil.rmtree(unfinished, ignore_errors=True)
        raise RunDirectoryError(f"{directory}: cannot be written: {error.strerror}") from None


@contextmanager
def _machine(job: Job) -> Iterator[None]:
    """Share this machine with other tests, or have it alone, whichever workers it has."""
    if sys.platform != "linux":  # Only tests of real processes must be alone, and they need Linux.
        yield
        return
    import fcntl

    with open(root().with_suffix(".lock"), "a") as file:
        fcntl.flock(file, fcntl.LOCK_EX if job.alone else fcntl.LOCK_SH)
        yield
