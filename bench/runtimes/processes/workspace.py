"""Records a run's processes and files, so that they can be removed even if Splitbrain is killed.

Each local run has a *workspace*: a temporary directory with a list of its processes. A process is identified by its pid
and start time, so that a reused pid is never mistaken for it.
"""

import contextlib
import ctypes
import os
import shutil
import signal
import sys
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import unquote

from splitbrain.errors import RunDirectoryError
from splitbrain.systems.temporary import MARKER, TemporaryDirectory, abandoned

MAX_LOG_BYTES: Final = 8 << 20
"""How much of each log an unsaved run keeps in memory."""
PROCESS_LIST_FILE: Final = "owned"
"""The file in a workspace that names the processes: one on each line, the bench itself first."""
MARK_VARIABLE: Final = "SPLITBRAIN_SERVER"
"""The environment variable that marks an external server's processes with their workspace and server."""

_PR_SET_PDEATHSIG: Final = 1


class Process(NamedTuple):
    """A process's pid and start time (clock ticks since boot)."""

    pid: int
    started: int


class Workspace:
    """A run's temporary directory, with the list of its processes.

    `close` copies its contents to `keep`, if passed, and sets `problem` if that fails. Raises RunDirectoryError if the
    directory cannot be created.
    """

    def __init__(self, keep: Path | None = None) -> None:
        self.problem = ""
        self.logs: dict[str, list[str]] = {}
        """The text of each log in the directory, once it is closed. A saved run writes its logs elsewhere."""
        self._keep = keep
        self._directory = TemporaryDirectory()
        self.path = self._directory.path
        try:
            self._record = (self.path / PROCESS_LIST_FILE).open("a", encoding="ascii")
        except OSError as error:
            raise RunDirectoryError(f"{error.filename}: cannot be created: {error.strerror}") from None
        self.register_process(os.getpid())

    def register_process(self, pid: int) -> None:
        """Add a process to the list."""
        started = start_time_of(pid)
        if started is not None:
            self._record.write(f"{pid} {started}\n")
            self._record.flush()

    def close(self) -> None:
        """Remove the directory. The processes must have ended. Raises BenchError if it was not usable to the end."""
        with contextlib.suppress(OSError):  # the disk is full
            self._record.close()
        for log in self.path.glob("*.log"):
            if text := _end_of(log):
                self.logs[unquote(log.stem)] = [text]
        keep, self._keep = self._keep, None
        if keep is not None:
            try:
                shutil.copytree(self.path, keep, symlinks=True, ignore=_non_data_entries)
            except OSError as error:  # This may combine the errors of several files.
                self.problem = f"not all data could be saved in {keep}: {error}; try another --runs-dir"
        self._directory.close()


class Removed(NamedTuple):
    """The numbers of leftover workspaces and processes that `clean` removed."""

    workspaces: int
    processes: int


def clean() -> Removed:
    """Kill the processes and remove the workspaces of runs whose main process has exited."""
    workspaces = processes = 0
    for directory in abandoned():  # The temporary directories that no process has locked.
        recorded = _recorded(directory)
        is_owner_alive = _alive(recorded[0]) if recorded else start_time_of(_creator_pid(directory)) is not None
        if is_owner_alive:
            continue  # earlier versions take no lock
        alive = set(marked_pids(f"{directory}/", {child.pid for child in recorded[1:] if _alive(child)}))
        for pid in alive:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        processes += len(alive)
        shutil.rmtree(directory, ignore_errors=True)
        workspaces += 1
    return Removed(workspaces, processes)


def start_time_of(pid: int) -> int | None:
    """When a process started, in clock ticks since boot; None if it has ended."""
    try:
        fields = _stat_fields(pid)
    except OSError:
        return None
    return None if fields[0] in "ZX" else int(fields[19])  # Z and X have exited; 19 is `starttime`.


def cpu_seconds_of(pid: int, *, ended_children: bool = False) -> float:
    """Return a process's CPU time in seconds; 0 if it has exited, or if this is not Linux."""
    if not sys.platform.startswith("linux"):
        return 0.0
    try:
        user, system, children_user, children_system = map(int, _stat_fields(pid)[11:15])
    except OSError, ValueError:
        return 0.0
    ticks = user + system
    if ended_children:
        ticks += children_user + children_system
    return ticks / os.sysconf("SC_CLK_TCK")


def state(pid: int) -> str:
    """Return a process's state code, such as `T` (stopped) or `Z` (zombie); `X` if it does not exist."""
    try:
        return _stat_fields(pid)[0]
    except OSError, IndexError:
        return "X"


def marked_pids(beginning: str, started: Collection[int] = ()) -> Iterator[int]:
    """Yield the live processes whose mark starts with `beginning` or that are in `started`, and their descendants.

    Both tests are needed: some programs overwrite their environment (Redis, PostgreSQL), and others leave their parent.
    """
    # A mark begins with the workspace's path, so `beginning` can select one server or a whole run.
    prefix = f"{MARK_VARIABLE}={beginning}".encode()
    parents: dict[int, int] = {}
    roots = set(started)
    for pid in [int(name) for name in os.listdir("/proc") if name.isdigit()]:
        with contextlib.suppress(OSError, IndexError):
            parents[pid] = int(_stat_fields(pid)[1])
            variables = Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
            if any(variable.startswith(prefix) for variable in variables):
                roots.add(pid)

    for pid in parents:
        ancestor = pid
        while ancestor not in roots and ancestor in parents:
            ancestor = parents[ancestor]
        if ancestor in roots and state(pid) not in "ZX":
            yield pid


def _non_data_entries(folder: str, names: list[str]) -> list[str]:
    """Return the entries that `copytree` must skip: sockets, pipes, and the workspace's bookkeeping files."""
    paths = (Path(folder, name) for name in names)
    return [
        path.name for path in paths if path.name in (PROCESS_LIST_FILE, MARKER) or not (path.is_file() or path.is_dir())
    ]


def _stat_fields(pid: int) -> list[str]:
    """Return the fields of /proc/PID/stat, beginning with the state. Raises OSError if the process is gone."""
    stat = Path(f"/proc/{pid}/stat").read_text(encoding="ascii", errors="replace")
    return stat.rpartition(")")[2].split()  # its name, in parentheses, may contain anything


def die_with(parent: int) -> None:
    """Have the kernel kill this process when its parent ends, however that happens; Linux only."""
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
        if os.getppid() != parent:
            os._exit(0)  # The parent exited before the prctl call.


def _creator_pid(directory: Path) -> int:
    """Return the creator's pid from a workspace's name, for when it has not written its process list."""
    return int(directory.name.partition("-")[0])


def _alive(process: Process) -> bool:
    return start_time_of(process.pid) == process.started


def _recorded(directory: Path) -> list[Process]:
    """Return a workspace's recorded processes, the main process first. An incomplete last line is ignored."""
    try:
        text = (directory / PROCESS_LIST_FILE).read_text(encoding="ascii")
    except OSError:
        return []
    lines = [line.split() for line in text.splitlines(keepends=True) if line.endswith("\n")]
    return [Process(int(pid), int(started)) for pid, started in lines]


def _end_of(log: Path) -> str:
    """Return the last `MAX_LOG_BYTES` of a log, or "" if it cannot be read."""
    with contextlib.suppress(OSError), log.open("rb") as file:
        omitted = file.seek(max(0, log.stat().st_size - MAX_LOG_BYTES))
        text = file.read().decode(errors="backslashreplace").removesuffix("\n")
        return f"[{omitted:,} bytes omitted; a replay saves the whole log]\n{text}" if omitted else text
    return ""
