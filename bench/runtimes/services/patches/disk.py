"""Replaces file functions, to record changes in the node's directory and reject changes elsewhere.

Calls act on real files, and are also logged, so that a kill can lose the unsynced changes. Most replacements take the
same three steps. For `os.remove("wal")`:

1. `require_writable` returns the absolute path, because the file is *tracked*: it is in the node's directory. It would
   return "" for a temporary file or /dev/null, and raise for any other path.
2. The real function removes the file.
3. `machine.files`, which clients lack, logs the removal. It identifies a file by an inode-like *file number*.

Descriptors above `DESCRIPTOR_BASE` are simulated, such as those of sockets. `machine.raw_descriptors` has the real ones
that no file object owns, to close them at a kill. install.py installs the tables at the end.
"""

import builtins
import fcntl
import os
import tempfile
from collections.abc import Callable
from contextlib import suppress
from errno import EIO
from functools import partial
from stat import S_ISREG
from types import ModuleType
from typing import Any, Final
from zlib import crc32

from splitbrain.support.units import SECOND

from ..machine.files import Files
from ..machine.machine import Machine
from ..machine.paths import absolute_path, redirect_proc, require_writable
from ..network.descriptors import RawFile, status_of
from ..network.endpoints import DESCRIPTOR_BASE
from .file_objects import buffered, synchronous
from .stdio import ReopenedOutput

REAL_OPEN: Final = builtins.open
REAL_OS_OPEN: Final = os.open
REAL_CLOSE: Final = os.close
REAL_WRITE: Final = os.write
REAL_FSTAT: Final = os.fstat
SYNC_OPEN_FLAGS: Final = os.O_DSYNC | os.O_SYNC
WRITE_OPEN_FLAGS: Final = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_APPEND


def _open(machine: Machine, file: Any, mode: str = "r", *args: Any, **kwargs: Any) -> Any:
    """As `open`."""
    if isinstance(file, int) and file > DESCRIPTOR_BASE:
        return buffered(partial(RawFile, machine.network, file), mode, *args, **kwargs)
    if machine.assertions is not None and machine.assertions.is_named(file):  # the Antithesis SDK's output file
        return machine.assertions.hold(REAL_OPEN(machine.assertions.real_path(), mode, *args, **kwargs))
    if not isinstance(mode, str) or not set(mode) & set("wax+"):  # read-only, or invalid
        opened = REAL_OPEN(redirect_proc(machine, file), mode, *args, **kwargs)
        machine.raw_descriptors.discard(opened.fileno())
        return opened
    if file in (1, 2, "/dev/stdout", "/dev/stderr"):
        return buffered(lambda *_: ReopenedOutput(machine), mode, *args, **kwargs)

    # A real file is opened for writing. Watch it if its path or descriptor is one of the node's.
    tracked = "" if isinstance(file, int) else require_writable(machine, file)
    opened = REAL_OPEN(file, mode, *args, **kwargs)
    machine.raw_descriptors.discard(opened.fileno())
    files = machine.files
    if files is not None and (tracked or files.number_of(opened.fileno()) is not None):
        opener = args[5] if len(args) > 5 else kwargs.get("opener")
        if tracked and opener is None:  # Otherwise, `os.open` has created the descriptor and set its flag.
            _clear_sync_flag(machine, opened.fileno())
        file = files.synchronous(opened.fileno())  # its file number, if it was opened with O_SYNC or O_DSYNC
        if file is not None:
            opened = buffered(partial(synchronous, machine, file, opened), mode, *args, **kwargs)
        files.opened(tracked, opened.fileno(), opened)
    return opened


