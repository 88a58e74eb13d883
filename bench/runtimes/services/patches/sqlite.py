"""Connects SQLite to a simulated node: its syncs make data durable, and it uses the node's clock and randomness.

SQLite is a C library, so it bypasses Python's file functions. It reaches the operating system through a function table,
its VFS (https://www.sqlite.org/vfs.html). This module registers a VFS that delegates most calls to the default one.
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
SYNC_FAILED: Final = 10 | 4 << 8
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
        ("longest", c_int),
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
    """A file that SQLite has open."""

    def __init__(self, machine: Machine) -> None:
        self.machine: Machine | None = machine
        """None after the run."""
        self.number = self.directory = 0
        """The file numbers of the file and its directory in the node's `Files`."""
        self.is_new = False
        """Whether the next sync must include the directory."""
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
        for database in list(self._open.values()):
            if database.machine is not None and database.machine.dead:
                database.machine = None

    def _load(self) -> bool:
        """Build the VFS on first use. Return False if SQLite's symbols are unavailable, as in some static builds."""
        if self._library is None:
            try:
                library = ctypes.CDLL(getattr(sys.modules["_sqlite3"], "__file__", None))
                find = library.sqlite3_vfs_find
            except (OSError, AttributeError):
                return False
            find.restype = POINTER(Vfs)
            for each in (self._real, self._vfs):
                ctypes.memmove(ctypes.byref(each), find(None), ctypes.sizeof(Vfs))
            own, real = self._vfs, self._real
            own.name, own.next = b"splitbrain", None
            own.open, own.delete = _Open(self._opened), _Delete(self._deleted)
            own.randomness = _Bytes(_or(real.randomness, _randomness))
            own.sleep = _Number(_or(real.sleep, _sleep))
            own.date = _Date(_or(real.date, _date))
            own.time = _Time(_or(real.time, _time))
            self._library = library
            atexit.register(self._retire)
        return True

    def _retire(self) -> None:
        """Put SQLite's own functions into our tables, and keep the tables for ever.

        A connection that a service left open is closed while Python exits. It still points to these tables, and our
        functions may have been freed by then.
        """
        self.remove()
        for own, real in ((self._vfs, self._real), *self._methods.values()):
            ctypes.memmove(ctypes.byref(own), ctypes.byref(real), ctypes.sizeof(own))
            ctypes.pythonapi.Py_IncRef(ctypes.py_object(own))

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
            database = self._open[file] = Database(machine)
            database.number, database.directory = machine.files.used(path, database)
            database.is_new = bool(flags & JOURNAL)
            self._replace_methods(file)
        return result

    def _replace_methods(self, file: int) -> None:
        """Intercept the file's `close` and `sync` methods."""
        table = ctypes.cast(file, POINTER(c_void_p))
        address = table[0]
        if address not in self._methods:
            own, real = Methods(), Methods()
            for each in (own, real):
                ctypes.memmove(ctypes.byref(each), address, ctypes.sizeof(Methods))
            own.close, own.sync = _Close(self._closed), _Number(self._sync)
            self._methods[address] = own, real
            self._methods[ctypes.addressof(own)] = own, real
        table[0] = ctypes.addressof(self._methods[address][0])

    def _real_methods(self, file: int) -> Methods:
        return self._methods[ctypes.cast(file, POINTER(c_void_p))[0]][1]

    def _closed(self, file: int) -> int:
        self._open.pop(file).closed = True
        result: int = self._real_methods(file).close(file)
        return result

    def _sync(self, file: int, flags: int) -> int:
        database = self._open[file]
        machine = here.machine
        if machine is None or machine is not database.machine:
            return OK  # the node is dead
        try:
            if database.is_new:
                database.is_new = False
                self._synced.add((machine, database.number))
                machine.sync(database.directory)
            machine.sync(database.number)
        except (PowerCut, OSError):
            return SYNC_FAILED
        return OK

    def _deleted(self, vfs: int, name: bytes, durably: int) -> int:
        machine = here.machine
        path = os.fsdecode(name)
        if machine is not None and machine.dead:
            return OK
        if machine is None or machine.files is None or not machine.files.owns(path) or not os.path.exists(path):
            return int(self._real.delete(vfs, name, durably))
        number, directory = machine.files.used(path)
        result = int(self._real.delete(vfs, name, 0))
        if result == OK:
            machine.files.removed(path)
            if durably or (machine, number) in self._synced:
                with suppress(PowerCut, OSError):
                    machine.sync(directory)
        return result


def _or(real: Any, simulated: Callable[..., int]) -> Callable[..., int]:
    """Return a VFS callback that calls `simulated` inside a node, and `real` elsewhere."""

    def function(vfs: int, *args: Any) -> int:
        machine = here.machine
        return int(real(vfs, *args)) if machine is None else simulated(machine, *args)

    return function


def _randomness(machine: Machine, size: int, into: int) -> int:
    ctypes.memmove(into, machine.random.randbytes(size), size)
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
