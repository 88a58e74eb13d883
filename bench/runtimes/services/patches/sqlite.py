"""Connects SQLite to a simulated node: its syncs make data durable, and it uses the node's clock and randomness.

SQLite is a C library, so it bypasses Python's file functions. It reaches the operating system through two tables of
function pointers (https://www.sqlite.org/vfs.html). This module copies both with ctypes, and replaces a few entries:

    table                         entry                    inside a node
    `Vfs`, one per process        open, delete             also updates the node's change log (machine/files.py)
                                  randomness, sleep, time  uses the node's generator and clock
    `IoMethods`, used by a file   sync                     syncs the simulated disk instead of the real one
                                  close                    also stops tracking the file

Reads and writes go to the real files. For example, a COMMIT writes the WAL file and calls `_on_sync`, which logs the
new bytes and makes them durable. If the node is killed before that, they may be missing after its restart.

C pointers appear here as integers. Exceptions cannot pass through C, so the callbacks return SQLite's result codes.
"""

import atexit
import ctypes
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from ctypes import CFUNCTYPE, POINTER, c_char_p, c_double, c_int, c_int64, c_void_p
from typing import Any, Final

from splitbrain.errors import ContractError

from ..machine.machine import Machine, PowerCut, here
from ..machine.paths import may_change

OK: Final = 0
CANNOT_OPEN: Final = 14
SYNC_FAILED: Final = 10 | 4 << 8  # SQLITE_IOERR_FSYNC
WRITES: Final = 0x2 | 0x4
"""SQLITE_OPEN_READWRITE and SQLITE_OPEN_CREATE."""
JOURNAL: Final = 0x800 | 0x4000 | 0x80000
"""The open flags of journal and WAL files. On their first sync, SQLite also syncs their directory."""
EPOCH: Final = 210_866_760_000_000
"""The Unix epoch as a Julian day number, in milliseconds."""

# The name must be passed on as its address. SQLite keeps the pointer, and later appends "-shm" to the text there. With
# c_char_p it would point to a freed copy, and SQLite would create a file of a random name in the working directory.
_Open = CFUNCTYPE(c_int, c_void_p, c_void_p, c_void_p, c_int, c_void_p)
_Delete = CFUNCTYPE(c_int, c_void_p, c_char_p, c_int)
_Bytes = CFUNCTYPE(c_int, c_void_p, c_int, c_void_p)
_Number = CFUNCTYPE(c_int, c_void_p, c_int)
_Date = CFUNCTYPE(c_int, c_void_p, POINTER(c_double))
_Time = CFUNCTYPE(c_int, c_void_p, POINTER(c_int64))
_Close = CFUNCTYPE(c_int, c_void_p)


class Vfs(ctypes.Structure):
    """`sqlite3_vfs`."""

    _fields_ = [
        ("version", c_int),
        ("size", c_int),
        ("max_path_length", c_int),
        ("next", c_void_p),
        ("name", c_char_p),
        ("data", c_void_p),
        ("open", _Open),
        ("delete", _Delete),
        *((name, c_void_p) for name in ("access", "full_path", "dl_open", "dl_error", "dl_symbol", "dl_close")),
        ("randomness", _Bytes),
        ("sleep", _Number),
        ("date", _Date),
        ("last_error", c_void_p),
        ("time", _Time),
        *((name, c_void_p) for name in ("set_call", "get_call", "next_call")),
    ]


class Methods(ctypes.Structure):
    """`sqlite3_io_methods`: the method table of an open file."""

    _fields_ = [
        ("version", c_int),
        ("close", _Close),
        *((name, c_void_p) for name in ("read", "write", "truncate")),
        ("sync", _Number),
        ("rest", c_void_p * 13),
    ]


class Database:
    """A database, journal or WAL file in a node's directory, while SQLite has it open."""

    def __init__(self, machine: Machine) -> None:
        self.machine: Machine | None = machine
        """None after the run."""
        self.number = self.directory = 0
        """The file numbers of the file and its directory in the node's `Files`."""
        self.is_new = False
        self.closed = False


