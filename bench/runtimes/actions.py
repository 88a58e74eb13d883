"""The actions that the runner requests from a runtime, and the events that the runtime reports back.

The runner is a state machine without I/O. `next(now)` returns actions, and `handle(event, now)` receives their results.
A `Unit` is an injected fault with its targets, and `unit: int` is its id. A *thread* is a client's number.
"""

from msgspec import Struct

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome, Value
from splitbrain.nemesis.fault import Fault, Unit
from splitbrain.nemesis.injection.moments import Moments
from splitbrain.nemesis.injection.point_selector import PointSelector
from splitbrain.nemesis.injection.thread_suspender import ThreadSuspender
from splitbrain.reports.model.origin import Origin
from splitbrain.systems.stores.exchange import Exchange


class Invoke(Struct, frozen=True):
    """Pass the operation to this thread's client.

    The invocation is already in the journal. Journal order is real-time order, so it must precede all its effects.
    """

    thread: int
    op: Invocation


class Discard(Struct, frozen=True):
    """Replace the thread's client with a new one, as after a timeout. Late responses are dropped."""

    thread: int


class Arm(Struct, frozen=True):
    """Inject the fault as soon as its trigger fires. The runtime then reports `Injected`."""

    fault: Fault


class Inject(Struct, frozen=True):
    """Resolve the fault's targets and begin it now. The runtime reports `Injected`."""

    fault: Fault


class TrackCrashPoints(Struct, frozen=True):
    """Count the servers' disk events until the heal. The selector may choose a fault at each crash point."""

    crash_point_selector: PointSelector | None
    thread_suspender: ThreadSuspender | None = None


class WatchMoments(Struct, frozen=True):
    """Report the servers' traffic to `moments`. The runtime reports `MomentCame` when that wakes the walker."""

    moments: Moments


class Undo(Struct, frozen=True):
    """End a fault: reconnect, restart or resume its targets. The runtime reports `Undone`."""

    unit: int


class Heal(Struct, frozen=True):
    """End all faults, disarm all triggers, and restore all but crashed servers. The runtime reports `Healed`."""


type Action = Invoke | Discard | Arm | Inject | TrackCrashPoints | WatchMoments | Undo | Heal


class Completed(Struct, frozen=True):
    """A client completed an operation. The runner ignores this if the operation is no longer pending."""

    operation: int
    outcome: Outcome
    output: Value = None
    error: str | None = None
    exchanges: tuple[Exchange, ...] = ()
    is_aborted: bool = False
    """Whether the client killed the operation's program at its time limit."""


class Injected(Struct, frozen=True):
    """A fault has begun: now, or at the time `since`, if it took a while to recognise it."""

    unit: Unit
    since: int | None = None


class Undone(Struct, frozen=True):
    """A fault has ended: now, or at the time `since`."""

    unit: int
    since: int | None = None


class FailedOver(Struct, frozen=True):
    """Another server has taken over from the leader that this fault hit."""

    unit: int


class FaultsOver(Struct, frozen=True):
    """The runtime will inject no more faults, so the fault phase ends early."""


class MomentCame(Struct, frozen=True):
    """Something that a walk waits for has happened."""


class Healed(Struct, frozen=True):
    # `Heal` is complete: the faults have ended, and the restarted servers are ready.
    pass


class HostLost(Struct, frozen=True):
    """A server's host has become unreachable. The server is permanently down, outside the fault schedule."""

    server: str
    reason: str


class Crashed(Struct, frozen=True):
    """A server exited unexpectedly or logged a failure, or the system's code raised an exception. See `Crash`.

    If there are `details`, the runner puts the time of the crash between `sentence` and them.
    """

    node: str
    sentence: str
    ignore_reason: str = ""  # The fault type that permits this crash. With "", the crash fails the run.
    traceback: tuple[str, ...] = ()
    details: str = ""
    origin: Origin | None = None
    server: str = ""  # The server that failed to restart, for a crash without a `node`.
    log: tuple[str, ...] = ()
    """The log lines that the message quotes."""
    age: int = 0
    """How long ago it happened, in nanoseconds. A report in a log takes a while to recognize."""


class InvariantBroken(Struct, frozen=True):
    """The invariant named `monitor` was violated at `node`. `sentence` is the message for the user."""

    monitor: str
    sentence: str
    node: str
    reason: str = ""


type RuntimeEvent = (
    Completed | Injected | Undone | FailedOver | FaultsOver | MomentCame | Healed | HostLost | Crashed | InvariantBroken
)


class RuntimeEventQueue(list[RuntimeEvent]):
    """Events that the runner has not received yet. The fault injector uses this as its `Listener`."""

    def began(self, unit: Unit) -> None:
        self.append(Injected(unit))

    def failed_over(self, unit: int) -> None:
        self.append(FailedOver(unit))

    def ended(self, unit: int) -> None:
        self.append(Undone(unit))

    def take(self) -> list[RuntimeEvent]:
        """Remove and return all events."""
        taken = self[:]
        self.clear()
        return taken
