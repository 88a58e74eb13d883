"""Delays or loses single requests and answers between traced programs, while all others go on.

It does only what a network can do to TCP. The later bytes of a connection wait behind a late request, and a lost one
resets its connection.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from random import Random
from typing import Final, NamedTuple

from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.nemesis.injection.request_kinds import InFlightMessage, RequestKinds
from splitbrain.reports.traffic.kinds import KindReader
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.random_streams import stream

from .simulation import Simulation
from .wire import Packet, Wire

APART: Final = 100 * MILLISECOND
"""The requests that still wait at the end of a fault go on within this time, in any order."""
ALONE: Final = 2 * SECOND
"""While one request is late, others must be free to overtake it. So plain delays wait for each other, up to so long."""
LAST_BREATH: Final = 500 * MILLISECOND
"""An answer waits for so long if its receiver is about to be killed."""


class Call(NamedTuple):
    """A connection of the node `caller` to the node `callee`. `machine` runs the program that has dialled."""

    caller: str
    callee: str
    machine: int
    reader: KindReader


@dataclass
class _Trap:
    """A fault of requests that is in force. `held` are the ends whose data it keeps back, with their wires."""

    fault: Fault
    links: Collection[tuple[str, str]]
    effect: Effect
    random: Random
    held: dict[int, Wire] = field(default_factory=dict)

    def catches(self, call: Call, kinds: Collection[str], *, is_answer: bool) -> bool:
        fault = self.fault
        if is_answer != (fault.shape == "replies") or (call.caller, call.callee) not in self.links:
            return False
        if not any(kind.startswith(fault.type) for kind in kinds):
            return False
        return self.random.random() < fault.rate if fault.rate else not self.effect.count


class Interceptor:
    """The lever `Requests`. `groups` has the group of each server."""

    def __init__(self, simulation: Simulation, groups: Mapping[str, str]) -> None:
        self.kinds = RequestKinds()
        self.caught: Callable[[int, str], None] = lambda unit, server: None
        """Is told the server that waits for a request which a fault has caught, or the one that a client has asked."""
        self.finished: Callable[[int], None] = lambda unit: None
        """Is told of a fault that has done all that it can."""
        self.interrupts: Callable[[Call, InFlightMessage], bool] | None = None
        """Gets the answers during the first start, and says whether their receiver is about to be killed."""
        self._simulation = simulation
        self._groups = groups
        self._ends: dict[int, tuple[Call, bool]] = {}
        """The call of each end, and whether it is the end that gets the answers."""
        self._traps: dict[int, _Trap] = {}
        self._next_delay = 0

    def begin(self, fault: Fault, links: Collection[tuple[str, str]], effect: Effect) -> None:
        random = stream(self._simulation.seed, "requests", str(fault.unit))
        self._traps[fault.unit] = _Trap(fault, links, effect, random)

    def end(self, unit: int) -> None:
        if trap := self._traps.pop(unit, None):
            for end in trap.held:
                self._simulation.timers.call(trap.random.randrange(APART), self._release, trap, end)

    def connect(self, ends: tuple[int, int], caller: str, callee: str, machine: int, port: int) -> None:
        """A connection begins. The first end is the caller's."""
        call = Call(caller, callee, machine, KindReader(port))
        self._ends |= {ends[0]: (call, True), ends[1]: (call, False)}

    def passes(self, wire: Wire, packet: Packet) -> bool:
        """Data has crossed a wire. Returns False if it is lost."""
        end = packet.receiver
        if end not in self._ends:
            return True
        call, is_answer = self._ends[end]
        passing = call.reader.read(packet.data, from_client=not is_answer)
        if self.interrupts is not None:
            if is_answer and any(self.interrupts(call, each) for each in passing):
                wire.hold(end)
                self._simulation.timers.call(LAST_BREATH, wire.let_go, end)
            return True
        if not is_answer:
            for each in passing:
                self.kinds.see(each, (call.caller, call.callee))
        return self._passes_traps(wire, end, passing)

    def _passes_traps(self, wire: Wire, end: int, passing: Collection[InFlightMessage]) -> bool:
        call, is_answer = self._ends[end]
        kinds = [] if wire.is_holding(end) else [each.kind for each in passing]
        now = self._simulation.now
        free = (each for each in self._traps.values() if now >= self._next_delay or not each.fault.is_plain_delay)
        trap = next((each for each in free if each.catches(call, kinds, is_answer=is_answer)), None)
        if trap is None:
            return True
        trap.effect.count += 1
        self.caught(trap.fault.unit, call.caller if call.caller in self._groups else call.callee)
        if trap.fault.family == "requests.loss":
            self._finish(trap)
            return False
        trap.held[end] = wire
        wire.hold(end)
        if trap.fault.is_plain_delay:
            self._next_delay = now + min(ALONE, trap.fault.delay)
        if trap.fault.delay:
            self._simulation.timers.call(trap.fault.delay, self._release, trap, end)
        return True

    def _release(self, trap: _Trap, end: int) -> None:
        if wire := trap.held.pop(end, None):
            wire.let_go(end)
            self._finish(trap)

    def _finish(self, trap: _Trap) -> None:
        if not trap.fault.rate:
            self.finished(trap.fault.unit)