class Sqlite:
    """Registers and unregisters the simulated VFS."""

    def __init__(self) -> None:
        self._library: Any = None
        self._vfs = Vfs()
        self._real = Vfs()
        self._methods: dict[int, tuple[Methods, Methods]] = {}
        """(replacement, copy of the original) for each of SQLite's method tables, by address."""
        self._open: dict[int, Database] = {}
        """By the address of their `sqlite3_file`."""
        self._synced: set[tuple[Machine, int]] = set()
        """The journals that have been synced. SQLite relies on their deletion being durable."""
        self._is_installed = False

    def install(self) -> None:
        """Make this VFS the default for new connections, if SQLite is loaded."""
        if self._is_installed or "_sqlite3" not in sys.modules or not self._load():
            return
        self._is_installed = True
        self._library.sqlite3_vfs_register(ctypes.byref(self._vfs), 1)
        self._library.sqlite3_randomness(0, None)  # Reset SQLite's generator, so that it reseeds from a node.

    def remove(self) -> None:
        """Restore SQLite's default VFS."""
        if self._is_installed:
            self._is_installed = False
            self._library.sqlite3_vfs_unregister(ctypes.byref(self._vfs))
            self._library.sqlite3_randomness(0, None)
            self._synced.clear()

    def forget_dead(self) -> None:
        """Drop references to dead nodes, whose connections close their files only when they are freed."""
        self._synced = {(machine, number) for machine, number in self._synced if not machine.dead}
        for tracked in list(self._open.values()):
            if tracked.machine is not None and tracked.machine.dead:
                tracked.machine = None

    def _load(self) -> bool:
        """Build the VFS on first use. Return False if SQLite's symbols are unavailable, as in some static builds."""
        if self._library is not None:
            return True
        try:
            library = ctypes.CDLL(getattr(sys.modules["_sqlite3"], "__file__", None))
            find_vfs = library.sqlite3_vfs_find
        except (OSError, AttributeError):
            return False
        find_vfs.restype = POINTER(Vfs)
        self._build_vfs(find_vfs(None))
        self._library = library
        atexit.register(self._retire)
        return True

    def _build_vfs(self, default_pointer: Any) -> None:
        vfs, default = self._vfs, self._real
        _copy_struct(default, default_pointer)
        _copy_struct(vfs, default_pointer)
        vfs.name = b"splitbrain"
        vfs.next = None
        vfs.open = _Open(self._opened)
        vfs.delete = _Delete(self._deleted)
        vfs.randomness = _Bytes(_or(default.randomness, _randomness))
        vfs.sleep = _Number(_or(default.sleep, _sleep))
        vfs.date = _Date(_or(default.date, _date))
        vfs.time = _Time(_or(default.time, _time))

    def _retire(self) -> None:
        """Put SQLite's own functions into our tables, and never free the tables.

        A connection that a service left open is closed while Python exits. It still points to these tables, and our
        functions may have been freed by then.
        """
        self.remove()
        for patched, real in ((self._vfs, self._real), *self._methods.values()):
            _copy_struct(patched, ctypes.byref(real))
            ctypes.pythonapi.Py_IncRef(ctypes.py_object(patched))

    def _opened(self, vfs: int, name: int | None, file: int, flags: int, out_flags: int) -> int:
        machine = here.machine
        path = "" if name is None else os.fsdecode(ctypes.string_at(name))
        if machine is not None and path and flags & WRITES:
            try:
                may_change(machine, path)
            except (ContractError, OSError):
                return CANNOT_OPEN
        result: int = self._real.open(vfs, name, file, flags, out_flags)
        if result == OK and machine is not None and machine.files is not None and machine.files.owns(path):
            tracked = self._open[file] = Database(machine)
            tracked.number, tracked.directory = machine.files.used(path, tracked)
            tracked.is_new = bool(flags & JOURNAL)
            self._replace_methods(file)
        return result

    def _replace_methods(self, file: int) -> None:
        """Intercept the file's `close` and `sync` methods."""
        table_pointer = ctypes.cast(file, POINTER(c_void_p))  # A `sqlite3_file` starts with its table's address.
        address = table_pointer[0]
        if address not in self._methods:
            patched, original = Methods(), Methods()
            _copy_struct(original, address)
            _copy_struct(patched, address)
            patched.close = _Close(self._closed)
            patched.sync = _Number(self._sync)
            self._methods[address] = self._methods[ctypes.addressof(patched)] = patched, original
        patched, _ = self._methods[address]
        table_pointer[0] = ctypes.addressof(patched)

    def _real_methods(self, file: int) -> Methods:
        address = ctypes.cast(file, POINTER(c_void_p))[0]
        _, original = self._methods[address]
        return original

    def _closed(self, file: int) -> int:
        self._open.pop(file).closed = True
        result: int = self._real_methods(file).close(file)
        return result

    def _sync(self, file: int, flags: int) -> int:
        tracked = self._open[file]
        machine = here.machine
        if machine is None or machine is not tracked.machine:
            return OK  # the node is dead
        try:
            if tracked.is_new:
                tracked.is_new = False
                self._synced.add((machine, tracked.number))
                machine.sync(tracked.directory)
            machine.sync(tracked.number)
        except (PowerCut, OSError):
            return SYNC_FAILED
        return OK

    def _deleted(self, vfs: int, name: bytes, syncs_directory: int) -> int:
        machine = here.machine
        path = os.fsdecode(name)
        if machine is not None and machine.dead:
            return OK
        if machine is None or machine.files is None or not machine.files.owns(path) or not os.path.exists(path):
            return int(self._real.delete(vfs, name, syncs_directory))
        number, directory = machine.files.used(path)
        result = int(self._real.delete(vfs, name, 0))
        if result == OK:
            machine.files.removed(path)
            if syncs_directory or (machine, number) in self._synced:
                with suppress(PowerCut, OSError):
                    machine.sync(directory)
        return result


def _copy_struct(target: ctypes.Structure, source_pointer: Any) -> None:
    ctypes.memmove(ctypes.byref(target), source_pointer, ctypes.sizeof(target))


def _or(real: Any, simulated: Callable[..., int]) -> Callable[..., int]:
    """Return a VFS callback that calls `simulated` inside a node, and `real` elsewhere."""

    def function(vfs: int, *args: Any) -> int:
        machine = here.machine
        return int(real(vfs, *args)) if machine is None else simulated(machine, *args)

    return function


def _randomness(machine: Machine, size: int, buffer: int) -> int:
    ctypes.memmove(buffer, machine.random.randbytes(size), size)
    return size


def _sleep(machine: Machine, microseconds: int) -> int:
    with suppress(PowerCut):
        machine.scheduler.wait(microseconds / 1e6)
    return microseconds


def _date(machine: Machine, into: Any) -> int:
    into[0] = (EPOCH + machine.date // 1_000_000) / 86_400_000
    return OK


def _time(machine: Machine, into: Any) -> int:
    into[0] = EPOCH + machine.date // 1_000_000
    return OK


SQLITE: Final = Sqlite()
