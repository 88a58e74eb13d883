"""The state of one boot of a simulated node, and the record of which node is running."""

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
from typing import TYPE_CHECKING, Any, Final, Protocol

from splitbrain.systems.node import Context
from splitbrain.systems.temporary import TemporaryDirectory

from .addresses import Addresses
from .assertion_file import AssertionFile
from .interpreter import Interpreter

if TYPE_CHECKING:
    from .files import Files

BOOTED: Final = 100_000 * 10**9
"""What the monotonic clock shows when a run begins (nanoseconds): programs take it to be long past 0."""
LETTERS: Final = ascii_lowercase + digits
BEGAN: Final = 1_767_225_600 * 10**9
"""What the date is then: the first second of 2026."""


class Kernel(Context, Protocol):
    """What the simulated world offers in addition to nodes that are services."""

    @property
    def uptime(self) -> int:
        """The node's clock without its steps, nanoseconds."""
        ...

    def let_go(self) -> bool:
        """Let what the handler has asked for leave now, before it goes on. False if the node did not survive that."""
        ...

    def sync_only(self, keys: Collection[str]) -> None:
        """Have what was written to its storage under these keys be durable before anything else leaves."""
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
        self.wakeup = -1
        self.interrupted = False


class PowerCut(BaseException):
    """Ends the code of a node that was killed while it waited for its disk."""


class Machine:
    """One boot of a node. Once it is `dead`, nothing that its code still does has an effect.

    `failure` is what the run must end with, even if the program has caught the exception.
    """

    __slots__ = ("__dict__", "clock", "dead", "failure", "files", "folder", "interpreter", "kernel", "left", "network")

    def __init__(self, kernel: Kernel, addresses: Addresses) -> None:
        self.name = kernel.id
        self.epoch = kernel.epoch
        self.addresses = addresses
        self.address = addresses.of(kernel.id)
        self.kernel = kernel
        self.process = 1000 + kernel.epoch
        """Its process id."""
        self.dead = False
        self.random = kernel.random
        self.generator = self.random
        """The generator of the module `random`. `random.seed` replaces it, and so leaves `os.urandom` alone."""
        self.failure: Exception | None = None
        self.interpreter = Interpreter()
        self.folder: str | None = None
        """Where its relative paths begin, if it has gone there."""
        self.left: str | None = None
        """The working directory of the bench, while this process is in its own."""
        self.loggers = Loggers()
        self.files: Files | None = None
        """Its disk, if it has one."""
        self.assertions: AssertionFile | None = None
        """Only a server has one."""
        self.numbers: set[int] = set()
        """The numbers of files that the program has opened, and closes itself."""
        self.temporary: TemporaryDirectory | None = None
        """Where `tempfile` makes files, once it was asked to."""
        self.hashed: dict[str, int] = {}
        """How many objects of each class it has hashed (hashes.py)."""
        self.held: dict[int, tuple[object, int]] = {}
        """By address, the hashed objects that allow no weak reference, each with its number."""
        self.is_followed = False
        """Whether the bench follows the lines that its program runs."""
        self.loading = False
        """Whether it is in the middle of importing a library."""
        self.network: Any = None
        """Its network (network/network.py)."""
        self.scheduler: Any = None
        """What runs its program (scheduler.py)."""
        self.loops: dict[Any, Any] = {}
        """Its event loops, each with its selector."""
        self.signals = Signals()
        self.pools: dict[Any, Any] = {}
        """For each pool that the program uses, the pool that has this node's threads."""
        self.thread_numbers, self.task_numbers = count(1), count(1)
        self.first_task: Any = None
        """A weak reference to the task that it has made first."""
        self.unhandled = ""
        """The first exception that ended one of its tasks and that asyncio only logged, with its line."""
        self.imports: set[str] = set()
        """The names of the modules that its code has imported."""
        self._line = ""
        self.clock = BOOTED
        """What the monotonic clock shows, nanoseconds."""
        self.looked = 0
        """The latest reading of the clocks that never show the same twice, on the scale of `clock`."""

    @property
    def date(self) -> int:
        """What the clock on the wall shows, nanoseconds since 1970."""
        return BEGAN + self.kernel.now

    def enter_folder(self) -> None:
        """Go to its working directory, at the start of a handler."""
        self.left = getcwd()
        with suppress(OSError):
            chdir(self.folder or self.left)

    def go_to(self, change: Callable[[], None]) -> None:
        """Have relative paths of this process begin where `change` goes."""
        before = getcwd()
        change()
        self.left = self.left or before
        self.folder = getcwd()

    def leave_folder(self) -> None:
        """Go back to the bench's working directory, at the end of a handler."""
        if self.left is not None:
            chdir(self.left)
            self.left = None

    def die(self) -> None:
        """Lose power."""
        self.dead = True
        self.random = self.generator = random.Random(0)  # later draws must not change the next boot
        if self.assertions is not None:
            self.assertions.close()
            self.assertions = None
        for number in self.numbers:
            with suppress(OSError):
                os.close(number)
        self.numbers.clear()
        if self.temporary is not None:
            with outside():
                self.temporary.remove()
        if self.files is not None:
            self.files.close()

    def sync(self, number: int | None) -> None:
        """Have what was written to the file, or directory, of that number be durable before anything else leaves. What
        was sent before has left.

        Raises PowerCut if the node is killed meanwhile.
        """
        notes = self._disk().unsynced(number)
        self._let_go().sync_only(notes)

    def sync_all(self) -> None:
        """The same for all files."""
        self._disk().written()
        self._let_go().storage.sync()

    def _disk(self) -> "Files":
        if self.dead or self.files is None:
            raise OSError(EIO, "Input/output error")
        return self.files

    def _let_go(self) -> Kernel:
        self.network.flush()
        if not self.kernel.let_go():
            raise PowerCut
        return self.kernel

    def temporary_directory(self) -> str:
        """Where `tempfile` makes files: a directory of this boot."""
        with outside():
            if self.temporary is None:
                self.temporary = TemporaryDirectory()
                (self.temporary.path / "tmp").mkdir()
        return str(self.temporary.path / "tmp")

    @property
    def temporary_names(self) -> Iterator[str]:
        """Names for files there, one after the other."""
        while True:
            yield "".join(self.random.choices(LETTERS, k=8))

    def print(self, text: str) -> None:
        """Write to the node's log, once a line is whole."""
        *lines, self._line = (self._line + text).split("\n")
        for line in lines:
            if not self.dead:
                self.kernel.log(line)

    def fail(self, error: Exception) -> None:
        """End the run with this error once the handler has ended; the first one counts."""
        if self.failure is None and not self.dead:
            self.failure = error


class _Here(threading.local):
    machine: Machine | None = None


here: Final = _Here()
"""`here.machine` is the node whose code this thread runs just now; None: the bench's own."""


@contextmanager
def outside() -> Iterator[None]:
    """Be the bench for a while, in the middle of a node's code."""
    machine, here.machine = here.machine, None
    try:
        yield
    finally:
        here.machine = machine
