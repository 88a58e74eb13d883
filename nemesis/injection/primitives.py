"""The abilities that a world offers to the injector of faults, such as killing a server or cutting a link.

Nodes are given by name. Times are nanoseconds.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from random import Random
from typing import Any, Protocol, TypeVar

from splitbrain.errors import UsageError
from splitbrain.histories.event import Invocation

from ..family import Family
from ..fault import Effect, Fault
from ..loss import Loss
from .suspension_points import SuspensionDecision, SuspensionPoint

P = TypeVar("P")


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
    def tries(self) -> int:
        """The number of starts since it last served; always 0 in a world that does not wait for servers to serve."""

    @property
    def node(self) -> Any:
        """The memory that the fault model may ask about."""

    def believes(self) -> str:
        """The role that a server that is up has now."""


class Time(Protocol):
    @property
    def now(self) -> int: ...
    def call(self, delay: int, function: Callable[..., None], *arguments: object) -> None: ...
    def standstill(self) -> AbstractContextManager[None]:
        """Keep the state of all servers fixed, as far as the world can, while a fault is aimed and begun."""


class Servers(Protocol):
    @property
    def seen(self) -> Mapping[str, ServerState]: ...
    def start(self, name: str) -> None: ...
    def kill(self, name: str, family: Family) -> None: ...
    def pause(self, name: str) -> None: ...
    def resume(self, name: str) -> None: ...


class Links(Protocol):
    """The directions between nodes. The effect counts the messages or packets that a fault has hit."""

    def cut(self, src: str, dst: str, effect: Effect) -> None: ...
    def disturb(self, src: str, dst: str, fault: Fault, effect: Effect) -> None:
        """Begin any other fault on this link, including a partition that rejects connections."""

    def mend(self, src: str, dst: str, unit: int) -> None:
        """End the unit's fault on this link, and release the messages that it has kept back."""


class Clocks(Protocol):
    def drift(self, name: str, gain: int) -> None:
        """Make a server's clock run faster than time, by parts per billion."""

    def jump(self, name: str, step: int) -> None: ...


class Resources(Protocol):
    """The processor time and the files of servers."""

    def hamper(self, name: str, fault: Fault, effect: Effect) -> None: ...
    def relieve(self, name: str, unit: int) -> None: ...


class Power(Protocol):
    """The disks of a database's servers, which a kill leaves as they are."""

    def track_writes(self, name: str) -> str:
        """Record the writes of a paused server from now on. Returns why they cannot be dropped; "" if they can."""

    def drop_writes(self, name: str) -> Sequence[Loss]:
        """Drop the unsynced writes of a server that was killed."""

    def corrupt(self, name: str, random: Random) -> str:
        """Damage a stored file of a server that was killed. Returns its path and the damage; "" if it has none."""


class Disks(Protocol):
    """The real files of servers that lose their unsynced writes whenever a fault kills them."""

    def lose_unsynced(self, name: str, family: Family) -> Sequence[Loss]:
        """Damage the files of a server that was killed, as the family says."""


class Writes(Protocol):
    def block_writes(self, name: str, time: int) -> None:
        """Let a server's changes of files wait for so long, as on a busy disk. Its other threads go on."""


class Simulator(Protocol):
    """The further abilities of the tracer."""

    def skip(self, name: str, time: int) -> None:
        """Set all clocks of a server forwards, as if it had stood still for so long."""

    def lose_all(self, name: str) -> None:
        """Let the server's next power failure keep none of its unsynced data."""

    def ask_at(self, kind: str) -> None:
        """Tell the injector of the points of this kind from now on. Not to be called while a server runs."""

    def ask_at_stall_points(self, decide: Callable[[str, SuspensionPoint, int], SuspensionDecision]) -> None:
        """Let this function answer each thread at a stall point from now on (thread_suspender.py)."""

    def end_stall(self, name: str, unit: int) -> None:
        """Let the thread go on that stands for this unit, if it still does."""


class Admin(Protocol):
    """The client that carries out administrative operations."""

    @property
    def open(self) -> int | None:
        """The number of the operation that it works on."""

    def invoke(self, op: Invocation) -> None: ...
    def discard(self) -> None: ...


@dataclass(frozen=True)
class FaultPrimitives:
    """The abilities of one world. A world leaves out the levers that it does not have."""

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
    sent: Callable[[], Mapping[str, int]] = dict
    """Counts the messages so far by the name of their class."""


def require(primitive: P | None, family: Family) -> P:
    """Return an optional primitive, or reject the fault type that needs it."""
    if primitive is None:
        raise UsageError(f"faults: {family} is not supported in this mode: remove it")
    return primitive
