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
from ..machine.paths import require_writable

OK: Final = 0
CANNOT_OPEN: Final = 14
SYNC_FAILED: Final = 10 | 4 << 8  # SQLITE_IOERR_FSYNC
WRITE_FLAGS: Final = 0x2 | 0x4
"""SQLITE_OPEN_READWRITE and SQLITE_OPEN_CREATE."""
JOURNAL_FLAGS: Final = 0x800 | 0x4000 | 0x80000
"""The open flags of journal and WAL files. On their first sync, SQLite also syncs their directory."""
JULIAN_EPOCH_MS: Final = 210_866_760_000_000
"""The Unix epoch as a Julian day number, in milliseconds."""

# The name must be passed on as its address. SQLite keeps the pointer, and later appends "-shm" to the text there. With
# c_char_p it would point to a freed copy, and SQLite would create a file of a random name in the working directory.
_OpenCallback = CFUNCTYPE(c_int, c_void_p, c_void_p, c_void_p, c_int, c_void_p)
_DeleteCallback = CFUNCTYPE(c_int, c_void_p, c_char_p, c_int)
_RandomnessCallback = CFUNCTYPE(c_int, c_void_p, c_int, c_void_p)
_IntCallback = CFUNCTYPE(c_int, c_void_p, c_int)
_DateCallback = CFUNCTYPE(c_int, c_void_p, POINTER(c_double))
_TimeCallback = CFUNCTYPE(c_int, c_void_p, POINTER(c_int64))
_CloseCallback = CFUNCTYPE(c_int, c_void_p)


class Vfs(ctypes.Structure):
    """`sqlite3_vfs`."""

    _fields_ = [
        ("version", c_int),
        ("size", c_int),
        ("max_path_length", c_int),
        ("next", c_void_p),
        ("name", c_char_p),
        ("data", c_void_p),
        ("open", _OpenCallback),
        ("delete", _DeleteCallback),
        *((name, c_void_p) for name in ("access", "full_path", "dl_open", "dl_error", "dl_symbol", "dl_close")),
        ("randomness", _RandomnessCallback),
        ("sleep", _IntCallback),
        ("date", _DateCallback),
        ("last_error", c_void_p),
        ("time", _TimeCallback),
        *((name, c_void_p) for name in ("set_call", "get_call", "next_call")),
    ]


class IoMethods(ctypes.Structure):
    """`sqlite3_io_methods`: the method table of an open file."""

    _fields_ = [
        ("version", c_int),
        ("close", _CloseCallback),
        *((name, c_void_p) for name in ("read", "write", "truncate")),
        ("sync", _IntCallback),
        ("rest", c_void_p * 13),
    ]


class TrackedFile:
    """A database, journal or WAL file in a node's directory, while SQLite has it open."""

    def __init__(self, machine: Machine) -> None:
        self.machine: Machine | None = machine
        """None after the run."""
        self.number = self.directory = 0
        """The file numbers of the file and its directory in the node's `Files`."""
        self.needs_directory_sync = False
        self.closed = False


