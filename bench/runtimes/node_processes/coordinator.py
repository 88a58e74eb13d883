"""Sends commands to the Python nodes of a real-time run, and handles their events on the event loop.

Each server is a process that exchanges *frames* (frames.py) with this one. For example, for the fault "pause a server
when it starts a sync":

1. The fault is *armed*: it waits for its trigger. `refresh_watch` sends `Watch` to all nodes.
2. A server starts a sync, sends `Reached`, and waits. `_handle_frame` passes the event to the injector.
3. The injector enters `standstill`: each server gets `Freeze` and replies with its `State`. So no role can change while
   the injector chooses the targets and begins the fault.
4. `Thaw` lets the servers continue.
"""

import asyncio
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome, Value
from splitbrain.nemesis.family import Family
from splitbrain.nemesis.fault import Effect, TriggerEvent
from splitbrain.nemesis.injection.armed import ArmedFault
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.support.units import SECOND

from ..actions import Completed, Crashed, HostLost, RuntimeEventQueue
from ..nodes.clock import MonotonicClock
from ..processes.networks.channel import HostLostError
from ..processes.networks.framing import SocketAddress
from ..processes.supervisor import Supervisor
from .client import Client
from .frames import Drift, Freeze, Jump, Port, Reached, RoleChanged, SetPeers, Start, State, Thaw, Watch
from .links import LocalLinks
from .machines import Machines
from .node import Watched
from .server import Server, ServerExitedError


