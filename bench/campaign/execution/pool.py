"""Runs tests in worker processes. A test that crashes its worker or exceeds a limit does not affect other tests."""

import os
import selectors
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass
from io import BufferedReader
from pathlib import Path
from types import TracebackType
from typing import IO, Final, TypeAlias, cast

import msgspec

from splitbrain.support.interrupts import INTERRUPTS, blocked
from splitbrain.support.units import SECOND

from ...runtimes.crash import cause_of, ending
from ...runtimes.processes.launch import search_path
from ...runtimes.processes.workspace import clean, cpu_of
from .forked import Forked
from .job import Job, without_result
from .row import DIED, INTERRUPTED, OUT_OF_MEMORY, TIMED_OUT, ResultRow
from .worker import EARLY

OFTEN: Final = 0.5
"""Seconds after which it is looked again how much time and memory tests have taken."""
STILL: Final = 10
CHANCES: Final = 2
"""How often a test is begun whose process ends: somebody else may have ended it."""
GRACE: Final = 1.0
"""Seconds that a process has to end once it has closed its output."""
LOG: Final = 1 << 20
"""How many bytes at the end of a worker's log are searched for the reason of its end."""
MODULE: Final = f"{__package__}.worker"
WINDOWS: Final = sys.platform == "win32"
"""Windows cannot wait for several pipes, nor send Ctrl-C to one process."""

Forking: TypeAlias = Callable[[], AbstractContextManager[object]]


@dataclass(frozen=True)
class Limits:
    """What a test may take: `seconds` and `bytes` of memory.

    They are seconds of the processor, so that a busy machine ends no test; one that stands still is ended by the clock,
    after STILL times as long. In real time they are seconds of the clock, beside those that the test is to last.
    """

    seconds: float = 600.0
    bytes: int = 4 * 1024**3


@dataclass(frozen=True)
class Project:
    """The working directory of the processes, and further folders, relative to it, from which they import."""

    directory: Path = Path()
    import_path: Sequence[str] = ()
    exports_import_path: bool = False

    def search_path(self) -> str:
        """The PYTHONPATH of the processes."""
        return self._prepended_to(search_path())

    def exported_path(self) -> str | None:
        """The PYTHONPATH of the servers that they start."""
        inherited = os.environ.get("PYTHONPATH")
        return self._prepended_to(inherited) if self.exports_import_path else inherited

    def _prepended_to(self, path: str | None) -> str:
        folders = (os.path.abspath(self.directory / folder) for folder in self.import_path)
        return os.pathsep.join(filter(None, (*folders, path)))


