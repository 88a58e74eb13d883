"""Starts, stops and disturbs the servers of a database, and receives the events of servers and clients."""

import heapq
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import count
from queue import Empty, Queue
from typing import Any, TypeAlias

from ....histories.event import Invocation
from ....nemesis.family import DISKS, Family
from ....nemesis.fault import Effect, Fault
from ....nemesis.injector import AGAIN, Faults, Wire
from ....support.units import SECOND
from ....systems.database import READS
from ..actions import Completed, Crashed, Lost, Reports
from ..crash import ending, tail_of
from ..machine.networks.network import Network
from ..machine.networks.round_trips import RoundTrips
from ..machine.recorder import Recorder
from ..machine.resource_faults import ResourceFaults
from ..machine.thread_client import Client
from ..machine.workspace import Workspace
from ..nodes.clock import MonotonicClock
from .faults import DatabaseFaults
from .server import Server

Handle: TypeAlias = Server | Client


class Direction:
    """One direction between two nodes."""

    def __init__(self, src: str, dst: str, network: Network, trips: RoundTrips, clock: MonotonicClock) -> None:
        self._src, self._dst = src, dst
        self._trips, self._clock = trips, clock
        self._network = network

    def cut(self, effect: Effect) -> None:
        """Drop everything from now on."""
        effect.packets = True
        self._network.cut(self._src, self._dst, effect.unit)
        self._trips.begin(self._src, self._dst, effect.unit, self._clock.now)

    def disturb(self, fault: Fault, effect: Effect) -> None:
        """Do to packets what the fault says, from now on."""
        effect.packets = True
        self._network.disturb(self._src, self._dst, fault)
        self._trips.begin(self._src, self._dst, fault.unit, self._clock.now, fault)

    def mend(self, unit: int) -> Sequence[Any]:
        """End what the unit does."""
        self._trips.end(self._src, self._dst, unit, self._clock.now)
        self._network.mend(self._src, self._dst, unit)
        return ()


