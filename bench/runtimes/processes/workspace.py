"""Records the processes and files of a run before they are used, so that they can be removed after a kill.

Each local world has a workspace, a directory of its own, with a record of its processes. A process is known by its
number and the time at which it started, so that a number that was given out again is never taken for it.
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

from splitbrain.errors import RunDirectoryError
from splitbrain.systems.temporary import MARKER, TemporaryDirectory, abandoned

RECORD: Final = "owned"
"""The file in a workspace that names the processes: one on each line, the bench itself first."""
MARK: Final = "SPLITBRAIN_SERVER"
"""The variable in the environment of programs that are not ours, which names the workspace and the server."""

_PR_SET_PDEATHSIG: Final = 1


class Process(NamedTuple):
    """A process: its number, and when it started (clock ticks since boot)."""

    pid: int
    started: int


class Workspace:
    """A directory of this process's own, with the record of what it started. What is in it in the end is copied to the
    directory `keep`; `problem` says why it was not, if so.

    Raises RunDirectoryError if it cannot be made.
    """

    def __init__(self, keep: Path | None = None) -> None:
        self.problem = ""
        self._keep = keep
        self._directory = TemporaryDirectory()
        self.path = self._directory.path
        try:
            self._record = (self.path / RECORD).open("a", encoding="ascii")
        except OSError as error:
            raise RunDirectoryError(f"{error.filename}: cannot be created: {error.strerror}") from None
        self.own(os.getpid())

    def own(self, pid: int) -> None:
        """Write down a child."""
        started = start_of(pid)
        if started is not None:
            self._record.write(f"{pid} {started}\n")
            self._record.flush()

    def close(self) -> None:
        """Remove the directory. The processes must have ended. Raises WorldError if it was not usable to the end."""
        with contextlib.suppress(OSError):  # the disk is full
            self._record.close()
        keep, self._keep = self._keep, None
        if keep is not None:
            try:
                shutil.copytree(self.path, keep, symlinks=True, ignore=_no_data)
            except OSError as error:  # of several files, where there is more than one
                self.problem = f"not all data could be saved in {keep}: {error}; try another --runs-dir"
        self._directory.close()


class Removed(NamedTuple):
    """How much was left behind, and is no more."""

    workspaces: int
    processes: int


def clean() -> Removed:
    """End the processes and remove the workspaces of benches that are gone. Those of a bench that lives stay."""
    workspaces = processes = 0
    for directory in abandoned():
        recorded = _recorded(directory)
        if _alive(recorded[0]) if recorded else start_of(_maker(directory)) is not None:
            continue  # earlier versions take no lock
        alive = set(marked(f"{directory}/", {child.pid for child in recorded[1:] if _alive(child)}))
        for pid in alive:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        processes += len(alive)
        shutil.rmtree(directory, ignore_errors=True)
        workspaces += 1
    return Removed(workspaces, processes)


def start_of(pid: int) -> int | None:
    """When a process started, in clock ticks since boot; None if it has ended."""
    try:
        fields = _fields(pid)
    except OSError:
        return None
    return None if fields[0] in "ZX" else int(fields[19])


def cpu_of(pid: int, *, ended_children: bool = False) -> float:
    """The seconds of the processor that a process has taken; 0 if it is gone, and on other systems than Linux."""
    if not sys.platform.startswith("linux"):
        return 0.0
    try:
        ticks = sum(map(int, _fields(pid)[11 : 15 if ended_children else 13]))  # user and system, then the children's
    except (OSError, ValueError):
        return 0.0
    return ticks / os.sysconf("SC_CLK_TCK")


def state(pid: int) -> str:
    """What a process does, as the kernel abbreviates it (`T` is stopped, `Z` ended); `X` if it is gone."""
    try:
        return _fields(pid)[0]
    except (OSError, IndexError):
        return "X"


def marked(beginning: str, started: Collection[int] = ()) -> Iterator[int]:
    """The processes whose mark begins in this way, those that were `started`, and all that descend from any of them.

    Some programs write over the environment that they were given (Redis, PostgreSQL), others leave their parents: what
    the one does not tell, the other does. Those that have ended are left out.
    """
    wanted = f"{MARK}={beginning}".encode()
    parents: dict[int, int] = {}
    found = set(started)
    for pid in [int(name) for name in os.listdir("/proc") if name.isdigit()]:
        with contextlib.suppress(OSError, IndexError):
            parents[pid] = int(_fields(pid)[1])
            variables = Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
            if any(one.startswith(wanted) for one in variables):
                found.add(pid)
    for pid in parents:
        ancestor = pid
        while ancestor not in found and ancestor in parents:
            ancestor = parents[ancestor]
        if ancestor in found and state(pid) not in "ZX":
            yield pid


def _no_data(folder: str, names: list[str]) -> list[str]:
    """What holds nothing to be kept: sockets, pipes, and the record."""
    paths = (Path(folder, name) for name in names)
    return [path.name for path in paths if path.name in (RECORD, MARKER) or not (path.is_file() or path.is_dir())]


def _fields(pid: int) -> list[str]:
    """What the kernel says of a process, from its state on. Raises OSError if it is gone."""
    stat = Path(f"/proc/{pid}/stat").read_text(encoding="ascii", errors="replace")
    return stat.rpartition(")")[2].split()  # its name, in parentheses, may contain anything


def die_with(parent: int) -> None:
    """Have the kernel kill this process when its parent ends, however that happens; Linux only."""
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
        if os.getppid() != parent:
            os._exit(0)  # it ended before this was said


def _maker(directory: Path) -> int:
    """The bench of a workspace, by its name: the only thing that is known of one who did not come to write more."""
    return int(directory.name.partition("-")[0])


def _alive(process: Process) -> bool:
    return start_of(process.pid) == process.started


def _recorded(directory: Path) -> list[Process]:
    """The processes of a workspace, the bench first. A line that was not written to its end names none."""
    try:
        text = (directory / RECORD).read_text(encoding="ascii")
    except OSError:
        return []
    lines = [line.split() for line in text.splitlines(keepends=True) if line.endswith("\n")]
    return [Process(int(pid), int(started)) for pid, started in lines]
