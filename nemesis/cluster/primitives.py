"""The primitives that a mode provides to the fault injector, such as killing a server or cutting a link.

Nodes are identified by name. Times are nanoseconds.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager
from enum import Enum, unique
from random import Random
from typing import Any, Protocol

from msgspec import Struct

from splitbrain.errors import UsageError
from splitbrain.histories.event import Invocation

from ..fault import Effect, Family, Fault
from ..loss import Loss
from .request_kinds import RequestKinds
from .suspension_points import SuspensionDecision, SuspensionPoint


@unique
class Primitive(Enum):
    """An ability that a fault type needs, and that a mode declares. Its value explains a refusal to the user."""

    SERVERS = "needs servers that can be killed and paused: remove it"
    CLIENTS = "needs Splitbrain's clients: remove it"
    CUTS = "needs a network that supports partitions"
    HOLDS = "needs a network that can hold data"
    PACKETS = "needs a network that carries packets"
    MESSAGES = "Splitbrain cannot see the messages of an external server; use packets.* or links.hold"
    CLOCKS = "Splitbrain cannot set the servers' clocks in this mode; use --mode simulated, or pause"
    DISK_LOSS = "not supported for external servers in this mode; use power or corruption"
    PARTIAL_WRITES = "not supported for external servers in this mode; use power or corruption, or --mode simulated"
    FILES = "applies only to external servers: use the disk.* faults instead"
    PROCESS_LIMITS = "this mode has no local processes: use --mode real"
    ADMIN = "applies only to systems with administrative operations: remove it"
    MEMBERS = "applies only to external servers that Splitbrain starts on this machine: remove it"
    SHUTDOWNS = "applies only to external servers with an adapter: use kill"
    UPGRADES = "needs two versions: pass --upgrade OLD:NEW"
    REQUESTS = "applies only to applications in simulated mode: remove it"
    TRACER = "applies only to external programs in simulated mode: remove it"
    NODE_SIMULATOR = "applies only to Python nodes, not to external programs: remove it"


class UnhandledFaultError(NotImplementedError):
    """A primitive received a fault type that it does not implement, so a declaration in faults/ is wrong."""

    def __str__(self) -> str:
        return f"this mode does not implement the fault type {self.args[0]}"


class Named(Protocol):
    @property
    def name(self) -> str: ...


class ServerState(Protocol):
    """The present state of a server. The injector reads only the parts that it needs."""

    role: str
    """The role that was reported last. A trigger that waits for a role fires when this role changes."""

    @property
    def up(self) -> bool: ...
    @property
    def blocked(self) -> bool:
        """Whether a server that is up is paused."""

    @property
    def start_attempts(self) -> int:
        """The number of starts since it last served. Always 0 in a mode that does not wait for servers to serve."""

    @property
    def node(self) -> Any:
        """The in-memory state that the fault model's callbacks may inspect."""

    def believes(self) -> str:
        """Return a live server's current role."""


class Time(Protocol):
    @property
    def now(self) -> int: ...
    def call(self, delay: int, function: Callable[..., None], *arguments: object) -> None: ...
    def standstill(self) -> AbstractContextManager[None]:
        """Freeze all servers, as far as the mode can, while a fault's targets are selected and it starts."""


class Servers(Protocol):
    @property
    def states(self) -> Mapping[str, ServerState]: ...
    def start(self, name: str) -> None: ...
    def kill(self, name: str, family: Family) -> None: ...
    def pause(self, name: str) -> None: ...
    def resume(self, name: str) -> None: ...


class Links(Protocol):
    """The directed links between nodes. `effect` counts the messages or packets that a fault affects."""

    def cut(self, src: str, dst: str, effect: Effect) -> None: ...
    def disturb(self, src: str, dst: str, fault: Fault, effect: Effect) -> None:
        """Begin any other fault on this link, including a partition that rejects connections."""

    def restore(self, src: str, dst: str, unit: int) -> None:
        """End a fault on this link, and release the messages that it held."""


class Clocks(Protocol):
    def drift(self, name: str, gain: int) -> None:
        """Speed up a server's clock by `gain` parts per billion. A negative gain slows it down."""

    def jump(self, name: str, step: int) -> None: ...


class Resources(Protocol):
    """Faults on a server's CPU time and files."""

    def restrict(self, name: str, fault: Fault, effect: Effect) -> None: ...
    def lift_restriction(self, name: str, unit: int) -> None: ...