class Coordinator(Supervisor[Server]):
    """Starts, kills and pauses servers, and implements the `Time` and `Clocks` fault primitives.

    `states`, from the base class, holds the servers by name. The runtime sets `injector`.
    """

    injector: FaultInjector

    def __init__(
        self,
        servers: Mapping[str, Server],
        clients: Mapping[str, Client],
        reports: RuntimeEventQueue,
        clock: MonotonicClock,
        loop: asyncio.AbstractEventLoop,
        machines: Machines,
        memory: bool,
    ) -> None:
        super().__init__(servers)
        self.error: BaseException | None = None
        """The error that ends the run."""
        self.closed = False
        self.nodes: Mapping[str, Server | Client] = {**servers, **clients}
        self.links = LocalLinks(self.nodes, machines.network)
        self._clients = clients
        self._reports = reports
        self._clock = clock
        self._loop = loop
        self._machines = machines
        self._network = machines.network
        self._fetches_memory = memory  # Whether the fault model inspects the nodes before it allows a fault.
        self._is_frozen = False
        self._deferred_frames: list[tuple[Server, Port | Reached | RoleChanged]] = []
        """Frames that servers sent before they froze. They are handled after the thaw."""
        self.responders: dict[int, str] = {}
        """The server whose message completed each operation, by its number."""
        self.roles: list[tuple[int, str, str]] = []
        """Each change of a role: the time, the server, and the new role."""
        self._watched: tuple[Watched, ...] = ()
        self._starting: set[str] = set()  # Servers whose process exists, but that have not been sent `Start`.
        self._ready: list[Server] = []  # Servers that have sent their port, and wait for `Start`.
        self._begun = False  # True once all servers have sent their first port.

    @property
    def now(self) -> int:
        """Time since the start of the run, nanoseconds."""
        return self._clock.now

    @property
    def all_started(self) -> bool:
        """Whether every server that was started has come up."""
        return not self._starting

    @contextmanager
    def standstill(self) -> Iterator[None]:
        """Freeze all running, unpaused servers for the duration of the block, and fetch their state."""
        if self._is_frozen:
            yield
            return
        self._is_frozen = True
        frozen_servers = [server for server in self.states.values() if server.up and not server.blocked]
        for server in frozen_servers:
            server.send(Freeze(self._fetches_memory))

        for server in frozen_servers:
            with self._handling_server_failure(server):
                self._receive_state(server)
        self.take_counts()
        try:
            yield
        finally:
            self._is_frozen = False
            self.refresh_watch()
            for server in frozen_servers:
                if server.up:
                    server.send(Thaw())

    def take_counts(self) -> None:
        """Add to each fault's effect the packets and client messages that it has affected since the last call."""
        self._add_counts(self._network.take_counts())
        for client in self._clients.values():
            self._add_counts(client.local.take_counts())

    def refresh_watch(self) -> None:
        """Send every node the trigger events to watch for, if they have changed."""
        candidates = dict.fromkeys(_watched(armed, self.injector.effects) for armed in self.injector.armed)
        active = tuple(event for event in candidates if event is not None)
        if active != self._watched:
            self._watched = active
            for node in self.nodes.values():
                if node.up:
                    node.send(Watch(active))

    def call(self, delay: int, function: Callable[..., None], *arguments: object) -> None:
        """Call the function after `delay` nanoseconds."""
        self._loop.call_later(delay / SECOND, self.guarded, function, *arguments)

    def guarded(self, function: Callable[..., None], *arguments: object) -> None:
        """Run a loop callback. A ContractError ends the run, and new reports wake the runtime."""
        try:
            function(*arguments)
            self.refresh_watch()
        except ContractError as error:
            self.fail(error)
        if self._reports:
            self.wake()

    def wake(self) -> None:
        """Stop the event loop, so that the runtime can handle reports and errors."""
        if not self.closed:
            self._loop.stop()

    def fail(self, error: BaseException) -> None:
        """End the run with this error, unless one came before."""
        self.error = self.error or error
        self.wake()

    # Fault primitives

    def start(self, name: str) -> None:
        """Start a server's process. It counts as up once it has sent its port and been sent its peers' addresses."""
        server = self.states[name]
        if server.lost:
            return
        with self._handling_server_failure(server):
            super().start(name)
            self._starting.add(name)
            self._loop.add_reader(server.channel.fileno(), self.guarded, self._receive_frames, server)

    def kill(self, name: str, family: Family) -> None:
        """Kill a server's process. Its successor applies the fault family's effect to the disk."""
        if self.states[name].running:
            self._loop.remove_reader(self.states[name].channel.fileno())
        super().kill(name, family)
        self._starting.discard(name)
        self.roles.append((self.now, name, ""))

    def pause(self, name: str) -> None:
        with self._handling_server_failure(self.states[name]):
            super().pause(name)

    def resume(self, name: str) -> None:
        with self._handling_server_failure(self.states[name]):
            super().resume(name)

    def drift(self, name: str, gain: int) -> None:
        self.states[name].send(Drift(gain))

    def jump(self, name: str, step: int) -> None:
        self.states[name].send(Jump(step))

    # Events of clients

    def on_client_completion(
        self, op: Invocation, outcome: Outcome, value: Value, error: str | None, server: str
    ) -> None:
        """A client has completed an operation, after a message from `server` if that is not empty."""
        if op.operation < 0:  # An administrative operation, which the injector started.
            self.injector.record_admin_outcome(op, outcome, value, error)
        else:
            if server:
                self.responders[op.operation] = server
            self._reports.append(Completed(op.operation, outcome, value, error))
            self.wake()

    def on_client_trigger(self, name: str, moment: TriggerEvent, type_: str) -> None:
        """Handle a watched trigger event at a client."""
        self.injector.fire(moment, type_, self.nodes[name])
        self.refresh_watch()
        if self._reports:
            self.wake()

    # Events of servers

    def _receive_frames(self, server: Server) -> None:
        with self._handling_server_failure(server):
            while server.running and server.channel.poll():
                self._handle_frame(server, server.receive())

    @contextmanager
    def _handling_server_failure(self, server: Server) -> Iterator[None]:
        """Handle the loss of a server's host, or an unexpected exit, inside the block.

        A server on a lost host stays down. An exit that a fault explains is reported, and the injector handles the
        restart. Other exits are errors, as are both cases before the run has begun.
        """
        try:
            yield
        except HostLostError as error:
            if not self._begun:
                raise ContractError(str(error)) from None
            self.kill(server.name, "kill")
            server.lost = True
            self._reports.append(HostLost(server.name, str(error)))
            self.wake()
        except ServerExitedError as error:
            if not self._begun or not self.injector.exit_ignore_reason(server.name):
                raise
            ignore_reason = self.injector.exited(server.name)
            self._reports.append(Crashed(server.name, str(error), ignore_reason, origin=error.origin, log=error.log))
            self.wake()

    def _handle_frame(self, server: Server, frame: Port | Reached | RoleChanged | State) -> None:
        match frame:
            case Port(port):
                self._on_port(server, port)
            case Reached(moment, event, role):
                server.role = role
                self.injector.fire(moment, event, server)
                self.refresh_watch()
                server.send(Thaw())
            case RoleChanged(role):
                self.roles.append((self.now, server.name, role))
            case State():
                raise ContractError(f"{server.name} sent its state without a request")

    def _on_port(self, server: Server, port: int) -> None:
        """Start a server that has sent its port. At startup, wait for all servers, and then start the run's clock."""
        server.port = port
        self._ready.append(server)
        if not self._begun and len(self._ready) < len(self.states):
            return
        if not self._begun:
            self._clock.origin = time.monotonic_ns()
            self._begun = True
        for ready_server in self._ready:
            self._begin(ready_server)
        self._ready.clear()
        if self.all_started:
            self.wake()

    def _begin(self, server: Server) -> None:
        """Exchange addresses between a server and its peers, send it the active link faults, and start its node."""
        server.send(SetPeers({name: self._route(server, other) for name, other in self.nodes.items()}))
        self.links.resend_active_faults(server)
        for other in self.nodes.values():
            if other is not server and other.up:
                other.send(SetPeers({server.name: self._route(other, server)}))
        server.send(Start(self._machines.to_server_time(server.name, self._clock.origin)))
        server.send(Watch(self._watched))
        server.up = True
        self._starting.discard(server.name)

    def _route(self, src: Server | Client, dst: Server | Client) -> SocketAddress:
        return self._network.route(src.name, dst.name, (dst.address, dst.port))

    def _receive_state(self, server: Server) -> None:
        """Receive a server's `State`. Earlier frames are queued, and handled later."""
        while not isinstance(frame := server.receive(), State):
            self._deferred_frames.append((server, frame))
            self._loop.call_soon(self.guarded, self._handle_deferred_frame)
        server.update_state(frame)
        self._add_counts(frame.counts)

    def _handle_deferred_frame(self) -> None:
        if self._deferred_frames:
            server, frame = self._deferred_frames.pop(0)
            if server.up:
                self._handle_frame(server, frame)

    def _add_counts(self, counts: Mapping[int, int]) -> None:
        for unit, count in counts.items():
            self.injector.effects[unit].count += count


def _watched(armed: ArmedFault, effects: Mapping[int, Effect]) -> Watched | None:
    """Return the event that nodes must report for an armed fault, or None if there is currently none."""
    trigger = armed.trigger
    # The injector itself sees other faults start and stop. A trigger that `follows` a fault is idle until that begins.
    if trigger.moment in ("start", "stop") or (trigger.follows is not None and trigger.follows not in effects):
        return None
    # Nodes cannot evaluate a selector such as `unit:3` (the targets of fault 3). So all nodes ("") report the event,
    # and the injector filters.
    injector_selects = ":" in trigger.node or trigger.node == "followers"
    return Watched(trigger.moment, trigger.type, trigger.after, "" if injector_selects else trigger.node)
