"""The base class of all runtimes, which dispatches the runner's actions (actions.py) to clients and the injector."""

from collections.abc import Sequence
from typing import Protocol

from splitbrain.histories.event import Invocation
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.nemesis.injection.interface import Injector
from splitbrain.nemesis.injection.moments import Moments
from splitbrain.nemesis.injection.point_selector import PointSelector
from splitbrain.nemesis.injection.thread_suspender import ThreadSuspender
from splitbrain.reports.model.record import Finding

from .actions import Action, Arm, Crashed, Discard, Heal, Inject, Invoke, TrackCrashPoints, Undo, WatchMoments
from .activity import Activity
from .assertions.collector import Collector
from .runtime import ServerStatus
lazy from .crashes.watcher import LogWatcher


class Client(Protocol):
    """Executes one operation at a time, and reports its result as a `Completed` event."""

    def invoke(self, op: Invocation) -> None: ...
    def discard(self) -> None:
        """Abandon the pending operation and reset the client."""


class BaseRuntime[AnyInjector: Injector]:
    """Executes the runner's actions. Subclasses start and monitor the nodes.

    A subclass sets `_injector`, and `_clients` with one client per runner thread. If its servers are programs, it also
    sets `_assertions` and `_log_watcher`.
    """

    first_start = 0
    _injector: AnyInjector
    _clients: Sequence[Client]
    _assertions: Collector | None = None
    _log_watcher: LogWatcher | None = None

    @property
    def has_broken_assertion(self) -> bool:
        return self._assertions is not None and self._assertions.has_violation

    @property
    def retried_steps(self) -> str:
        return ""

    @property
    def effects(self) -> tuple[Effect, ...]:
        """The effect of each injected fault, ordered by fault ID."""
        return tuple(effect for _, effect in sorted(self._injector.effects.items()))

    def activity(self) -> Activity:
        return Activity()

    def status(self) -> ServerStatus:
        injector = self._injector
        assert isinstance(injector, FaultInjector)
        return ServerStatus(injector.unavailable_servers(), injector.has_starting_servers(), roles=injector.roles)

    def differences(self) -> Sequence[Finding]:
        return ()

    def last_crashes(self) -> Sequence[Crashed]:
        return ()

    def perform(self, action: Action) -> None:
        """Execute an action now. The next `advance` returns any resulting events."""
        match action:
            case Invoke():
                self._clients[action.thread].invoke(action.op)
            case Discard(thread):  # The client's operation has timed out.
                self._injector.record_client_timeout()
                if self._log_watcher is not None:
                    self._log_watcher.record_client_timeout()
                self._clients[thread].discard()
            case Inject(fault):
                self._injector.inject(fault)
            case Arm(fault):  # The fault waits for its trigger event.
                self._injector.arm(fault)
            case TrackCrashPoints(selector, suspender):
                self._track_crash_points(selector, suspender)
            case WatchMoments(moments):
                self._listen(moments)
            case Undo(unit):
                self._injector.undo(unit)
            case Heal():
                self._heal()

    def _note_failed_assertion(self, error: BaseException | None) -> None:
        """Attach the first failed assertion to the error that ends the run, if any. The servers must have exited."""
        if error is not None and self._assertions is not None:
            self._assertions.note_on(error)

    def _track_crash_points(self, selector: PointSelector | None, suspender: ThreadSuspender | None) -> None:
        """Handle `TrackCrashPoints`, which only runtimes with traced servers receive."""
        assert isinstance(self._injector, FaultInjector)
        self._injector.watch_points(selector, suspender)

    def _listen(self, moments: Moments) -> None:
        """Handle `WatchMoments`."""
        raise NotImplementedError("only simulated runtimes have moments")

    def _heal(self) -> None:
        """End all faults. The runtime reports `Healed` once the restarted servers are ready."""
        self._injector.heal()
