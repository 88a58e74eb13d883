"""The bench's side of the tracer: starts its process, and sends it requests (_native/server.hpp)."""

import os
import platform
import signal
import socket
import subprocess
import sys
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from enum import IntEnum
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Final, NoReturn

import msgspec

from splitbrain.errors import UsageError, WorldError
from splitbrain.nemesis.fault import TriggerEvent
from splitbrain.systems.temporary import TemporaryDirectory

from ..runtime import StoppedProcess
from .changes import Change, Naming, decode
from .core_file import inner_id
from .cpu_affinity import SharedProcessor
from .environment import located, of_program, of_tracer
from .isolation import Isolation, namespaces_required
from .other_sockets import OtherSockets
from .quotas import quotas

if TYPE_CHECKING:
    from ._native._tracer import Loop, Reply

VERSION: Final = 6
"""Raise it when a change gives a seed another run of the same program. A stored run then says why it may differ."""
LOOK: Final = 100
"""Nanoseconds that pass whenever a program reads the clock, so that no two of its timestamps are equal."""
ENDING: Final = 5.0
"""Seconds that the tracer has to end its programs, before it is killed with them."""

_NATIVE: Final = "._native._tracer"
_NAMESPACES_REQUIRED_EXIT_CODE: Final = 2
_NEVER: Final = (1 << 63) - 1
MOMENTS: Final[Sequence[tuple[TriggerEvent, str] | None]] = (
    None,
    ("writes", "after_send"),
    ("writes", "other"),
    ("sync_start", ""),
    ("sync_done", ""),
    ("point", ""),
)
"""The moment and type of a `Trigger` for each `TriggerEvent` of _native/disk.hpp."""


class _Command(IntEnum):
    START = 0
    ADVANCE = 1
    KILL = 2
    LISTENING = 3
    STALL = 4
    NAME_HOSTS = 6
    TERMINATE = 7
    MOUNT = 8
    UNSYNCED = 9
    FAIL = 10
    SYNC = 11
    BLOCK = 12
    MAPPED = 13
    DELIVER = 15
    CLEAR_MEMORY = 16
    RELEASE = 17
    ASK_AT = 18
    END_STALL = 19
    ROUTE_LOCALHOST = 20
    DIAL = 21
    OTHER_SOCKETS = 22


class Slice(msgspec.Struct, frozen=True, gc=False):
    """The things that a node did until all its threads waited. Times are nanoseconds of the node's own clock."""

    time: int
    """When the slice ended."""
    next: int | None
    """When the node wants to go on; None if only input can wake it."""
    output: bytes
    closed: bool
    """Whether its standard output has ended."""
    code: int | None
    """The exit code of the first of its programs to end. One in the background ends with its last process."""
    forced: bool
    """Whether a thread of the node has ever been interrupted at a moment that real time chose."""
    remarks: Sequence[str]
    """Sentences without a subject about things that were not simulated."""
    moment: tuple[TriggerEvent, str] | None = None
    """The moment and type of a `Trigger`, if the slice has ended before a change of a file, or at a sync."""
    has_written: bool = False
    """Whether it has changed a file, such as its log."""

    @classmethod
    def of(cls, reply: "Reply") -> "Slice":
        time, next_, status, moment, closed, forced, has_written, output, remarks = reply
        code = None if status < 0 else os.waitstatus_to_exitcode(status)
        said = remarks.decode(errors="replace").splitlines() if remarks else ()
        return cls(
            time, None if next_ == _NEVER else next_, output, closed, code, forced, said, MOMENTS[moment], has_written
        )


