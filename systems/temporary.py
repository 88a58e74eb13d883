"""Per-user temporary directories.

A process locks each directory that it uses, so that `splitbrain clean` can find unused ones. Process IDs are not
enough, because a container may share the temporary directory without seeing the same processes.
"""

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final
lazy import fcntl  # Windows lacks it, and needs no such directories.

from splitbrain.errors import BenchError, RunDirectoryError

MARKER: Final = ".splitbrain"
"""A marker file, whose absence shows that the directory was emptied."""


class TemporaryDirectory:
    """A new, locked directory whose name starts with the process ID. Raises RunDirectoryError if creation fails."""

    def __init__(self) -> None:
        try:
            with _locked(root(), shared=True) as parent:  # `abandoned` must not see it before it has its lock
                self.path = Path(tempfile.mkdtemp(prefix=f"{os.getpid()}-", dir=parent)).resolve()
                self._lock: int | None = _lock(self.path, shared=False)
            (self.path / MARKER).touch()
        except OSError as error:
            raise RunDirectoryError(f"{error.filename or root()}: cannot be created: {error.strerror}") from None

    def close(self) -> None:
        """Remove the directory. Raise BenchError if it became unusable, which makes servers fail spuriously."""
        damage = "" if self._lock is None else self._damage()
        self.remove()
        if damage:
            raise BenchError(
                f"the run was not checked, because its temporary directory {self.path} {damage}: rerun it, with a "
                "different TMPDIR if necessary"
            )

    def remove(self) -> None:
        """Remove the directory without checking it, and release the lock."""
        shutil.rmtree(self.path, ignore_errors=True)
        if self._lock is not None:
            os.close(self._lock)
            self._lock = None

    def _damage(self) -> str:
        try:
            with (self.path / MARKER).open("r+b", buffering=0) as marker:
                marker.write(b"\n")  # needs a new block
        except FileNotFoundError:
            return "was removed or emptied during the run"
        except OSError as error:
            return f"cannot be written ({error.strerror})"
        return ""


def abandoned() -> list[Path]:
    """The directories on which no process holds a lock."""
    # Waits for processes that have created a directory, but not yet locked it.
    with _locked(root(), shared=False) as parent:
        return [path for path in sorted(parent.iterdir()) if path.name.partition("-")[0].isdecimal() and _is_free(path)]


def root() -> Path:
    """Create and return the parent of all temporary directories. Raise RunDirectoryError if another user owns it."""
    user = os.getuid() if hasattr(os, "getuid") else 0
    path = Path(tempfile.gettempdir()) / f"splitbrain-{user}"
    try:
        path.mkdir(mode=0o700, exist_ok=True)
        if path.is_symlink() or path.stat().st_uid != user:
            raise RunDirectoryError(f"{path}: belongs to another user: set TMPDIR to a different directory")
    except OSError as error:
        raise RunDirectoryError(f"{path}: cannot be created: {error.strerror}") from None
    return path


def _is_free(directory: Path) -> bool:
    try:
        os.close(_lock(directory, shared=True, wait=False))
    except OSError:  # it is locked, or was removed just now
        return False
    return True


@contextmanager
def _locked(directory: Path, *, shared: bool) -> Iterator[Path]:
    lock = _lock(directory, shared=shared)
    try:
        yield directory
    finally:
        os.close(lock)


def _lock(directory: Path, *, shared: bool, wait: bool = True) -> int:
    """A file descriptor that holds a lock on the directory until it is closed."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(descriptor, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | (0 if wait else fcntl.LOCK_NB))
    except BaseException:
        os.close(descriptor)
        raise
    return descriptor