class Pool:
    """So many processes, which are started when they are needed. To be used in a `with` statement, by one thread.

    With `forking`, they are copies of this process where that is possible, and need not load any modules. It gives a
    context in which no other thread holds a lock, because a copy would wait for such a lock for ever.

    `early` is as for `carry_out`. A failure that it has got stays the row of its job, whatever happens to the worker.
    """

    def __init__(
        self,
        processes: int,
        limits: Limits | None = None,
        forking: Forking | None = None,
        early: Callable[[ResultRow], None] = lambda _: None,
        project: Project | None = None,
    ) -> None:
        self.early = early
        self._project = project or Project()
        self._forking = forking if sys.platform == "linux" and not sys.flags.hash_randomization else None
        self._limits = limits or Limits()
        self._free: list[_Worker] = []
        self._working: list[_Worker] = []
        self._processes = processes
        self._selector = selectors.DefaultSelector()
        self._looked = time.monotonic()

    def __enter__(self) -> "Pool":
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.kill()
        self._selector.close()

    def kill(self) -> None:
        """End them all. What runs is given up."""
        with INTERRUPTS.held():
            for key in [*self._selector.get_map().values()]:
                self._end(key.data)

    @property
    def busy(self) -> bool:
        """Whether anything runs."""
        return bool(self._working)

    def takes(self, job: Job) -> bool:
        """Whether it can begin now: there is a process for it, and nobody who wants to be alone."""
        if self._working and (job.alone or self._working[0].job.alone):
            return False
        return len(self._working) < self._processes

    def begin(self, job: Job) -> None:
        """Begin a test that it takes."""
        if self._free:
            worker = self._free.pop()
        else:
            worker = _Worker(self._forking, self._project)
            self._selector.register(worker.answers, selectors.EVENT_READ, worker)
        worker.begin(job)
        self._working.append(worker)

    def wait(self, seconds: float) -> Sequence[ResultRow]:
        """The tests that are over, as soon as there is one; none if none is after that time."""
        if not self._selector.get_map():  # Windows cannot wait for nothing.
            time.sleep(seconds)
            return []
        rows = [row for key, _ in self._selector.select(seconds) if (row := self._over(key.data)) is not None]
        if time.monotonic() - self._looked >= OFTEN:
            self._looked = time.monotonic()
            rows += [row for worker in [*self._working] if (row := self._beyond_limits(worker)) is not None]
        return rows

    def interrupt(self) -> None:
        """Do to all tests that run what Ctrl-C does to one: they end soon, with what they know."""
        for worker in self._working:
            worker.chances = 1
            worker.interrupt()

    def _over(self, worker: "_Worker") -> ResultRow | None:
        """The answer of a process that has something to say; None if its test goes on, or begins again."""
        lines = worker.lines()
        for line in lines or ():
            row = msgspec.json.decode(line.removeprefix(EARLY), type=ResultRow)
            if not line.startswith(EARLY):
                self._working.remove(worker)
                self._free.append(worker)
                return row if row.tested else worker.last_row(row)
            worker.known = row
            self.early(row)
        if lines is not None:
            return None
        if worker not in self._working:  # somebody ended it while it had nothing to do
            self._end(worker)
            return None
        job, chances = worker.job, worker.chances - 1
        code, said = self._end(worker, GRACE)
        if worker.given_up:
            return worker.last_row(without_result(job, INTERRUPTED, "the run was abandoned"))
        if chances and worker.known is None:
            self.begin(job)
            self._working[-1].chances = chances
            return None
        sentence = f"the process ended {ending(code)}" + (f": {said}" if said else "")
        return worker.last_row(without_result(job, DIED, sentence))

    def _beyond_limits(self, worker: "_Worker") -> ResultRow | None:
        """End a test that takes too much, and say so; None if it does not."""
        job = worker.job
        most = self._limits.seconds + job.shrink_seconds
        clock = time.monotonic() - worker.begun
        late = clock > most + job.test.time / SECOND if job.alone else clock > STILL * most or worker.cpu() > most
        if late:
            grade, sentence = TIMED_OUT, f"the run did not finish within {most:,.0f} s"
        elif worker.memory() > self._limits.bytes:
            grade, sentence = (
                OUT_OF_MEMORY,
                f"the run used more than {self._limits.bytes / 1024**2:,.0f} MiB of memory",
            )
        else:
            return None
        self._end(worker)
        return worker.last_row(without_result(job, grade, sentence))

    def _end(self, worker: "_Worker", patience: float = 0.0) -> tuple[int, str]:
        """End a process, and what it has started. Its exit code, and what it said last."""
        alone = worker in self._working and worker.job.alone
        for among in (self._working, self._free):
            if worker in among:
                among.remove(worker)
        self._selector.unregister(worker.answers)
        code, said = worker.end(patience)
        if alone:
            clean()
        return code, said