class Tracer:
    """A process that runs programs in virtual time. Nodes are known by numbers, and stand still between requests.

    Programs see the directory `workspace` under one fixed name. They end with the tracer, and the tracer ends with this
    process. Raises UsageError if there is no tracer for this platform. Requests raise WorldError if the tracer fails.
    """

    def __init__(
        self,
        workspace: Path,
        isolation: Isolation,
        *,
        is_former: bool = False,
        hides_bytecode: bool = False,
        holds_first_writes: bool = False,
    ) -> None:
        command = [sys.executable, "-I", "-S", str(Path(__file__).with_name("program.py")), _native_module()]
        variables = of_tracer(os.environ) | quotas(os.environ)
        if is_former:
            variables["SPLITBRAIN_FORMER_MACHINE"] = "1"
        if hides_bytecode:
            variables["SPLITBRAIN_HIDES_BYTECODE"] = "1"
        if holds_first_writes:
            variables["SPLITBRAIN_HOLDS_FIRST_WRITES"] = "1"
        self._translation_folder = TemporaryDirectory() if isolation == "translation" else None
        if self._translation_folder is not None:
            variables["SPLITBRAIN_TRANSLATION_FOLDER"] = str(self._translation_folder.path)
        self._failure = ""
        self.dialled, its_end = socket.socketpair()
        """Brings the connections and datagrams of programs (_native/handover.hpp). The requests go the other way."""
        with its_end:
            self._process = subprocess.Popen(
                command,
                stdin=its_end.fileno(),
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                cwd=workspace,
                env=variables,
                start_new_session=True,  # Ctrl-C is for the bench
            )
        self._processor = SharedProcessor()
        assert self._process.stdout is not None
        assert self._process.stderr is not None
        self._replies, self._errors = self._process.stdout, self._process.stderr
        self.loop: Loop = import_module(_NATIVE, __package__).Loop(
            self.dialled.fileno(), self._replies.fileno(), self._processor.choose, self._fail
        )
        """Sends the requests, and runs the slices and connections of a `Simulation` (_native/loop/)."""

    def name_hosts(
        self,
        addresses: Mapping[str, str],
        clients: Collection[str] = (),
        aliases: Iterable[tuple[str, str]] = (),
        own_names: Iterable[tuple[str, str]] = (),
    ) -> None:
        """Let programs with an address resolve these names, and no others. `aliases` are further (name, address).

        So are `own_names`, by which their machines then call themselves. The `clients` have the real temporary folders,
        and their processes may move to other hosts.
        """
        named = (*own_names, *addresses.items(), *aliases)
        rows = [(name, address, "client" if name in clients else "server") for name, address in named]
        self._ask(_Command.NAME_HOSTS, data=_words(word for row in rows for word in row))

    def route_localhost(self, port: int, host: str) -> None:
        """Let TCP connections to this port of any loopback reach the host with that address."""
        self._ask(_Command.ROUTE_LOCALHOST, data=_words((str(port), host)))

    def start(
        self,
        node: int,
        command: Sequence[str],
        directory: str,
        log: Path,
        seed: int,
        wall: int = 0,
        host: str = "",
        variables: Mapping[str, str] | None = None,
        look: int = LOOK,
    ) -> None:
        """Prepare a program of a node. `directory` is in the workspace, and standard error is added to `log`.

        `wall` is the time that the node's wall clock shows at time 0. `host` is an address in 198.18.0.0/15. With it,
        the node may have several programs, their output goes to the log too, and their network is the bench's.
        `variables` are added to the program's environment. `look` is how long it takes to read the clock.
        """
        variables = {**of_program(os.environ, command), **(variables or {})}
        command = located(command, variables)
        settings = [f"{name}={value}" for name, value in variables.items()]
        words = _words((directory, str(log.absolute()), host, str(look), str(len(settings)), *settings, *command))
        self._ask(_Command.START, node, 0, wall, seed % (1 << 64), words)

    def advance(self, node: int, time: int, wall: int, data: bytes = b"") -> Slice:
        """Add `data` to the node's standard input, and run it from `time` on, or from the end of its last slice."""
        return self._ask(_Command.ADVANCE, node, time, wall, 0, data)

    def kill(self, node: int) -> None:
        """End all processes of a node that is up. Those of a tracer that has failed have ended with it."""
        if not self._failure:
            self._ask(_Command.KILL, node)

    def terminate(self, node: int, number: int) -> None:
        """Send a signal to the programs of a node, also to those in the background. They get it when the node runs."""
        self._ask(_Command.TERMINATE, node, data=b"%d" % number)

    def release(self, node: int) -> list[StoppedProcess]:
        """Stop the processes of a node for good, so that a debugger can attach."""
        threads: dict[int, dict[int, int]] = {}
        for line in self._ask(_Command.RELEASE, node).output.splitlines():
            process_id, thread_id, virtual_id = map(int, line.split())
            threads.setdefault(process_id, {})[thread_id] = virtual_id
        namespace, ids = os.readlink(f"/proc/{self._process.pid}/ns/pid_for_children"), {}
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):  # It has ended, or is another user's.
                if os.readlink(process / "ns/pid") == namespace:
                    ids[inner_id(process.name)] = int(process.name)
        return [StoppedProcess(ids[each], virtual_ids) for each, virtual_ids in threads.items() if each in ids]

    def listening(self, node: int) -> list[str]:
        """Where a node that has an address accepts connections, such as "0.0.0.0:80" and "198.18.0.1:2379"."""
        return self._ask(_Command.LISTENING, node).output.decode().split()

    def other_sockets(self, node: int) -> OtherSockets:
        return OtherSockets.decode(self._ask(_Command.OTHER_SOCKETS, node).output)

    def mount(self, node: int, directory: str, seed: int, naming: Naming) -> None:
        """Give the node a disk, which has this folder of the workspace. All that is in the folder now is durable."""
        words = _words((directory, str(naming.value)))
        self._ask(_Command.MOUNT, node, seed=seed % (1 << 64), data=words)

    def ask_at(self, kind: str) -> None:
        """From now on, ask at each site of this kind whether to stop there (_native/points.hpp)."""
        self._ask(_Command.ASK_AT, data=kind.encode())

    def end_stall(self, node: int, unit: int) -> bool:
        """End the stall of a thread, if it lasts. Returns whether the node must be woken."""
        return bool(self._ask(_Command.END_STALL, node, data=str(unit).encode()).output)

    def stall(self, node: int) -> None:
        """Let no sync of the node's disk return any more."""
        self._ask(_Command.STALL, node)

    def block(self, node: int, time: int) -> None:
        """Let the changes of a running node's files wait for so long after its last slice (nanoseconds)."""
        self._ask(_Command.BLOCK, node, time)

    def sync(self) -> None:
        """Make all changes of all disks durable."""
        self._ask(_Command.SYNC)

    def unsynced(self, node: int, since: int = 0) -> list[Change]:
        """The changes of the node's disk that may not be durable, also after the node was killed.

        Those from before the time `since` become durable first.
        """
        return decode(self._ask(_Command.UNSYNCED, node, since).output)

    def mapped(self, node: int) -> set[int]:
        """The inodes of the mapped files on the node's disk whose writes the tracer does not see."""
        return set(map(int, self._ask(_Command.MAPPED, node).output.split()))

    def fail(self, node: int, syncs: float, writes: float) -> int:
        """Let these shares of the syncs and writes of the node's disk fail. Returns how many have failed so far."""
        shares = _words(str(round(share * 1e6)) for share in (syncs, writes))
        return int(self._ask(_Command.FAIL, node, data=shares).output)

    def deliver(self, host: bytes, packet: bytes) -> bool:
        """Give a packet of IP to the host with this packed address. Returns False if no socket wants the datagram."""
        return bool(self._ask(_Command.DELIVER, data=host + packet).output)

    def dial(self, host: str, address: str, port: int) -> None:
        """Hand over the far end of a new connection from `host`."""
        self._ask(_Command.DIAL, data=socket.inet_aton(host) + socket.inet_aton(address) + port.to_bytes(2))

    def clear_memory(self, host: str) -> None:
        """Remove the runtime files and the shared memory of the host with this address, as a restart does."""
        self._ask(_Command.CLEAR_MEMORY, data=host.encode())

    def close(self) -> None:
        """End all programs and the tracer. Nothing happens the second time."""
        self._processor.release()
        self.loop.close()
        for pipe in (self.dialled, self._replies, self._errors):
            with suppress(OSError):
                pipe.close()
        try:
            self._process.wait(ENDING)
        except subprocess.TimeoutExpired:
            # Without namespaces, this process must live to clean up.
            self._process.send_signal(signal.SIGTERM if self._translation_folder else signal.SIGKILL)
            self._process.wait()
        if self._translation_folder is not None:
            self._translation_folder.remove()

    def _ask(
        self, command: _Command, node: int = 0, time: int = 0, wall: int = 0, seed: int = 0, data: bytes = b""
    ) -> Slice:
        return Slice.of(self.loop.ask(command, node, time, wall, seed, data))

    def _fail(self) -> NoReturn:
        said = self._errors.read().decode(errors="replace").strip().splitlines()
        if said and self._process.wait() == _NAMESPACES_REQUIRED_EXIT_CODE:
            self._failure = namespaces_required(f"{said[-1]}, which")
        self._failure = self._failure or (said[-1] if said else "the tracer was killed")
        raise WorldError(self._failure)


def is_supported() -> bool:
    """Whether there is a tracer for this operating system and processor."""
    return sys.platform == "linux" and platform.machine() == "x86_64"


def _words(words: Iterable[str]) -> bytes:
    return b"".join(os.fsencode(word) + b"\0" for word in words)


def _native_module() -> str:
    if not is_supported():
        raise UsageError(f"the tracer needs Linux on x86-64, but this is {sys.platform} on {platform.machine()}")
    found = find_spec(_NATIVE, __package__)
    if found is None or found.origin is None:
        raise UsageError(f"Splitbrain was installed without its tracer: {_why_not_built()}")
    return found.origin


def _why_not_built() -> str:
    """The reason that setup.py has left in place of the native module."""
    try:
        return Path(__file__).with_name("_native").joinpath("_tracer.failure").read_text("utf-8").strip()
    except FileNotFoundError:
        return "reinstall it with `pip install --verbose` to see why"
