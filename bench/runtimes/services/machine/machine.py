"""The state of one boot of a simulated node, and the record of which node is running.

A `Machine` holds the state that the operating system and Python keep for a real process. Patched functions such as
`os.getpid` read it instead. The node's code runs in *handlers*, one for each packet, timer or operation. The simulator
buffers a handler's *outputs*, such as packets, until they are released.
"""

import logging
import os
import random
import threading
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from errno import EIO
from itertools import count
from os import chdir, getcwd  # these, not what answers to nodes
from string import ascii_lowercase, digits
from typing import Any, Final, Protocol

from splitbrain.support.limits import LogLimitError
from splitbrain.systems.node import Context
from splitbrain.systems.temporary import TemporaryDirectory

from ..failed_tasks import FailedTask
from .addresses import Addresses
from .assertion_file import AssertionFile
from .interpreter import Interpreter
lazy from .files import Files

INITIAL_UPTIME_NS: Final = 100_000 * 10**9
"""The monotonic clock at the start of a run (nanoseconds). Programs assume that it is far from 0."""
LETTERS: Final = ascii_lowercase + digits
INITIAL_DATE_NS: Final = 1_767_225_600 * 10**9
"""The wall clock at the start of a run: 2026-01-01 00:00 UTC, in nanoseconds."""


class Kernel(Context, Protocol):
    """The additional `Context` methods that the simulator provides for services."""

    @property
    def uptime(self) -> int:
        """The node's clock without its jumps, in nanoseconds."""
        ...

    def let_go(self) -> bool:
        """Release the handler's outputs now. Return False if that triggered a fault that killed the node."""
        ...

    def sync_only(self, keys: Collection[str]) -> None:
        """Make the writes to these storage keys durable before any later output is released."""
        ...


class Loggers:
    """The loggers of one process."""

    def __init__(self) -> None:
        self.root = logging.RootLogger(logging.WARNING)
        self.named: dict[str, Any] = {}


class Signals:
    """The signal handlers of one process. `interrupted` is whether it has sent itself SIGINT."""

    def __init__(self) -> None:
        self.handlers: dict[int, Any] = {}
        self.wakeup = -1  # The descriptor of `signal.set_wakeup_fd`, or -1.
        self.interrupted = False


class PowerCut(BaseException):
    """Ends the code of a node that was killed while it waited for its disk."""