class _Worker:
    """A process, and the test that it runs."""

    job: Job
    begun: float
    chances: int
    given_up = False
    known: ResultRow | None = None
    """The latest early row of its job."""
    _unread = b""

    def __init__(self, forking: Forking | None, project: Project) -> None:
        self._log = tempfile.TemporaryFile()  # noqa: SIM115 (closed in end)
        self._process: subprocess.Popen[bytes] | Forked
        with blocked():  # until it runs a test: a starting Python would show a traceback
            if forking is None:
                self._process = _started(self._log, project)
            else:
                with forking():
                    self._process = Forked(self._log)
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._jobs: IO[bytes] = self._process.stdin
        self.answers: IO[bytes] = _through_socket(self._process.stdout) if WINDOWS else self._process.stdout

    def begin(self, job: Job) -> None:
        """Tell it to run a test."""
        self.job, self.begun, self.chances = job, time.monotonic(), CHANCES
        self.known = None
        self._cpu = cpu_of(self._process.pid, ended_children=True)
        self._log.seek(0)  # for both processes
        self._log.truncate()
        with suppress(OSError):  # it has ended, which its answers will tell
            self._jobs.write(msgspec.json.encode(job) + b"\n")
            self._jobs.flush()

    def lines(self) -> list[bytes] | None:
        """The whole lines that have come; None if it has ended. No line stays in a buffer, where `select` is blind."""
        data = cast(BufferedReader, self.answers).read1()
        *lines, self._unread = (self._unread + data).split(b"\n")
        return lines if data else None

    def last_row(self, unfinished: ResultRow) -> ResultRow:
        """The row of a job that did not come to its end."""
        if self.known is None:
            return unfinished
        return msgspec.structs.replace(self.known, warnings=(f"the verdict stands, but {unfinished.sentence}",))

    def interrupt(self) -> None:
        if WINDOWS:
            self.given_up = True
            self._process.kill()
        else:
            self._process.send_signal(signal.SIGINT)

    def cpu(self) -> float:
        """The seconds of the processor that the test has taken with its programs, 0 where the system does not tell."""
        if sys.platform != "linux":
            return 0.0
        from ...runtimes.processes.throttling import tree  # It needs Unix.

        return sum(cpu_of(each.pid, ended_children=True) for each in tree(self._process.pid)) - self._cpu

    def memory(self) -> int:
        """The bytes that it takes, 0 where the system does not tell."""
        if not sys.platform.startswith("linux"):
            return 0
        try:
            pages = int(Path(f"/proc/{self._process.pid}/statm").read_text(encoding="ascii").split()[1])
        except (OSError, IndexError):
            return 0
        return pages * os.sysconf("SC_PAGE_SIZE")

    def end(self, patience: float) -> tuple[int, str]:
        """Its exit code, and what it said last, "" if nothing. It is killed if it does not end by itself in time."""
        with suppress(OSError):
            self._jobs.close()
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(patience)
        self._process.kill()
        code = self._process.wait()
        self.answers.close()
        said = _cause_in(self._log) if self._log.seek(0, os.SEEK_END) else ""
        self._log.close()
        return code, said


def _cause_in(log: IO[bytes]) -> str:
    """The reason for a worker's end, from its log, which has no name."""
    with tempfile.TemporaryDirectory() as folder:
        log.seek(max(0, log.seek(0, os.SEEK_END) - LOG))
        copy = Path(folder, "worker.log")
        copy.write_bytes(log.read())
        return cause_of(copy)


def _through_socket(pipe: IO[bytes]) -> IO[bytes]:
    """A socket with the lines of the pipe, which a thread copies until the pipe ends."""
    reader, writer = socket.socketpair()

    def copy() -> None:
        with pipe, writer, suppress(OSError):
            for line in pipe:
                writer.sendall(line)

    threading.Thread(target=copy, daemon=True).start()
    with reader:  # The file keeps it open.
        return reader.makefile("rb")


def _started(log: IO[bytes], project: Project) -> "subprocess.Popen[bytes]":
    """A worker in a new Python."""
    fixed = {"PYTHONHASHSEED": "0", "PYTHONPATH": project.search_path()}
    for_servers = {"PYTHONHASHSEED": os.environ.get("PYTHONHASHSEED"), "PYTHONPATH": project.exported_path()}
    before = msgspec.json.encode(for_servers).decode()
    return subprocess.Popen(
        [sys.executable, "-m", MODULE, str(os.getpid()), before],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=log,
        cwd=project.directory,
        env={**os.environ, **fixed},
        start_new_session=True,  # Ctrl-C is for the campaign
        creationflags=getattr(subprocess, "CREATE_NEW_PROCESS_GROUP", 0),  # the same on Windows
    )
