"""Extends the injector for simulated applications, with request types, `caught` triggers and quiet periods.

An *application* is a set of interdependent services, such as an API, a worker and a database. A `Unit` is a fault with
resolved targets. Its `grudge` lists the affected links, and an integer `unit` is its id.
"""

from msgspec.structs import replace

from splitbrain.systems.random_streams import stream

from ..cluster.primitives import require
from ..effects import new_effect
from ..family import REQUESTS
from ..fault import ANY_CLASS, Unit
from .injector import FaultInjector


class ApplicationInjector(FaultInjector):
    _quiet_until = 0

    def begin(self, unit: Unit) -> None:
        fault = unit.fault
        if self._time.now < self._quiet_until:
            unit = Unit(fault=fault, downgraded="a test has asked for a quiet period")
        elif fault.family in REQUESTS and fault.type == ANY_CLASS:  # The plan leaves the request type open.
            requests = require(self._primitives.requests, fault.family)
            kind = requests.kinds.choose(fault, unit.grudge, stream(self._seed, "kind", str(fault.unit)))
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