class Machine:
    """One boot of a node. Once it is `dead`, any of its code that still runs has no effect.

    `failure` is the error that ends the run, even if the program has caught it.
    """

    __slots__ = (
        "__dict__",
        "clock",
        "dead",
        "failure",
        "files",
        "folder",
        "interpreter",
        "kernel",
        "network",
        "saved_folder",
    )

    def __init__(self, kernel: Kernel, addresses: Addresses) -> None:
        self.name = kernel.id
        self.epoch = kernel.epoch  # The number of earlier boots.
        self.addresses = addresses
        self.address = addresses.of(kernel.id)
        self.kernel = kernel
        self.pid = 1000 + kernel.epoch
        self.dead = False
        self.random = kernel.random
        self.generator = self.random
        """The generator of the module `random`. `random.seed` replaces it, and so leaves `os.urandom` alone."""
        self.failure: Exception | None = None
        self.interpreter = Interpreter()

        self.folder: str | None = None
        """The process's working directory, if it has its own."""
        self.saved_folder: str | None = None
        """Splitbrain's working directory, saved while the process's own is current."""
        self.loggers = Loggers()
        self.files: Files | None = None
        """Its disk, if it has one."""
        self.assertions: AssertionFile | None = None
        """Only a server has one."""
        self.raw_descriptors: set[int] = set()
        """The raw file descriptors that the program has opened, and must close itself."""
        self.temporary: TemporaryDirectory | None = None
        """The directory for `tempfile`, created on first use."""

        self.hash_counts: dict[str, int] = {}
        """How many objects of each class it has hashed (hashes.py)."""
        self.pinned_hashes: dict[int, tuple[object, int]] = {}
        """By address, the hashed objects that allow no weak reference, each with its number."""
        self.is_line_traced = False
        """Whether the program's lines are being traced, to explain the run."""
        self.is_importing_library = False
        """Whether it is executing a shared library's module-level code."""

        self.network: Any = None
        """Its network (network/network.py)."""
        self.scheduler: Any = None
        """The scheduler of its threads (scheduler.py)."""
        self.loops: dict[Any, Any] = {}
        """Its event loops, each with its selector."""
        self.signals = Signals()
        self.pools: dict[Any, Any] = {}
        """Maps each thread pool that the program uses to the pool that has this node's threads."""
        self.thread_numbers, self.task_numbers = count(1), count(1)
        self.first_task: Any = None
        """A weak reference to its first task."""
        self.on_line: Callable[[str], None] = lambda line: None
        """Receives each line of its output."""
        self.on_exception: Callable[[str, BaseException], None] = lambda message, error: None
        """Receives each exception that asyncio only logs, with asyncio's message."""
        self.on_failed_task: Callable[[FailedTask], None] = lambda task: None
        """Receives each task at the moment that it fails."""
        self.failed_jobs: list[Any] = []
        """The futures of thread pool jobs that have died of a bug. Nothing is logged when these are freed."""
        self.imports: set[str] = set()
        """The names of the modules that its code has imported."""
        self._partial_line = ""

        self.clock = INITIAL_UPTIME_NS
        """The monotonic clock, in nanoseconds."""
        self.last_clock_value = 0
        """The latest reading of the strictly increasing clocks, on the scale of `clock`."""

    @property
    def date(self) -> int:
        """The wall-clock time, in nanoseconds since 1970."""
        return INITIAL_DATE_NS + self.kernel.now

    def enter_folder(self) -> None:
        """Switch to the process's working directory, at the start of a handler."""
        self.saved_folder = getcwd()
        with suppress(OSError):
            chdir(self.folder or self.saved_folder)

    def change_folder(self, change: Callable[[], None]) -> None:
        """Call `change`, such as a `chdir`, and adopt the result as this process's working directory."""
        before = getcwd()
        change()
        self.saved_folder = self.saved_folder or before
        self.folder = getcwd()

    def leave_folder(self) -> None:
        """Restore Splitbrain's working directory, at the end of a handler."""
        if self.saved_folder is not None:
            chdir(self.saved_folder)
            self.saved_folder = None

    def die(self) -> None:
        """Mark the machine as dead, and release its files."""
        self.dead = True
        self.random = self.generator = random.Random(0)  # later draws must not change the next boot
        if self.assertions is not None:
            self.assertions.close()
            self.assertions = None
        for number in self.raw_descriptors:
            with suppress(OSError):
                os.close(number)
        self.raw_descriptors.clear()
        if self.temporary is not None:
            with outside():
                self.temporary.remove()
        if self.files is not None:
            self.files.close()

    def sync(self, number: int | None) -> None:
        """Release earlier outputs, and hold later ones until the file or directory with this number is durable.

        Raises PowerCut if the node is killed meanwhile.
        """
        keys = self._disk().unsynced(number)  # `number` is a simulated inode number, or None for an untracked file.
        self._release_outputs().sync_only(keys)

    def sync_all(self) -> None:
        """Sync all files, as `sync` does for one."""
        self.scheduler.stall_before_sync()
        self._disk().log_writes()
        self._release_outputs().storage.sync()

    def _disk(self) -> Files:
        if self.dead or self.files is None:
            raise OSError(EIO, "Input/output error")
        return self.files

    def _release_outputs(self) -> Kernel:
        self.network.flush()
        if not self.kernel.let_go():
            raise PowerCut
        return self.kernel

    def temporary_directory(self) -> str:
        """Return this boot's directory for `tempfile`."""
        with outside():
            if self.temporary is None:
                self.temporary = TemporaryDirectory()
                (self.temporary.path / "tmp").mkdir()
        return str(self.temporary.path / "tmp")

    @property
    def temporary_names(self) -> Iterator[str]:
        """An endless, seeded sequence of temporary file names."""
        while True:
            yield "".join(self.random.choices(LETTERS, k=8))

    def print(self, text: str) -> None:
        """Buffer text, and write each complete line to the node's log."""
        *lines, self._partial_line = (self._partial_line + text).split("\n")
        for line in lines:
            if not self.dead:
                try:
                    self.kernel.log(line)
                except LogLimitError as error:
                    self.fail(error)  # The program may catch it.
                    raise
                self.on_line(line)

    def fail(self, error: Exception) -> None:
        """End the run with this error after the handler, unless an earlier error is pending."""
        if self.failure is None and not self.dead:
            self.failure = error


class _Here(threading.local):
    machine: Machine | None = None


here: Final = _Here()
"""`here.machine` is the node whose code this thread is running, or None for Splitbrain's own code."""


@contextmanager
def outside() -> Iterator[None]:
    """Run a block as Splitbrain's own code, so that patched functions act on the real machine."""
    machine, here.machine = here.machine, None
    try:
        yield
    finally:
        here.machine = machine
