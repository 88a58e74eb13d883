"""The actions that clients and faults apply to simulated nodes, such as invoke, kill and pause."""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from functools import partial

from ....errors import UsageError
from ....histories.event import Invocation
from ....nemesis.disk_after_kill import after_kill
from ....nemesis.family import Family
from ....nemesis.fault import Effect, Fault
from ....systems.node import ClientNode
from ....systems.storage import Disk
from ..nodes.host import Host
from ..nodes.links import Link, Parcel, chance, pick
from .loop import CALL, TIMER, Loop


class Simulator(Loop):
    """Nodes in virtual time, which take operations and faults between two events."""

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

    def start(self, host: Host) -> None:
        """Boot a node, nested nodes first, as one handler."""
        parts = host.boot()
        self._note("start", host, host.epoch)
        for part in parts:
            self._handle(host, type(part.instance).start, part.instance, part.context)
        self._settle(host, "start")

    def call(self, delay: int, function: Callable[..., None], *arguments: object) -> None:
        """Call the function after `delay` nanoseconds, between two events."""
        self._sequence += 1
        self._heappush(self._heap, (self.now + delay, self._sequence, CALL, function, arguments))

    def kill(self, host: Host, family: Family = "kill") -> None:
        """Take a node's memory, timers and held outputs, and of its unsynced writes none or all after some point.

        Families of disk faults take the disk, or keep any of the unsynced writes, the last one perhaps in part.
        """
        unsynced = host.disk.unsynced
        self._damage(host, family)
        self._stop(host, family)
        self._note("kill", host, unsynced)

    def hamper(self, host: Host, fault: Fault, effect: Effect) -> None:
        """Nodes are no processes: there is nothing to hamper."""
        raise UsageError(f"faults: the simulated world has no processes for {fault.family}")

    def relieve(self, host: Host, unit: int) -> None:
        """Do nothing: no unit hampers simulated nodes."""

    def drift(self, host: Host, gain: int) -> None:
        """Have a node's clock run faster than time, by parts per billion, from now on; its timers run on it."""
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

    def jump(self, host: Host, step: int) -> None:
        """Have a node's clock step; its timers do not notice."""
        host.go_wrong().step += step
        self._note("clock", host, step)

    def forward(self, link: Link, unit: int, parcels: Sequence[Parcel]) -> None:
        """Send what the unit kept back on its way. A link that was held releases one message after the other."""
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
        self.start(host)

    def let_go(self, host: Host) -> None:
        """Deal with what the present handler has asked for so far, as if it had ended here."""
        self._settle(host, "write")

    def pause(self, host: Host) -> None:
        """Stop a node; what comes for it waits."""
        host.blocked = True
        self._note("pause", host, None)

    def resume(self, host: Host) -> None:
        """Let a node go on with what it was about to send, and then with what came meanwhile, in order."""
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
