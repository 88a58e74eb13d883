"""Delays or drops individual requests and responses between traced programs, without affecting other connections.

For example, a `requests.delay` fault has the `type` "POST /orders". The simulated network calls `passes`, which parses
each data packet. One message has the *kind* `POST /orders/#`, so the fault *catches* it, and holds it for
`fault.delay`. Meanwhile, requests on other connections overtake it.

It only does what a network can do to TCP: later bytes queue behind a delayed request, and a dropped request resets its
connection.

A `Wire` is one direction between two nodes, an *end* is the number of one side of a connection, and `unit` is a fault
id. A *plain delay* is a fault that delays a single message, on any link, by a fixed time.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from random import Random
from typing import Final, NamedTuple

from splitbrain.nemesis.cluster.primitives import UnhandledFaultError
from splitbrain.nemesis.cluster.request_kinds import InFlightMessage, RequestKinds
from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.reports.traffic.kinds import KindReader
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.random_streams import stream

from .simulation import Simulation
from .wire import Packet, Wire

RELEASE_SPREAD_NS: Final = 100 * MILLISECOND
"""Requests still held when a fault ends are released within this time, in random order."""
MAX_EXCLUSIVE_DELAY_NS: Final = 2 * SECOND
"""The longest time for which one plain delay prevents the next, so that requests can overtake the delayed one."""
HOLD_BEFORE_KILL_NS: Final = 500 * MILLISECOND
"""How long a response is held if its receiver is about to be killed."""


class Call(NamedTuple):
    """A connection from node `caller` to node `callee`. `machine` runs the program that opened it."""

    caller: str
    callee: str
    machine: int
    reader: KindReader


@dataclass
class _ActiveFault:
    """An active request fault. `held` maps the connection ends whose data it delays to their wires."""

    fault: Fault
    links: Collection[tuple[str, str]]
    effect: Effect
    random: Random
    held: dict[int, Wire] = field(default_factory=dict)

    def catches(self, call: Call, kinds: Collection[str], *, is_response: bool) -> bool:
        """Decide whether to hit a packet with these kinds of message. A fault targets requests or responses."""
        fault = self.fault
        if is_response != (fault.shape == "replies") or (call.caller, call.callee) not in self.links:
            return False
        if not any(kind.startswith(fault.type) for kind in kinds):
            return False
        if fault.rate:
            return self.random.random() < fault.rate
        return not self.effect.count  # Without a rate, the fault catches only one message.


class Interceptor:
    """Implements `RequestPrimitives`. `groups` maps each server to its group."""

    def __init__(self, simulation: Simulation, groups: Mapping[str, str]) -> None:
        self.kinds = RequestKinds()  # the kinds of request seen so far
        self.on_caught: Callable[[int, str], None] = lambda unit, server: None
        """Called when a fault catches a message, with the fault id and the caller (or the callee, for a client)."""
        self.on_finished: Callable[[int], None] = lambda unit: None
        """Called with the id of a one-shot fault once it has dropped or released its message."""
        self.interrupts: Callable[[Call, InFlightMessage], bool] | None = None
        """Called for each response during the first startup. Returns whether its receiver is about to be killed."""
        self._simulation = simulation
        self._groups = groups
        self._ends: dict[int, tuple[Call, bool]] = {}
        """For each end, its connection and whether it receives the responses."""
        self._faults: dict[int, _ActiveFault] = {}
        self._next_delay_time = 0  # No plain delay starts before this time.

    def begin(self, fault: Fault, links: Collection[tuple[str, str]], effect: Effect) -> None:
        rng = stream(self._simulation.seed, "requests", str(fault.unit))
        self._faults[fault.unit] = _ActiveFault(fault, links, effect, rng)

    def end(self, unit: int) -> None:
        if active := self._faults.pop(unit, None):
            for end in active.held:
                self._simulation.timers.call(active.random.randrange(RELEASE_SPREAD_NS), self._release, active, end)

    def connect(self, ends: tuple[int, int], caller: str, callee: str, machine: int, port: int) -> None:
        """Register a new connection. The first end is the caller's."""
        call = Call(caller, callee, machine, KindReader(port))
        self._ends |= {ends[0]: (call, True), ends[1]: (call, False)}

    def passes(self, wire: Wire, packet: Packet) -> bool:
        """Apply request faults to an arriving data packet. Return False if it is dropped."""
        end = packet.receiver
        if end not in self._ends:
            return True
        connection, is_response = self._ends[end]
        messages = connection.reader.read(packet.data, from_client=not is_response)
        if self.interrupts is not None:  # During the first startup, request faults do not apply.
            if is_response and any(self.interrupts(connection, message) for message in messages):
                wire.hold(end)
                self._simulation.timers.call(HOLD_BEFORE_KILL_NS, wire.end_hold, end)
            return True
        if not is_response:
            for message in messages:
                self.kinds.record(message, (connection.caller, connection.callee))
        return self._apply_faults(wire, end, messages)

    def _apply_faults(self, wire: Wire, end: int, messages: Collection[InFlightMessage]) -> bool:
        """Let the first fault that catches the packet drop or hold it. Return False if it is dropped."""
        connection, is_response = self._ends[end]
        # Data that queues behind a held message cannot be caught again.
        kinds = [] if wire.is_holding(end) else [message.kind for message in messages]
        now = self._simulation.now
        eligible = (
            active
            for active in self._faults.values()
            if now >= self._next_delay_time or not active.fault.is_plain_delay
        )
        active = next(
            (active for active in eligible if active.catches(connection, kinds, is_response=is_response)), None
        )
        if active is None:
            return True

        active.effect.count += 1
        self.on_caught(active.fault.unit, connection.caller if connection.caller in self._groups else connection.callee)
        if active.fault.family == "requests.loss":
            self._finish(active)
            return False
        if active.fault.family != "requests.delay":
            raise UnhandledFaultError(active.fault.family)

        active.held[end] = wire
        wire.hold(end)
        if active.fault.is_plain_delay:
            self._next_delay_time = now + min(MAX_EXCLUSIVE_DELAY_NS, active.fault.delay)
        if active.fault.delay:  # Without a delay, it is held until the fault ends.
            self._simulation.timers.call(active.fault.delay, self._release, active, end)
        return True

    def _release(self, active: _ActiveFault, end: int) -> None:
        if wire := active.held.pop(end, None):
            wire.end_hold(end)
            self._finish(active)

    def _finish(self, active: _ActiveFault) -> None:
        """Report the end of a one-shot fault, which is one without a rate."""
        if not active.fault.rate:
            self.on_finished(active.fault.unit)