class SimulatedVfs:
    """Registers and unregisters the simulated VFS."""

    def __init__(self) -> None:
        self._library: Any = None
        self._vfs = Vfs()
        self._default_vfs = Vfs()
        self._method_tables: dict[int, tuple[IoMethods, IoMethods]] = {}
        """(replacement, copy of the original) for each of SQLite's method tables, by address."""
        self._files: dict[int, TrackedFile] = {}
        """By the address of their `sqlite3_file`."""
        self._synced_journals: set[tuple[Machine, int]] = set()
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
            self._synced_journals.clear()

    def forget_dead(self) -> None:
        """Drop references to dead nodes, whose connections close their files only when they are freed."""
        self._synced_journals = {(machine, number) for machine, number in self._synced_journals if not machine.dead}
        for tracked in list(self._files.values()):
            if tracked.machine is not None and tracked.machine.dead:
                tracked.machine = None

    def _load(self) -> bool:
        """Build the VFS on first use. Return False if SQLite's symbols are unavailable, as in some static builds."""
        if self._library is not None:
            return True
        try:
            library = ctypes.CDLL(getattr(sys.modules["_sqlite3"], "__file__", None))
            find_vfs = library.sqlite3_vfs_find
        except OSError, AttributeError:
            return False
        find_vfs.restype = POINTER(Vfs)
        self._build_vfs(find_vfs(None))
        self._library = library
        atexit.register(self._restore_at_exit)
        return True

    def _build_vfs(self, default_pointer: Any) -> None:
        vfs, default = self._vfs, self._default_vfs
        _copy_struct(default, default_pointer)
        _copy_struct(vfs, default_pointer)
        vfs.name = b"splitbrain"
        vfs.next = None
        vfs.open = _OpenCallback(self._on_open)
        vfs.delete = _DeleteCallback(self._on_delete)
        vfs.randomness = _RandomnessCallback(_simulated_in_node(default.randomness, _randomness))
        vfs.sleep = _IntCallback(_simulated_in_node(default.sleep, _sleep))
        vfs.date = _DateCallback(_simulated_in_node(default.date, _julian_days))
        vfs.time = _TimeCallback(_simulated_in_node(default.time, _julian_milliseconds))

    def _restore_at_exit(self) -> None:
        """Put SQLite's own functions into our tables, and never free the tables.

        A connection that a service left open is closed while Python exits. It still points to these tables, and our
        functions may have been freed by then.
        """
        self.remove()
        for patched, real in ((self._vfs, self._default_vfs), *self._method_tables.values()):
            _copy_struct(patched, ctypes.byref(real))
            ctypes.pythonapi.Py_IncRef(ctypes.py_object(patched))

    def _on_open(self, vfs: int, name: int | None, file: int, flags: int, out_flags: int) -> int:
        machine = here.machine
        path = "" if name is None else os.fsdecode(ctypes.string_at(name))
        if machine is not None and path and flags & WRITE_FLAGS:
            try:
                require_writable(machine, path)
            except ContractError, OSError:
                return CANNOT_OPEN
        result: int = self._default_vfs.open(vfs, name, file, flags, out_flags)
        if result == OK and machine is not None and machine.files is not None and machine.files.owns(path):
            tracked = self._files[file] = TrackedFile(machine)
            tracked.number, tracked.directory = machine.files.track_native(path, tracked)
            tracked.needs_directory_sync = bool(flags & JOURNAL_FLAGS)
            self._replace_methods(file)
        return result

    def _replace_methods(self, file: int) -> None:
        """Intercept the file's `close` and `sync` methods."""
        table_pointer = ctypes.cast(file, POINTER(c_void_p))  # A `sqlite3_file` starts with its table's address.
        address = table_pointer[0]
        if address not in self._method_tables:
            patched, original = IoMethods(), IoMethods()
            _copy_struct(original, address)
            _copy_struct(patched, address)
            patched.close = _CloseCallback(self._on_close)
            patched.sync = _IntCallback(self._on_sync)
            # Store it under both addresses, because `_real_methods` finds the patched one in the file.
            self._method_tables[address] = self._method_tables[ctypes.addressof(patched)] = patched, original
        patched, _ = self._method_tables[address]
        table_pointer[0] = ctypes.addressof(patched)

    def _real_methods(self, file: int) -> IoMethods:
        address = ctypes.cast(file, POINTER(c_void_p))[0]
        _, original = self._method_tables[address]
        return original

    def _on_close(self, file: int) -> int:
        self._files.pop(file).closed = True
        result: int = self._real_methods(file).close(file)
        return result

    def _on_sync(self, file: int, flags: int) -> int:
        tracked = self._files[file]
        machine = here.machine
        if machine is None or machine is not tracked.machine:
            return OK  # the node is dead
        try:
            if tracked.needs_directory_sync:
                tracked.needs_directory_sync = False
                self._synced_journals.add((machine, tracked.number))
                machine.sync(tracked.directory)
            machine.sync(tracked.number)
        except PowerCut, OSError:
            return SYNC_FAILED
        return OK

    def _on_delete(self, vfs: int, name: bytes, syncs_directory: int) -> int:
        machine = here.machine
        path = os.fsdecode(name)
        if machine is not None and machine.dead:
            return OK
        if machine is None or machine.files is None or not machine.files.owns(path) or not os.path.exists(path):
            return int(self._default_vfs.delete(vfs, name, syncs_directory))
        number, directory = machine.files.track_native(path)
        result = int(self._default_vfs.delete(vfs, name, 0))  # 0: the directory's sync is simulated below
        if result == OK:
            machine.files.removed(path)
            if syncs_directory or (machine, number) in self._synced_journals:
                with suppress(PowerCut, OSError):
                    machine.sync(directory)
        return result


def _copy_struct(target: ctypes.Structure, source_pointer: Any) -> None:
    ctypes.memmove(ctypes.byref(target), source_pointer, ctypes.sizeof(target))


def _simulated_in_node(real: Any, simulated: Callable[..., int]) -> Callable[..., int]:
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


def _julian_days(machine: Machine, into: Any) -> int:
    into[0] = (JULIAN_EPOCH_MS + machine.date // 1_000_000) / 86_400_000
    return OK


def _julian_milliseconds(machine: Machine, into: Any) -> int:
    into[0] = JULIAN_EPOCH_MS + machine.date // 1_000_000
    return OK


SQLITE: Final = SimulatedVfs()