class DatabaseControls:
    """Starts, stops and cuts off servers. `reports` is what the runner must know.

    Threads say what they have to say through `tell`; it is taken in by the thread that calls `wait`.
    """

    def __init__(
        self,
        servers: Mapping[str, Server],
        clients: Mapping[str, Client],
        clock: MonotonicClock,
        workspace: Workspace,
        network: Network,
    ) -> None:
        self.reports = Reports()
        self.notes: list[str] = []
        self.recorder = Recorder(clock)
        self.keys: set[str] = set()
        """The keys of all operations so far."""
        self.round_trips = RoundTrips(tuple(servers))
        self.quorum_readers: dict[str, str] = {}
        """The server of each client whose reads need a quorum."""
        self._servers = servers
        self._clock = clock
        self._workspace = workspace
        self._network = network
        self._hampered = ResourceFaults()
        self._failing: dict[tuple[str, int], tuple[Effect, int]] = {}
        # not a SimpleQueue: its `get` with a timeout may wait for ever, if the time is up just when something was taken
        self._inbox: Queue[Completed | Server | BaseException] = Queue()
        self._timers: list[tuple[int, int, Callable[..., None], tuple[object, ...]]] = []
        self._order = count()
        self._open: dict[int, tuple[Client, Invocation]] = {}
        nodes: list[Handle] = [*servers.values(), *clients.values()]
        for node in nodes:
            others = (other.name for other in nodes if other is not node)
            node.links = {other: Direction(node.name, other, network, self.round_trips, clock) for other in others}

    @property
    def now(self) -> int:
        return self._clock.now

    def attach(self, faults: Faults[Any]) -> None:
        """Tell `faults` of the moments that triggers wait for, and of servers that serve."""
        assert isinstance(faults, DatabaseFaults)
        self._faults = faults

    @contextmanager
    def standstill(self) -> Iterator[None]:
        """Programs that are not ours do not stand still: what is known of them is what was seen last."""
        yield

    def tell(self, what: Completed | Server | BaseException) -> None:
        """Say that something has happened. For other threads."""
        if isinstance(what, Server):
            self.recorder.role(what.name, what.role)
        self._inbox.put(what)

    def wait(self, until: int | None) -> None:
        """Take in what happens, up to that time, or until there is something to be reported."""
        while not self.reports:
            while self._timers and self._timers[0][0] <= self.now:
                _, _, function, arguments = heapq.heappop(self._timers)
                function(*arguments)
            if self.reports:
                return
            due = [time for time in (until, self._timers[0][0] if self._timers else None) if time is not None]
            left = (min(due) - self.now) / SECOND if due else None
            try:
                what = self._inbox.get(timeout=None if left is None else max(left, 0))
            except Empty:
                if until is not None and self.now >= until:
                    return
            else:
                self._take_in(what)

    def _take_in(self, what: Completed | Server | BaseException) -> None:
        if isinstance(what, BaseException):
            raise what
        if isinstance(what, Server):
            if what.ready:
                self._faults.serves(what)
            self._faults.fire("role", what.role, what)
            return
        self.reports.append(what)
        if what.operation in self._open:
            client, op = self._open.pop(what.operation)
            if op.f in READS and what.outcome == "ok" and client.name in self.quorum_readers:
                self.round_trips.read(op.operation, self.quorum_readers[client.name], op.time, self.now)
            self._faults.fire("complete", op.f, client)

    def look(self) -> None:
        """Report servers that have ended by themselves. Where a fault excuses it, they are started again after a while,
        as whoever looks after them would do it, else when everything is healed."""
        for server in self._servers.values():
            if server.unreachable and not server.lost:
                server.lost = True
                self.kill(server, "kill")
                self.reports.append(Lost(server.name, server.unreachable))
            code = server.ended
            if code is None:
                continue
            what = f"{server.name} ended by itself at {self.now / SECOND:.3f} s, {ending(code)}: {tail_of(server.log)}"
            excuse = self._faults.excuse(server.name)
            self.reports.append(Crashed(server.name, what, excuse))
            server.kill()
            self.recorder.role(server.name, "")
            if excuse:
                self.call(AGAIN, self._start_again, server)

    def _start_again(self, server: Server) -> None:
        if not server.up and server.stopped_by is None:
            self.start(server)

    def invoke(self, host: Handle, op: Invocation) -> None:
        """Hand an operation to a client."""
        assert isinstance(host, Client)
        self._open[op.operation] = host, op
        if op.key is not None:
            self.keys.add(str(op.key))
        host.invoke(op)
        self._faults.fire("invoke", op.f, host)

    def discard(self, host: Handle) -> None:
        """Throw a client away, and start a fresh one."""
        assert isinstance(host, Client)
        host.discard()

    def call(self, delay: int, function: Callable[..., None], *arguments: object) -> None:
        """Call the function after `delay` nanoseconds."""
        heapq.heappush(self._timers, (self.now + delay, next(self._order), function, arguments))

    def start(self, host: Handle) -> None:
        """Start a server."""
        assert isinstance(host, Server)
        for pid in host.start():
            self._workspace.own(pid)
        self._hampered.go_on(host)

    def kill(self, host: Handle, family: Family) -> None:
        """Kill a server."""
        assert isinstance(host, Server)
        self._hampered.suspend(host)
        if family == "upgrade":
            host.upgrade()
        else:
            host.kill()
        self.recorder.role(host.name, "")

    def pause(self, host: Handle) -> None:
        """Stop a server."""
        assert isinstance(host, Server)
        self._hampered.suspend(host)
        host.pause()
        self.recorder.role(host.name, "")

    def resume(self, host: Handle) -> None:
        """Let a server go on."""
        assert isinstance(host, Server)
        self.recorder.role(host.name, host.role)
        host.resume()
        self._hampered.go_on(host)

    def drift(self, host: Handle, gain: int) -> None:
        """Have a server's clocks run faster, by parts per billion."""
        assert isinstance(host, Server)
        if host.clock is not None:
            host.clock.drift(gain)

    def jump(self, host: Handle, step: int) -> None:
        """Have a server's clock step."""
        assert isinstance(host, Server)
        if host.clock is not None:
            host.clock.jump(step)

    def hamper(self, host: Handle, fault: Fault, effect: Effect) -> None:
        """Make a server slow, let it open no further files, or let its files fail."""
        assert isinstance(host, Server)
        if host.disk is not None and fault.family in DISKS:
            self._failing[host.name, fault.unit] = effect, host.disk.count
            if fault.family == "files.errors":
                host.disk.set(syncs="fail", rate=fault.rate)
            else:
                host.disk.set(writes="full", rate=fault.rate)
        else:
            self._hampered.begin(host, fault, effect)

    def relieve(self, host: Handle, unit: int) -> None:
        """Hamper a server no more."""
        assert isinstance(host, Server)
        if host.disk is not None and (host.name, unit) in self._failing:
            effect, before = self._failing.pop((host.name, unit))
            effect.count += host.disk.count - before
            host.disk.set()
        else:
            self._hampered.end(host, unit)

    def close(self) -> None:
        """Hamper nobody any more."""
        self._hampered.close()

    def forward(self, link: Wire, unit: int, parcels: Sequence[Any]) -> None:
        """Do nothing: a network keeps no packets back until a fault ends."""

    def take_counts(self) -> None:
        """Count what faults did between the nodes."""
        for unit, number in self._network.take_counts().items():
            self._faults.effects[unit].count += number
