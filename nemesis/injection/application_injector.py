"""Extends the injector with the faults of simulated applications: request delays, request losses and deploys.

An *application* is a set of interdependent services, such as an API, a worker and a database. A `Unit` is a fault with
resolved targets. Its `grudge` lists the affected links, and an integer `unit` is its id.
"""

from collections.abc import Callable, Collection
from typing import Final, Protocol

from msgspec.structs import replace

from splitbrain.support.units import MILLISECOND
from splitbrain.systems.random_streams import stream

from ..effects import new_effect
from ..family import REQUESTS
from ..fault import ANY_CLASS, Effect, Fault, Unit
from .injector import FaultInjector
from .request_kinds import RequestKinds

SHUTDOWN_POLL_INTERVAL_NS: Final = 100 * MILLISECOND
"""How often a deploy checks whether its server has finished shutting down."""


class RequestPrimitives(Protocol):
    """The primitives for faults on single requests. A link is a (caller, called server) pair."""

    kinds: RequestKinds

    def begin(self, fault: Fault, links: Collection[tuple[str, str]], effect: Effect) -> None: ...
    def end(self, unit: int) -> None: ...


class ApplicationInjector(FaultInjector):
    """The runtime must set `requests` and `is_shutting_down` before the first fault."""

    requests: RequestPrimitives
    is_shutting_down: Callable[[str], bool]
    _quiet_until = 0

    def begin(self, unit: Unit) -> None:
        fault = unit.fault
        if self._time.now < self._quiet_until:
            unit = Unit(fault=fault, downgraded="a test has asked for a quiet period")
        elif fault.family in REQUESTS and fault.type == ANY_CLASS:  # The plan leaves the request type open.
            kind = self.requests.kinds.choose(fault, unit.grudge, stream(self._seed, "kind", str(fault.unit)))
            unit = replace(unit, fault=replace(fault, type=kind))
        super().begin(unit)

    def on_request_caught(self, unit: int, server: str) -> None:
        """Fire the `caught` triggers that follow fault `unit`, which has just intercepted a request from `server`."""
        for armed in tuple(self.armed):
            if armed.trigger.moment == "caught" and armed.trigger.follows == unit:
                self._fire_trigger(armed, server)

    def start_quiet_period(self, duration_ns: int) -> None:
        """End all faults. Faults that start during the quiet period get no targets."""
        self._quiet_until = max(self._quiet_until, self._time.now + duration_ns)
        for unit_id in list(self._active):
            self.undo(unit_id)

    def record_past_fault(self, unit: Unit) -> None:
        """Record a fault that was over before the history began."""
        effect = self.effects[unit.fault.unit] = new_effect(unit, self._time.now)
        effect.stopped = effect.started
        self._listener.began(unit)
        self._listener.ended(effect.unit)

    def _apply(self, unit: Unit, effect: Effect) -> None:
        if unit.fault.family in REQUESTS:
            effect.kind = unit.fault.type
            self.requests.begin(unit.fault, unit.grudge, effect)
        else:
            super()._apply(unit, effect)

    def _end(self, unit_id: int) -> bool:
        """End a fault. A deploy first waits for the shutdown, so that a short one does not become a kill."""
        unit = self._active.get(unit_id)
        if unit is not None and unit.fault.family == "deploy" and any(map(self.is_shutting_down, unit.nodes)):
            self._time.call(SHUTDOWN_POLL_INTERVAL_NS, self.undo, unit_id)
            return False
        if unit is not None and unit.fault.family in REQUESTS:
            self.requests.end(unit_id)
            self._active[unit_id] = replace(unit, grudge=())  # Leave the base class no links to restore.
        return super()._end(unit_id)
