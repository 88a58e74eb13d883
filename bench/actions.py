"""The actions that the runner requests from a world, and the events that the world reports back.

The runner is a state machine without I/O. `next(now)` returns actions, and `handle(event, now)` receives their results.
"""

from dataclasses import dataclass
from typing import TypeAlias

from ..histories.event import Invocation
from ..histories.operation import Outcome, Value
from ..nemesis.fault import Fault, Unit


@dataclass(frozen=True, slots=True)
class Invoke:
    """Hand the operation to the client of this thread.

    Its invocation is already in the journal, whose order is the real-time order: nothing that it causes may come first.
    """

    thread: int
    op: Invocation


@dataclass(frozen=True, slots=True)
class Discard:
    """Throw the thread's client away; a fresh one, of the next epoch, takes its place. Late answers are dropped."""

    thread: int


@dataclass(frozen=True, slots=True)
class Arm:
    """Watch for the fault's trigger, and inject it there and then. Answered by `Injected` if it fires."""

    fault: Fault


@dataclass(frozen=True, slots=True)
class Inject:
    """Resolve the fault's targets and begin it now. Answered by `Injected`."""

    fault: Fault


@dataclass(frozen=True, slots=True)
class Undo:
    """End a unit: reconnect, restart or resume what it hit. Answered by `Undone`."""

    unit: int


@dataclass(frozen=True, slots=True)
class Heal:
    """End every unit, disarm every trigger, restart and resume every node. Answered by `Healed`."""


Action: TypeAlias = Invoke | Discard | Arm | Inject | Undo | Heal


@dataclass(frozen=True, slots=True)
class Completed:
    """A client answered. Ignored by the runner if the operation is no longer open."""

    operation: int
    outcome: Outcome
    output: Value = None
    error: str | None = None


@dataclass(frozen=True, slots=True)
class Injected:
    """A fault has begun: now, or at the time `since`, if it took a while to recognise it."""

    unit: Unit
    since: int | None = None


@dataclass(frozen=True, slots=True)
class Undone:
    """A fault has ended: now, or at the time `since`."""

    unit: int
    since: int | None = None


@dataclass(frozen=True, slots=True)
class FaultsOver:
    """The world will inject no more faults, so the fault phase ends before its time."""


@dataclass(frozen=True, slots=True)
class Healed:
    pass


@dataclass(frozen=True, slots=True)
class Lost:
    """The machine of a server cannot be reached any more: the server is down for good, and by no fault of the plan."""

    server: str
    reason: str


@dataclass(frozen=True, slots=True)
class Crashed:
    """A server has ended by itself, or code of the system has raised. See `reports.record.Crash`."""

    node: str
    sentence: str
    excuse: str = ""


@dataclass(frozen=True, slots=True)
class InvariantBroken:
    monitor: str
    sentence: str
    node: str


Report: TypeAlias = Completed | Injected | Undone | FaultsOver | Healed | Lost | Crashed | InvariantBroken