def _os_open(machine: Machine, path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
    """As `os.open`."""
    if machine.assertions is not None and machine.assertions.is_named(path):
        tracked = ""
        path = machine.assertions.real_path()
    else:
        tracked = require_writable(machine, path, dir_fd) if flags & WRITE_OPEN_FLAGS else ""
    # Durability is simulated, so do not wait for the real disk.
    descriptor = REAL_OS_OPEN(path, flags & ~SYNC_OPEN_FLAGS, mode, dir_fd=dir_fd)
    machine.raw_descriptors.add(descriptor)
    if tracked and machine.files:
        _clear_sync_flag(machine, descriptor)
        machine.files.opened(tracked, descriptor, None)
        if flags & SYNC_OPEN_FLAGS:
            machine.files.make_synchronous(descriptor)
    return descriptor


def _close(machine: Machine, fd: int) -> None:
    """As `os.close`. A dead node's descriptors are already closed, and may have been reused."""
    if fd > DESCRIPTOR_BASE:
        machine.network.close(fd)
    elif not machine.dead:
        machine.raw_descriptors.discard(fd)
        REAL_CLOSE(fd)


def _duplicate(machine: Machine, fd: int) -> int:
    """As `os.dup`."""
    if fd > DESCRIPTOR_BASE:
        return int(machine.network.new_descriptor(machine.network.endpoint_of(fd)))
    new_fd = REAL_DUP(fd)
    machine.raw_descriptors.add(new_fd)
    if machine.files is not None and machine.files.number_of(fd) in machine.files.open:
        _clear_sync_flag(machine, new_fd)
        machine.files.opened("", new_fd, None)
        if machine.files.synchronous(fd) is not None:
            machine.files.make_synchronous(new_fd)
    return new_fd


def _clear_sync_flag(machine: Machine, fd: int) -> None:
    """Reset a new descriptor, whose number may have belonged to a synchronous one."""
    if machine.files is not None:
        machine.files.clear_sync_flag(fd)


def _flock(machine: Machine, fd: Any, operation: int) -> None:
    """As `fcntl.flock`. It waits in simulated time, so that the lock's holder can run."""

    def locked() -> bool:
        with suppress(BlockingIOError):
            REAL_FLOCK(fd, operation | fcntl.LOCK_NB)
            return True
        return False

    if operation & fcntl.LOCK_NB:
        REAL_FLOCK(fd, operation)
    else:
        machine.scheduler.wait(None, locked)


REAL_DUP: Final = os.dup
REAL_FLOCK: Final = fcntl.flock


def _wrap_write(real: Callable[..., Any]) -> Callable[..., Any]:
    """Build the replacement for a function such as `os.write`. The flags of `pwritev` may request a durable write."""

    def replacement(machine: Machine, fd: int, data: Any, *args: Any) -> Any:
        if fd in (1, 2) and real is REAL_WRITE:
            machine.print(bytes(data).decode(errors="replace"))
            return len(data)
        if machine.dead:
            raise OSError(EIO, "Input/output error")  # The descriptor may have been reused.
        if fd > DESCRIPTOR_BASE:
            return machine.network.endpoint_of(fd).write(data if real is REAL_WRITE else b"".join(data))
        files = machine.files
        number_to_sync = None
        if files is not None:
            has_sync_flag = len(args) > 1 and args[1] & SYNC_WRITE_FLAGS  # pwritev(fd, buffers, offset, flags)
            number_to_sync = files.number_of(fd) if has_sync_flag else files.synchronous(fd)
        if number_to_sync is None:
            return real(fd, data, *args)
        machine.scheduler.stall_before_sync()
        result = real(fd, data, *args)
        machine.sync(number_to_sync)
        return result

    return replacement


SYNC_WRITE_FLAGS: Final = getattr(os, "RWF_DSYNC", 0) | getattr(os, "RWF_SYNC", 0)


def _sync(machine: Machine, fd: Any) -> None:
    """As `os.fsync`."""
    descriptor = fd if isinstance(fd, int) else fd.fileno()
    if machine.files is not None:  # a client has only temporary files
        machine.scheduler.stall_before_sync()
        if S_ISREG(REAL_FSTAT(descriptor).st_mode):
            machine.files.changed(f"/proc/self/fd/{descriptor}")  # It may have been opened by unpatched code.
        machine.sync(machine.files.number_of(descriptor))


# Directory entries and metadata


def _wrap_path_change(real: Callable[..., Any], record: Callable[..., None], path_count: int = 1) -> Callable[..., Any]:
    """Build the replacement for a function that changes `path_count` paths. `record` logs the change."""

    def replacement(machine: Machine, *args: Any, **kwargs: Any) -> Any:
        args += tuple(kwargs.pop(name) for name in ("path", "src", "dst") if name in kwargs)
        dir_fds = (kwargs.get("src_dir_fd", kwargs.get("dir_fd")), kwargs.get("dst_dir_fd"))
        if not os.path.lexists(absolute_path(args[0], dir_fds[0])):
            return real(*args, **kwargs)  # an error that changes nothing
        tracked = [
            require_writable(machine, path, dir_fd) for path, dir_fd in zip(args[:path_count], dir_fds, strict=False)
        ]
        result = real(*args, **kwargs)
        if machine.files and all(tracked):
            record(machine.files, *tracked)
        elif machine.files and path_count == 2:
            _moved_across(machine, machine.files, *tracked)
        return result

    return replacement


def _moved_across(machine: Machine, files: Files, source: str, path: str) -> None:
    """Record a move to or from the temporary directory, whose path is "". Content moved in counts as synced."""
    if source:
        files.removed(source)
    elif path and os.path.isfile(path):
        number, _ = files.track_native(path)
        files.changed(path)
        machine.sync(number)


def _mkdir(machine: Machine, path: Any, *args: Any, **kwargs: Any) -> None:
    """As `os.mkdir`. An existing path just raises FileExistsError, even outside the node's directory."""
    absolute = absolute_path(path, kwargs.get("dir_fd"))
    if not os.path.lexists(absolute):
        require_writable(machine, absolute)
    REAL_MKDIR(path, *args, **kwargs)
    if machine.files and machine.files.owns(absolute):
        machine.files.made_directory(absolute)


def _link(machine: Machine, src: Any, dst: Any, **kwargs: Any) -> None:
    """As `os.link`."""
    tracked = require_writable(machine, dst, kwargs.get("dst_dir_fd"))
    REAL_LINK(src, dst, **kwargs)
    if tracked and machine.files:
        machine.files.linked(tracked)


def _symlink(machine: Machine, src: Any, dst: Any, *args: Any, **kwargs: Any) -> None:
    """As `os.symlink`."""
    tracked = require_writable(machine, dst, kwargs.get("dir_fd"))
    REAL_SYMLINK(src, dst, *args, **kwargs)
    if tracked and machine.files:
        machine.files.symlinked(os.fsdecode(src), tracked)


REAL_MKDIR: Final = os.mkdir
REAL_LINK: Final = os.link
REAL_SYMLINK: Final = os.symlink


def _wrap_chdir(real: Callable[..., None]) -> Callable[..., None]:
    """Build the replacement for `os.chdir` or `os.fchdir`, which affects only the calling node."""

    def replacement(machine: Machine, path: Any) -> None:
        machine.change_folder(lambda: real(path))

    return replacement


def _record_nothing(files: Files, path: str) -> None:
    """Record nothing, because permissions and owners are not preserved across restarts."""


def _utime(machine: Machine, path: Any, times: Any = None, *, ns: Any = None, **kwargs: Any) -> None:
    """As `os.utime`."""
    tracked = require_writable(machine, path, kwargs.get("dir_fd"))
    REAL_UTIME(path, times, **({} if ns is None else {"ns": ns}), **kwargs)
    if tracked and machine.files:
        if ns:
            _, mtime = ns
        else:
            mtime = machine.date if times is None else round(times[1] * SECOND)
        machine.files.set_mtime(tracked, mtime)


REAL_UTIME: Final = os.utime


def _wrap_stat(real: Callable[..., os.stat_result]) -> Callable[..., os.stat_result]:
    """Build the replacement for a `stat` function."""

    def replacement(machine: Machine, *args: Any, **kwargs: Any) -> os.stat_result:
        file = args[0] if args else kwargs.pop("fd" if "fd" in kwargs else "path")
        if isinstance(file, int) and file > DESCRIPTOR_BASE:
            return status_of(machine.network.endpoint_of(file))
        status = real(redirect_proc(machine, file), *args[1:], **kwargs)
        return status if machine.files is None else machine.files.status(status)

    return replacement


def _listdir(machine: Machine, path: Any = ".") -> list[Any]:
    """As `os.listdir`, in an arbitrary but deterministic order."""
    return sorted(REAL_LISTDIR(redirect_proc(machine, path)), key=_order)


def _order(name: str | bytes) -> int:
    return crc32(os.fsencode(name))


REAL_LISTDIR: Final = os.listdir


class ScandirIterator:
    """An `os.scandir` iterator with a deterministic order."""

    def __init__(self, path: Any) -> None:
        with REAL_SCANDIR(path) as entries:
            self._entries = iter(sorted(entries, key=lambda entry: _order(entry.name)))

    def __iter__(self) -> ScandirIterator:
        return self

    def __next__(self) -> os.DirEntry[Any]:
        return next(self._entries)

    def __enter__(self) -> ScandirIterator:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._entries = iter(())


REAL_SCANDIR: Final = os.scandir


FUNCTIONS: Final[dict[ModuleType, dict[str, Any]]] = {
    builtins: {"open": _open},
    fcntl: {"flock": _flock},
    os: {
        "open": _os_open,
        "close": _close,
        "dup": _duplicate,
        "truncate": _wrap_path_change(os.truncate, Files.changed),
        **{
            name: _wrap_write(getattr(os, name))
            for name in ("write", "pwrite", "writev", "pwritev")
            if hasattr(os, name)
        },
        "fsync": _sync,
        "fdatasync": _sync,
        "sync": lambda machine: machine.sync_all(),
        **{name: _wrap_path_change(getattr(os, name), Files.renamed, 2) for name in ("rename", "replace")},
        **{name: _wrap_path_change(getattr(os, name), Files.removed) for name in ("remove", "rmdir", "unlink")},
        **{name: _wrap_path_change(getattr(os, name), _record_nothing) for name in ("chmod", "chown")},
        **{name: _wrap_chdir(getattr(os, name)) for name in ("chdir", "fchdir")},
        "mkdir": _mkdir,
        "link": _link,
        "symlink": _symlink,
        "utime": _utime,
        **{name: _wrap_stat(getattr(os, name)) for name in ("stat", "lstat", "fstat")},
        "listdir": _listdir,
        "scandir": lambda machine, path=".": ScandirIterator(path),
    },
    tempfile: {
        "gettempdir": lambda machine: machine.temporary_directory(),
        "gettempdirb": lambda machine: os.fsencode(machine.temporary_directory()),
        "_get_candidate_names": lambda machine: machine.temporary_names,
    },
}

_status_of_entry: Final = _wrap_stat(os.DirEntry.stat)

METHODS: Final[dict[tuple[type, str], Any]] = {
    (os.DirEntry, "stat"): _status_of_entry,
    (os.DirEntry, "inode"): lambda machine, entry: _status_of_entry(machine, entry, follow_symlinks=False).st_ino,
}
