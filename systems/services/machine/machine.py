"""The state of one boot of a simulated node, and the record of which node is running."""

import logging
import os
import random
import shutil
import threading
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from errno import EIO
from itertools import count
from os import chdir, getcwd  # these, not what answers to nodes
from string import ascii_lowercase, digits
from typing import TYPE_CHECKING, Any, Final, Protocol

from ...node import Context
from ...temporary import temporary_directory
from .addresses import Addresses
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
    """One boot of a node. `context` is that of the present handler, None between two of them, and for ever once the
    node is dead: then nothing that its code still does has an effect.

    `failure` is what the run must end with, even if the program has caught the exception.
    """

    def __init__(self, kernel: Kernel, addresses: Addresses) -> None:
        self.name = kernel.id
        self.epoch = kernel.epoch
        self.addresses = addresses
        self.address = addresses.of(kernel.id)
        self.context: Kernel | None = None
        self.dead = False
        self.random = kernel.random
        self.generator = self.random
        """The generator of the module `random`. `random.seed` replaces it, and so leaves `os.urandom` alone."""
        self.failure: Exception | None = None
        self.interpreter = Interpreter()
        self.folder: str | None = None
        """Where its relative paths begin, if it has gone there."""
        self.loggers = Loggers()
        self.files: Files | None = None
        """Its disk, if it has one."""
        self.numbers: set[int] = set()
        """The numbers of files that the program has opened, and closes itself."""
        self.temporary: str | None = None
        """Where `tempfile` makes files, once it was asked to."""
        self.hashed = 0
        """How many of its objects were hashed (hashes.py)."""
        self.network: Any = None
        """Its network (network/network.py)."""
        self.scheduler: Any = None
        """What runs its program (scheduler.py)."""
        self.loops: list[Any] = []
        """Its event loops."""
        self.signals = Signals()
        self.pools: dict[Any, Any] = {}
        """For each pool that the program uses, the pool that has this node's threads."""
        self.thread_numbers = count(1)
        self.pipes: set[int] = set()
        self.imports: set[str] = set()
        """The names of the modules that its code has imported."""
        self._log = kernel.log
        self._line = ""
        self.clock = BOOTED
        """What the monotonic clock shows, nanoseconds."""
        self.date = BEGAN
        """What the clock on the wall shows, nanoseconds since 1970."""

    def enter(self, context: Kernel) -> None:
        """A handler begins."""
        self.context = context
        self.date = BEGAN + context.now
        self.clock = BOOTED + context.uptime
        here.machine = self
        self.interpreter.activate()
        if self.folder is not None:
            here.folder = getcwd()
            with suppress(OSError):
                chdir(self.folder)
        if self.files is not None and self.files.is_new:
            self.files.use(context.storage)

    def go_to(self, change: Callable[[], None]) -> None:
        """Have relative paths of this process begin where `change` goes."""
        before = getcwd()
        change()
        here.folder = here.folder or before
        self.folder = getcwd()

    def leave(self) -> None:
        """The handler has ended. Raises what its code has done that a simulation cannot."""
        self.context = here.machine = None
        if self.folder is not None and here.folder is not None:
            chdir(here.folder)
            here.folder = None
        if self.failure is not None:
            raise self.failure

    def die(self) -> None:
        """Lose power."""
        self.dead = True
        self.context = None
        self.random = self.generator = random.Random(0)  # later draws must not change the next boot
        for number in self.numbers:
            with suppress(OSError):
                os.close(number)
        self.numbers.clear()
        if self.temporary is not None:
            shutil.rmtree(self.temporary, ignore_errors=True)
        if self.files is not None:
            self.files.close()

    def sync(self, number: int | None) -> None:
        """Have what was written to the file, or directory, of that number be durable before anything else leaves. What
        was sent before has left.

        Raises PowerCut if the node is killed meanwhile.
        """
        if self.context is None or self.files is None:
            raise OSError(EIO, "Input/output error")
        notes = self.files.unsynced(number)
        self._let_go(self.context).sync_only(notes)

    def sync_all(self) -> None:
        """The same for all files."""
        if self.context is None or self.files is None:
            raise OSError(EIO, "Input/output error")
        self.files.written()
        self._let_go(self.context).storage.sync()

    def _let_go(self, kernel: Kernel) -> Kernel:
        self.network.flush()
        if not kernel.let_go():
            raise PowerCut
        return kernel

    def temporary_directory(self) -> str:
        """Where `tempfile` makes files: a directory of this boot."""
        if self.temporary is None:
            with outside():
                self.temporary = str(temporary_directory().resolve())
        return self.temporary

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
                self._log(line)

    def fail(self, error: Exception) -> None:
        """End the run with this error once the handler has ended; the first one counts."""
        if self.failure is None and not self.dead:
            self.failure = error


class _Here(threading.local):
    machine: Machine | None = None
    folder: str | None = None
    """The working directory of the bench, while a node is in another one."""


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
