"""Adds the faults that only a simulated application has to the injector: those of requests, and deployments."""

from collections.abc import Callable, Collection
from typing import Final, Protocol

from msgspec.structs import replace

from splitbrain.support.units import MILLISECOND
from splitbrain.systems.random_streams import stream

from ..effects import begin
from ..family import REQUESTS
from ..fault import ANY_CLASS, Effect, Fault, Unit
from .injector import FaultInjector
from .request_kinds import RequestKinds

LOOK: Final = 100 * MILLISECOND
"""The time between two looks at a server that shuts down."""


class Requests(Protocol):
    """The lever for single requests. A link leads from the caller to the server that it calls."""

    kinds: RequestKinds

    def begin(self, fault: Fault, links: Collection[tuple[str, str]], effect: Effect) -> None: ...
    def end(self, unit: int) -> None: ...


class ApplicationInjector(FaultInjector):
    """The world sets `requests` and `is_shutting_down` before the first fault."""

    requests: Requests
    is_shutting_down: Callable[[str], bool]
    _quiet_until = 0

    def begin(self, unit: Unit) -> None:
        fault = unit.fault
        if self._time.now < self._quiet_until:
            unit = Unit(fault=fault, downgraded="a test has asked for a quiet period")
        elif fault.family in REQUESTS and fault.type == ANY_CLASS:
            kind = self.requests.kinds.choose(fault, unit.grudge, stream(self._seed, "kind", str(fault.unit)))
            unit = replace(unit, fault=replace(fault, type=kind))
        super().begin(unit)

    def caught(self, unit: int, server: str) -> None:
        """A fault has caught a request of this server. Begin the faults that wait for that."""
        for one in tuple(self.armed):
            if one.trigger.moment == "caught" and one.trigger.follows == unit:
                self._fire_trigger(one, server)

    def be_quiet(self, time: int) -> None:
        """End all faults, and let none hit anything for so long (nanoseconds)."""
        self._quiet_until = max(self._quiet_until, self._time.now + time)
        for number in list(self._active):
            self.undo(number)

    def add_past(self, unit: Unit) -> None:
        """Record a fault that was over before the history began."""
        effect = self.effects[unit.fault.unit] = begin(unit, self._time.now)
        effect.stopped = effect.started
        self._listener.began(unit)
        self._listener.ended(effect.unit)

    def _apply(self, unit: Unit, effect: Effect) -> None:
        if unit.fault.family in REQUESTS:
            effect.kind = unit.fault.type
            self.requests.begin(unit.fault, unit.grudge, effect)
        else:
            super()._apply(unit, effect)

    def _end(self, number: int) -> bool:
        """A deployment always grants the whole grace period, so that a shorter one does not turn it into a kill."""
        unit = self._active.get(number)
        if unit is not None and unit.fault.family == "deploy" and any(map(self.is_shutting_down, unit.nodes)):
            self._time.call(LOOK, self.undo, number)
            return False
        if unit is not None and unit.fault.family in REQUESTS:
            self.requests.end(number)
            self._active[number] = replace(unit, grudge=())  # No link has to be mended.
        return super()._end(number)
