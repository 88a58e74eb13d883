"""The actions that the runner requests from a world, and the events that the world reports back.

The runner is a state machine without I/O. `next(now)` returns actions, and `handle(event, now)` receives their results.
"""

from typing import TypeAlias

from msgspec import Struct

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome, Value
from splitbrain.nemesis.fault import Fault, Unit
from splitbrain.nemesis.injection.crash_point_selector import CrashPointSelector
from splitbrain.nemesis.injection.packet_count import PacketCount
from splitbrain.nemesis.injection.thread_suspender import ThreadSuspender
from splitbrain.reports.model.origin import Origin
from splitbrain.systems.stores.exchange import Exchange


class Invoke(Struct, frozen=True):
    """Hand the operation to the client of this thread.

    Its invocation is already in the journal, whose order is the real-time order: nothing that it causes may come first.
    """

    thread: int
    op: Invocation


class Discard(Struct, frozen=True):
    """Throw the thread's client away; a fresh one, of the next epoch, takes its place. Late answers are dropped."""

    thread: int


class Arm(Struct, frozen=True):
    """Watch for the fault's trigger, and inject it there and then. Answered by `Injected` if it fires."""

    fault: Fault


class Inject(Struct, frozen=True):
    """Resolve the fault's targets and begin it now. Answered by `Injected`."""

    fault: Fault


class Follow(Struct, frozen=True):
    """Count the moments of the servers' disks until the heal. The aimer may choose a fault at each point."""

    aimer: CrashPointSelector | None
    staller: ThreadSuspender | None = None


class Listen(Struct, frozen=True):
    """Tell the count of the packets between servers. Each that completes it is answered by `PacketArrived`."""

    count: PacketCount


class Undo(Struct, frozen=True):
    """End a unit: reconnect, restart or resume what it hit. Answered by `Undone`."""

    unit: int


class Heal(Struct, frozen=True):
    """End every unit, disarm every trigger, and bring back every server that has not crashed. Answered by `Healed`."""


Action: TypeAlias = Invoke | Discard | Arm | Inject | Follow | Listen | Undo | Heal


class Completed(Struct, frozen=True):
    """A client answered. Ignored by the runner if the operation is no longer open."""

    operation: int
    outcome: Outcome
    output: Value = None
    error: str | None = None
    exchanges: tuple[Exchange, ...] = ()


class Injected(Struct, frozen=True):
    """A fault has begun: now, or at the time `since`, if it took a while to recognise it."""

    unit: Unit
    since: int | None = None


class Undone(Struct, frozen=True):
    """A fault has ended: now, or at the time `since`."""

    unit: int
    since: int | None = None


class FailedOver(Struct, frozen=True):
    """Another server leads in place of the one that this outage has hit."""

    unit: int


class FaultsOver(Struct, frozen=True):
    """The world will inject no more faults, so the fault phase ends before its time."""


class PacketArrived(Struct, frozen=True):
    """The packet has arrived for which the course waits."""


class Healed(Struct, frozen=True):
    pass


class HostLost(Struct, frozen=True):
    """The machine of a server cannot be reached any more: the server is down for good, and by no fault of the plan."""

    server: str
    reason: str


class Crashed(Struct, frozen=True):
    """A server has ended by itself, or code of the system has raised. See `reports.model.record.Crash`.

    If there are `details`, the runner puts the time of the crash between the `sentence` and them.
    """

    node: str
    sentence: str
    excuse: str = ""
    traceback: tuple[str, ...] = ()
    details: str = ""
    origin: Origin | None = None
    server: str = ""
    log: tuple[str, ...] = ()
    """The log lines that the message quotes."""


class InvariantBroken(Struct, frozen=True):
    monitor: str
    sentence: str
    node: str
    reason: str = ""


RuntimeEvent: TypeAlias = (
    Completed
    | Injected
    | Undone
    | FailedOver
    | FaultsOver
    | PacketArrived
    | Healed
    | HostLost
    | Crashed
    | InvariantBroken
)


class RuntimeEventQueue(list[RuntimeEvent]):
    """The reports that the runner has not taken yet. The injector of faults adds to them as a `Listener`."""

    def began(self, unit: Unit) -> None:
        self.append(Injected(unit))

    def failed_over(self, unit: int) -> None:
        self.append(FailedOver(unit))

    def ended(self, unit: int) -> None:
        self.append(Undone(unit))

    def take(self) -> list[RuntimeEvent]:
        """Remove all reports, and return them."""
        taken = self[:]
        self.clear()
        return taken