class Power(Protocol):
    """The disks of external programs, which a plain kill leaves intact."""

    def track_writes(self, name: str) -> str:
        """Start recording a paused server's writes. Return the reason why they cannot be dropped, or ""."""

    def drop_writes(self, name: str) -> Sequence[Loss]:
        """Drop the unsynced writes of a server that was killed."""

    def corrupt(self, name: str, random: Random) -> str:
        """Damage a file of a killed server. Return its path and the damage, or "" if it has no data files."""

    def has_failed_call(self, name: str) -> bool:
        """Return whether the server's active `files.errors` or `files.full` has failed a call."""


class Disks(Protocol):
    """The real files of servers that lose their unsynced writes whenever a fault kills them."""

    def lose_unsynced(self, name: str, family: Family) -> Sequence[Loss]:
        """Damage a killed server's files according to the fault type."""


class Writes(Protocol):
    def block_writes(self, name: str, time: int) -> None:
        """Block a server's file changes for `time`, as on a busy disk. Its other threads keep running."""


class Simulator(Protocol):
    """The additional primitives of the tracer."""

    def skip(self, servers: Sequence[str], time: int) -> None:
        """Advance the servers' clocks, as if they had been paused for `time`, and the clients' wall clock."""

    def lose_all(self, name: str) -> None:
        """Make the server's next power failure lose all unsynced data."""

    def report_points(self, kind: str) -> None:
        """Report points of this kind to the injector from now on. Do not call this while a server is executing."""

    def report_stall_points(self, decide: Callable[[str, SuspensionPoint, int], SuspensionDecision]) -> None:
        """Call `decide` from now on for threads that reach a stall point (thread_suspender.py)."""

    def end_stall(self, name: str, unit: int) -> None:
        """Resume the thread that this fault suspended, if it is still suspended."""


class Admin(Protocol):
    """The client that executes the administrative operations of Python nodes."""

    @property
    def open(self) -> int | None:
        """The number of the operation in progress, or None."""

    def invoke(self, op: Invocation) -> None: ...
    def discard(self) -> None: ...


class ServerAdmin(Protocol):
    """Calls the administrative operations of external servers."""

    def targets(self, operation: str) -> Collection[str]:
        """Return the servers among which selectors such as `one` choose."""

    def partners(self, operation: str, name: str) -> Collection[str] | None:
        """Return the candidates for the operation's second server, or None if it takes none."""

    def begin(self, operation: str, name: str, other: str, effect: Effect) -> None:
        """Call an operation on a server in the background, and add its outcome to the effect."""

    def may_have_changed_members(self) -> bool:
        """Return whether an operation with a second server has yet to be undone."""

    def is_pending(self, unit: int) -> bool: ...
    def end(self, unit: int) -> None:
        """Start the undo steps of this fault, if it has any."""


class Requests(Protocol):
    """Faults on single requests. A link is a (caller, called server) pair."""

    kinds: RequestKinds

    def begin(self, fault: Fault, links: Collection[tuple[str, str]], effect: Effect) -> None: ...
    def end(self, unit: int) -> None: ...


class Shutdowns(Protocol):
    @property
    def interruptible(self) -> frozenset[str]:
        """The servers between their stop signal and their restart, unless they were killed."""

    def is_shutting_down(self, name: str) -> bool:
        """Return whether a server has received its stop signal, and still runs in its grace period."""


class ClientTimeouts(Protocol):
    """The runner provides this primitive in every mode."""

    def limit_timeout(self, unit_id: int, timeout: int) -> None: ...
    def extend_timeout(self, unit_id: int, timeout: int) -> None:
        """Let clients wait for this long, or indefinitely with 0."""


class FaultPrimitives(Struct, frozen=True):
    """The fault primitives of one mode. Unsupported ones are None."""

    time: Time
    servers: Servers
    links: Links
    clocks: Clocks | None = None
    resources: Resources | None = None
    power: Power | None = None
    disks: Disks | None = None
    writes: Writes | None = None
    simulator: Simulator | None = None
    admin: Admin | None = None
    server_admin: ServerAdmin | None = None
    requests: Requests | None = None
    shutdowns: Shutdowns | None = None
    sent: Callable[[], Mapping[str, int]] = dict
    """Returns the number of messages sent so far, by class name."""


def require[P](primitive: P | None, family: Family) -> P:
    """Return an optional primitive, or reject the fault type that needs it."""
    if primitive is None:
        raise UsageError(f"faults: {family} is not supported in this mode: remove it")
    return primitive
