"""The record on disk of everything that a run must undo or remove in a cluster. It has no passwords.

$XDG_STATE_HOME/splitbrain/
    runs/<id>/run.json      the cluster as it was found, its engines and contexts, and the run's prefix
    runs/<id>/keys          the run's keys, each written before its first operation
    undo/<id>.json          the faults in force, each written before its command runs

File locks show which processes of the run are alive: `bench` is Splitbrain's main process, `guardian` is its cleanup
process (cleanup_process.py), and `commands` are the running fault commands.
"""

import fcntl
import os
import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Final

import msgspec

from splitbrain.systems.cluster import RunningCluster

from .containers.snapshot import Snapshot
from .contexts import Contexts, current_contexts

PINNED_VARIABLES: Final = (
    *("PATH", "PYTHONPATH", "DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CONFIG", "DOCKER_CERT_PATH", "DOCKER_TLS_VERIFY"),
    *("COMPOSE_FILE", "COMPOSE_PROJECT_NAME", "KUBECONFIG"),
)
"""The variables that choose a command's program and its cluster. Commands get the values that the bench had."""


class UndoableCommand(msgspec.Struct, frozen=True, kw_only=True):
    """A command that begins a fault at `node`, and its undo command. Passwords in both are masked.

    If it `silences` the node, the fault is over only when the node responds again.
    """

    name: str
    node: str
    command: tuple[str, ...]
    undo: tuple[str, ...]
    directory: str
    silences: bool = False


class Run(msgspec.Struct, frozen=True, kw_only=True):
    """The content of `run.json`. `secrets` are the names of the settings that were left out of `cluster`."""

    format: int = 1
    cluster: RunningCluster
    prefix: str  # Begins the names of the run's data in the cluster.
    secrets: tuple[str, ...]
    environment: dict[str, str | None]  # The `PINNED_VARIABLES`; None for one that was unset.
    contexts: Contexts = Contexts()
    before: Snapshot = msgspec.field(default_factory=Snapshot)


class UndoLog:
    """The record of the run with this id. Methods raise OSError if it cannot be read or written."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.directory = _root() / "runs" / name
        self._steps_file = _root() / "undo" / f"{name}.json"
        self._lock = threading.Lock()

    @contextmanager
    def created(self, cluster: RunningCluster, prefix: str, before: Snapshot) -> Iterator[None]:
        """Write the record of a new run, and hold the bench's lock during the block."""
        for directory in (_root(), self.directory, self._steps_file.parent):
            directory.mkdir(0o700, parents=True, exist_ok=True)
        settings = {name: value for name, value in cluster.settings.items() if name not in cluster.secrets}
        run = Run(
            cluster=msgspec.structs.replace(cluster, settings=settings, commands={}),
            prefix=prefix,
            secrets=tuple(cluster.secrets),
            environment={name: os.environ.get(name) for name in PINNED_VARIABLES},
            contexts=current_contexts(os.environ),
            before=before,
        )
        with self.locked("bench"):
            (self.directory / "keys").touch()
            _write(self.directory / "run.json", run)
            yield

    @contextmanager
    def locked(self, owner: str, *, wait: bool = True) -> Iterator[None]:
        """Hold the lock of the `bench` or the `guardian`. The kernel releases it when the process ends."""
        with (self.directory / f"{owner}.lock").open("a") as file:
            fcntl.flock(file, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
            yield

    @contextmanager
    def lock_of_commands(self) -> Iterator[IO[str]]:
        """Yield a shared lock file for a fault command to keep open. `commands` is held until all are closed."""
        with (self.directory / "commands.lock").open("a") as file:
            fcntl.flock(file, fcntl.LOCK_SH)
            yield file

    def is_held(self, owner: str) -> bool:
        """Whether the `bench`, the `guardian` or one of the `commands` of the run is alive."""
        try:
            with self.locked(owner, wait=False):
                return False
        except BlockingIOError:
            return True
        except FileNotFoundError:
            return False

    def run(self) -> Run:
        return msgspec.json.decode((self.directory / "run.json").read_bytes(), type=Run)

    def keys(self) -> list[str]:
        lines = (self.directory / "keys").read_bytes().split(b"\n")[:-1]  # The last part is empty or incomplete.
        return [msgspec.json.decode(line, type=str) for line in lines]

    def add_key(self, key: str) -> None:
        with (self.directory / "keys").open("ab") as file:
            file.write(msgspec.json.encode(key) + b"\n")

    def steps(self) -> list[UndoableCommand]:
        """The steps that are not undone yet, in the order in which they began."""
        try:
            return msgspec.json.decode(self._steps_file.read_bytes(), type=list[UndoableCommand])
        except FileNotFoundError:
            return []

    def add(self, step: UndoableCommand) -> None:
        with self._lock:
            _write(self._steps_file, [*self.steps(), step])

    def mark_undone(self, step: UndoableCommand) -> None:
        with self._lock:
            if remaining := [other for other in self.steps() if other != step]:
                _write(self._steps_file, remaining)
            else:
                self._steps_file.unlink(missing_ok=True)

    def remove(self) -> None:
        self._steps_file.unlink(missing_ok=True)
        shutil.rmtree(self.directory, ignore_errors=True)


def abandoned() -> list[UndoLog]:
    """Return the undo logs of runs whose main process has exited."""
    logs = (UndoLog(path.parent.name) for path in sorted(_root().glob("runs/*/run.json")))
    return [log for log in logs if not log.is_held("bench")]


def _root() -> Path:
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state").absolute() / "splitbrain"


def _write(path: Path, value: object) -> None:
    """Replace the file atomically, and sync it so that it survives a power failure."""
    unfinished = path.with_suffix(".part")
    with unfinished.open("wb") as file:
        file.write(msgspec.json.encode(value))
        file.flush()
        os.fsync(file.fileno())
    unfinished.replace(path)
    folder = os.open(path.parent, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)
