"""The base of all worlds: passes the runner's actions (bench/runtimes/actions.py) to clients and to the injector."""

from collections.abc import Sequence
from typing import Generic, Protocol, TypeVar

from splitbrain.histories.event import Invocation
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.injection.crash_point_selector import CrashPointSelector
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.nemesis.injection.interface import Injector
from splitbrain.nemesis.injection.packet_count import PacketCount
from splitbrain.nemesis.injection.thread_suspender import ThreadSuspender

from .actions import Action, Arm, Discard, Follow, Heal, Inject, Invoke, Listen, Undo
from .assertions.collector import Collector

AnyInjector = TypeVar("AnyInjector", bound=Injector)


class Client(Protocol):
    """Takes one operation at a time. The answer is reported as a `Completed`."""

    def invoke(self, op: Invocation) -> None: ...
    def discard(self) -> None:
        """Give up the open operation, and begin afresh."""


class BaseRuntime(Generic[AnyInjector]):
    """Carries out the runner's actions. Each world derives from it, and adds how its nodes are started and watched.

    A derived class sets `_injector`, and `_clients`, one for each of the runner's threads. If its servers are
    programs, it also sets `_assertions`.
    """

    _injector: AnyInjector
    _clients: Sequence[Client]
    _assertions: Collector | None = None

    @property
    def has_broken_assertion(self) -> bool:
        return self._assertions is not None and self._assertions.is_broken

    @property
    def effects(self) -> tuple[Effect, ...]:
        """The effect of each unit that was injected, by unit."""
        return tuple(effect for _, effect in sorted(self._injector.effects.items()))

    def perform(self, action: Action) -> None:
        """Do what the runner decided, now; whatever there is to report comes with the next `advance`."""
        match action:
            case Invoke():
                self._clients[action.thread].invoke(action.op)
            case Discard(thread):
                self._injector.given_up()
                self._clients[thread].discard()
            case Inject(fault):
                self._injector.inject(fault)
            case Arm(fault):
                self._injector.arm(fault)
            case Follow(aimer, staller):
                self._follow_points(aimer, staller)
            case Listen(count):
                self._listen(count)
            case Undo(unit):
                self._injector.undo(unit)
            case Heal():
                self._heal()

    def _explain(self, error: BaseException | None) -> None:
        """Add a broken assertion to the error with which the world ends, if any. Its servers must have ended."""
        if error is not None and self._assertions is not None:
            self._assertions.note_on(error)

    def _follow_points(self, aimer: CrashPointSelector | None, staller: ThreadSuspender | None) -> None:
        """Only worlds with traced servers are asked for this."""
        assert isinstance(self._injector, FaultInjector)
        self._injector.follow(aimer, staller)

    def _listen(self, count: PacketCount) -> None:
        raise NotImplementedError("only simulated worlds are asked for this")

    def _heal(self) -> None:
        """End all faults. The world reports `Healed` once the servers that come back are ready."""
        self._injector.heal()
