"""The actions that clients and faults apply to simulated nodes, such as invoke, kill and pause."""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from functools import partial

from ....histories.event import Invocation
from ....nemesis.disk_after_kill import after_kill
from ....nemesis.family import Family
from ....nemesis.fault import Effect, Fault
from ....systems.node import ClientNode
from ....systems.storage import Disk
from ..nodes.host import Host
from ..nodes.links import chance, pick
from .loop import CALL, TIMER, Loop


class Simulator(Loop):
    """Nodes in virtual time, which take operations and faults between two events.

    It is the levers `Time`, `Servers`, `Links` and `Clocks` (nemesis/levers.py).
    """

    @property
    def seen(self) -> Mapping[str, Host]:
        return {name: host for name, host in self._hosts.items() if not host.is_client}

    def standstill(self) -> AbstractContextManager[None]:
        """Do nothing: between two events all nodes stand still."""
        return nullcontext()

    def invoke(self, host: Host, op: Invocation) -> None:
        """Hand an operation to a client."""
        host.open = op.operation
        if self._armed and op.operation >= 0:
            self._faults.fire("invoke", op.f, host)
        self._note("invoke", host, op)
        node = host.node
        assert isinstance(node, ClientNode)
        self._handle(host, type(node).on_invoke, node, host.parts[""].context, op)
        self._settle(host, op)

    def start(self, name: str) -> None:
        """Boot a node, nested nodes first, as one handler."""
        host = self._hosts[name]
        parts = host.boot()
        self._note("start", host, host.epoch)
        for part in parts:
            self._handle(host, type(part.instance).start, part.instance, part.context)
        self._settle(host, "start")

    def call(self, delay: int, function: Callable[..., None], *arguments: object) -> None:
        """Call the function after `delay` nanoseconds, between two events."""
        self._sequence += 1
        self._heappush(self._heap, (self.now + delay, self._sequence, CALL, function, arguments))

    def kill(self, name: str, family: Family = "kill") -> None:
        """Take a node's memory, timers and held outputs, and of its unsynced writes none or all after some point.

        Families of disk faults take the disk, or keep any of the unsynced writes, the last one perhaps in part.
        """
        host = self._hosts[name]
        unsynced = host.disk.unsynced
        self._damage(host, family)
        self._stop(host, family)
        self._note("kill", host, unsynced)

    def drift(self, name: str, gain: int) -> None:
        """Have a node's clock run faster than time, by parts per billion, from now on; its timers run on it."""
        host = self._hosts[name]
        clock = host.go_wrong()
        others = [event for event in self._heap if event[3] is not host or event[2] != TIMER]
        mine = [event for event in self._heap if event[3] is host and event[2] == TIMER]
        left = [clock.passes(event[0] - self.now) for event in mine]
        clock.run(gain)
        self._heap.clear()
        for event in others:
            self._heappush(self._heap, event)
        for event, time in zip(mine, left, strict=True):
            self._heappush(self._heap, (self.now + clock.takes(time), *event[1:]))
        self._note("clock", host, gain)

    def jump(self, name: str, step: int) -> None:
        """Have a node's clock step; its timers do not notice."""
        host = self._hosts[name]
        host.go_wrong().step += step
        self._note("clock", host, step)

    def cut(self, src: str, dst: str, effect: Effect) -> None:
        self._hosts[src].links[dst].cut(effect)

    def disturb(self, src: str, dst: str, fault: Fault, effect: Effect) -> None:
        self._hosts[src].links[dst].disturb(fault, effect)

    def mend(self, src: str, dst: str, unit: int) -> None:
        """Send what the unit kept back on its way. A link that was held releases one message after the other."""
        link = self._hosts[src].links[dst]
        if not (parcels := link.mend(unit)):
            return
        held, due = self._faults.effects[unit].family == "links.hold", self.now
        for number, (sequence, message, path, sent) in enumerate(parcels):
            if link.cuts and link.reliable:
                link.drop((sequence, message, path, sent))
                continue
            due = (due if held else self.now) + pick(
                self._delays, link.keys[type(message)][0], unit, number, self._root
            )
            self._push(link, message, path, due, sent)

    def discard(self, host: Host) -> None:
        """Throw a client away, with what it stored, and start a fresh one."""
        self._stop(host, "kill")
        host.disk = Disk()
        host.open = None
        self.start(host.name)

    def let_go(self, host: Host) -> None:
        """Deal with what the present handler has asked for so far, as if it had ended here."""
        self._settle(host, "write")

    def pause(self, name: str) -> None:
        """Stop a node; what comes for it waits."""
        host = self._hosts[name]
        host.blocked = True
        self._note("pause", host, None)

    def resume(self, name: str) -> None:
        """Let a node go on with what it was about to send, and then with what came meanwhile, in order."""
        host = self._hosts[name]
        host.blocked = False
        self._note("resume", host, None)
        self._drain(host)
        while host.backlog and not host.blocked:
            waiting = len(host.backlog)
            method, arguments = host.backlog.popleft()
            method(*arguments)
            if host.blocked and len(host.backlog) == waiting:
                host.backlog.rotate(1)  # Paused again before it was handled: it is still the first.

    def _damage(self, host: Host, family: Family) -> None:
        host.disk = after_kill(host.disk, family, partial(chance, host.key, host.epoch, self._root))

    def _stop(self, host: Host, family: Family) -> None:
        """Take a node's memory. If it was a program, its machine says so to those who have asked it."""
        if self._platform is None or not host.up:
            host.stop()
            return
        host.outputs = []
        self._platform.killed(host.node, host.parts[""].context, family)
        last, unheard = host.outputs, host.backlog
        host.stop()
        for method, arguments in unheard:
            if method == self._deliver:
                self._miss(*arguments)
        self._emit(host, last)  # after the resets for unread data, or the peer would see a clean end of file


@dataclass(frozen=True)
class SimulatedClient:
    """A client node, to which the runner or the injector gives operations."""

    simulator: Simulator
    host: Host

    @property
    def open(self) -> int | None:
        return self.host.open

    def invoke(self, op: Invocation) -> None:
        self.simulator.invoke(self.host, op)

    def discard(self) -> None:
        self.simulator.discard(self.host)
