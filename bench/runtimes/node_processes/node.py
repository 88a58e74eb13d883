"""Runs a Python node on an event loop: implements its handlers, timers, storage and links in real time.

../nodes/interpreter.py decides when a handler's outputs take effect. This module carries them out with sockets, asyncio
timers and `fdatasync`. If a fault waits for an event, `on_trigger` blocks until the node may continue.

Servers run in separate processes (host.py), and clients in Splitbrain's process.
"""

import asyncio
import socket
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome, Value
from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.nemesis.fault import Effect, Fault, TriggerEvent
from splitbrain.support.units import SECOND
from splitbrain.systems.codec import Codec
from splitbrain.systems.node import Message
from splitbrain.systems.storage import Disk

from ..crashes.crash import handler_error
from ..nodes.clock import MonotonicClock
from ..nodes.host import SEND, SET_TIMER, Handler, Host, Outputs
from ..nodes.interpreter import Interpreter, type_of
from ..nodes.links import Link, Parcel
from ..processes.networks.framing import MESSAGE_LIMIT_BYTES, Incoming, Outgoing, SocketAddress, new_socket
from ..processes.networks.valve import PACING_DURATION_NS
from .disk import FileDisk


class Watched(NamedTuple):
    """An event that a `Trigger` (nemesis/fault.py) waits for. `nodes` is "", `primaries` or a list of names."""

    event: TriggerEvent
    type: str  # See `type_of`. "" matches any type.
    after: int  # Events before this time do not count.
    nodes: str


class Transport(Protocol):
    """A one-way transport to another node."""

    def set_address(self, address: SocketAddress) -> None: ...
    def send(self, data: bytes) -> None: ...
    def close(self) -> None: ...


@dataclass(frozen=True)
class LinkGuarantees:
    """The link guarantees of a deployment (systems/system.py: FaultModel). `root` seeds the random link faults."""

    root: int
    fifo: bool
    reliable: bool


class LocalNode(Interpreter):
    """One node. `on_error` receives a handler's error.

    `on_completion` receives the result of a client's operation, and the sender of the message that completed it, if
    any.
    """

    def __init__(
        self,
        host: Host,
        codec: Codec,
        links: LinkGuarantees,
        clock: MonotonicClock,
        loop: asyncio.AbstractEventLoop,
        *,
        on_trigger: Callable[[TriggerEvent, str], None],
        on_error: Callable[[ContractError], None],
        on_completion: Callable[[Invocation, Outcome, Value, str | None, str], None] | None = None,
        after_handler: Callable[[], None] = lambda: None,
    ) -> None:
        self.host = host
        self._watched: tuple[Watched, ...] = ()
        self._codec = codec
        self._guarantees = links
        self._clock = clock
        self._loop = loop
        self._on_trigger = on_trigger
        self._on_error = on_error
        self._on_completion = on_completion
        self._on_handler_end = after_handler
        self._sender = ""
        # Both by peer name. A `Link` holds one direction's faults, and a `Transport` carries the bytes.
        self._incoming: dict[str, Link] = {}
        self._outgoing: dict[str, Transport] = {}
        self._connections: set[Incoming] = set()
        self._server: asyncio.Server | None = None
        self._new_socket: Callable[[], socket.socket] = new_socket
        self._secret = b""
        self._timers: dict[int, tuple[asyncio.TimerHandle, str, int]] = {}
        """The handle, name and due time of each timer, by its *ticket*: an id that is new each time a timer is set."""
        self._syncing = False
        self._sequence = 0  # Numbers the messages that are sent on faulty links.
        self._effects: dict[int, Effect] = {}

    async def listen(self, address: str, new_socket: Callable[[], socket.socket], secret: bytes) -> int:
        """Listen on a free port for peers that know the secret, and return the port. `new_socket` creates sockets."""
        name, connections = self.host.name, self._connections
        self._new_socket = new_socket
        self._secret = secret
        listening = new_socket()
        listening.bind((address, 0))
        self._server = await self._loop.create_server(
            lambda: Incoming(name, self.deliver, connections, secret), sock=listening
        )
        port: int = self._server.sockets[0].getsockname()[1]
        return port

    def set_peers(self, addresses: Mapping[str, SocketAddress]) -> None:
        """Learn where these nodes can be reached from now on."""
        for name, endpoint in addresses.items():
            if name not in self._outgoing:
                self.add_peer(name, Outgoing(self._loop, self.host.name, name, self._new_socket, self._secret))
            self._outgoing[name].set_address(endpoint)

    def add_peer(self, name: str, transport: Transport) -> None:
        """Register the transport to another node, and create the links in both directions."""
        self._outgoing[name] = transport
        ordered, reliable = self._guarantees.fifo, self._guarantees.reliable
        self.host.links[name] = Link(self.host.name, name, ordered=ordered, reliable=reliable)
        self._incoming[name] = Link(name, self.host.name)

    def start(self) -> None:
        """Boot the node in its next epoch, with fresh memory. Results of earlier operations are dropped."""
        self.host.stop()
        self.host.open = None  # The number of a client's pending operation.
        self._syncing = False
        self._boot(self.host)

    def restart_empty(self) -> None:
        """Reboot a client with an empty disk."""
        self.host.disk = Disk()
        self.start()

    def invoke(self, op: Invocation) -> None:
        """Start an operation on a client."""
        self._invoke(self.host, op)

    def close(self) -> None:
        """Stop, and close all connections."""
        self.host.stop()
        if self._server is not None:
            self._server.close()
        for outgoing in self._outgoing.values():
            outgoing.close()
        for incoming in tuple(self._connections):
            incoming.close()
        for handle, _, _ in self._timers.values():
            handle.cancel()

    # Faults

    def cut(self, src: str, dst: str, unit: int) -> None:
        """Drop the messages on an outgoing link, or on an incoming link unless links are reliable."""
        effect = self._effects.setdefault(unit, Effect(unit=unit, family="partition"))
        if src == self.host.name:
            self.host.links[dst].cut(effect)
        elif not self._guarantees.reliable:
            self._incoming[src].cut(effect)

    def disturb(self, src: str, dst: str, fault: Fault) -> None:
        """Lose, duplicate, delay or keep back messages on a link that leaves this node."""
        if src == self.host.name:
            effect = self._effects.setdefault(fault.unit, Effect(unit=fault.unit, family=fault.family))
            self.host.links[dst].disturb(fault, effect)

    def restore(self, src: str, dst: str, unit: int) -> None:
        """End a fault on one of this node's links, and send the messages that it held."""
        if src != self.host.name:
            self._incoming[src].restore(unit)
            return
        link = self.host.links[dst]
        # A rule begins with its fault, which may limit the rate at which held messages are released.
        bandwidth = link.rules[unit][0].bandwidth if unit in link.rules else 0
        sent_bytes = 0
        for parcel in link.restore(unit):
            if link.cuts and link.reliable:
                link.drop(parcel)  # Another fault still cuts the link. On a reliable link, this holds the message.
            else:
                _, message, path, _ = parcel
                data = self._codec.encode(message, path)
                delay = min(PACING_DURATION_NS, sent_bytes * SECOND // bandwidth) if bandwidth else 0
                self._transmit(link, data, delay)
                sent_bytes += len(data)

    def take_counts(self) -> dict[int, int]:
        """Return and reset the effect count of each fault."""
        counts = {unit: effect.count for unit, effect in self._effects.items() if effect.count}
        for unit in counts:
            self._effects[unit].count = 0
        return counts

    def watch(self, watched: Sequence[Watched]) -> None:
        """Replace the set of trigger events to report."""
        triggers = {trigger.event for trigger in watched}
        # `host.role` may be stale, and only a change from now on must fire the trigger.
        if "role" in triggers and "role" not in self._triggers:
            self.host.role = self.host.believes() if self.host.up else ""
        self._watched, self._triggers = tuple(watched), triggers

    def drift(self, gain: int) -> None:
        """Have the node's clock, and its timers, run faster by parts per billion from now on."""
        host = self.host
        clock = host.use_faulty_clock()
        now = self._clock.now
        # `passes` converts a real duration to the node's clock, and `takes` converts it back.
        remaining_by_ticket = {ticket: clock.passes(due - now) for ticket, (_, _, due) in self._timers.items()}
        clock.set_drift(gain)
        for ticket, time_left in remaining_by_ticket.items():
            handle, name, _ = self._timers[ticket]
            handle.cancel()
            self._set_timer(name, ticket, clock.takes(time_left))

    def jump(self, step: int) -> None:
        """Step the node's clock by this many nanoseconds."""
        self.host.use_faulty_clock().step += step

    # Events

    def deliver(self, src: str, data: bytes) -> None:
        """Hand the node a message that has arrived."""
        host = self.host
        if not host.parts:  # The node is down.
            return
        try:
            path, message = self._codec.decode(data)
            link = self._incoming[src]
            if link.cuts:
                link.drop((0, message, path, 0))  # Only counts it, so the sequence number and send time are unused.
                return
            self._fire("deliver", message, host)
            part = host.parts[path]
            handler = part.handlers[type(message)]
        except ContractError as error:
            self._on_error(error)
        except KeyError:
            name = f"{src} sent {host.name} a message"
            self._on_error(ContractError(f"{name} for the nested node {path!r} that it does not handle"))
        else:
            self._handle(host, handler, part.instance, part.context, src, message)
            self._sender = src
            self._settle(host, message)
            self._sender = ""

    def _timer_due(self, ticket: int) -> None:
        _, name, _ = self._timers.pop(ticket)
        self._expire(self.host, name, ticket)

    def _handle(self, host: Host, function: Handler, *arguments: Any) -> None:
        try:
            function(*arguments)
        except Exception as error:
            host.write_traceback(error)
            name = getattr(function, "__qualname__", str(function))
            failure = handler_error(host.name, name, self._clock.now, error)
            failure.__cause__ = error
            self._on_error(failure)

    def _after_handler(self, host: Host, event: object) -> None:
        if isinstance(host.disk, FileDisk):
            host.disk.flush()
        self._on_handler_end()
        if self._triggers:
            self._report_role_change(host)

    def _start_sync(self, host: Host, mark: int) -> None:
        if not self._syncing:
            self._sync_waiting_handlers()

    def _sync_waiting_handlers(self) -> None:
        """Start syncing all writes so far. One sync runs at a time, and serves all requests since the previous one."""
        host, disk = self.host, self.host.disk
        requests = sum(entry.waiting for entry in host.held)
        self._syncing = requests > 0
        if not requests:
            return
        epoch, mark = host.epoch, disk.mark()

        def finish(sync: asyncio.Future[None] | None = None) -> None:
            if sync is not None:
                sync.result()  # A failure goes to the loop's exception handler, and the outputs stay held.
            self._synced(host, epoch, mark, requests)
            if host.epoch == epoch:
                self._sync_waiting_handlers()

        if isinstance(disk, FileDisk):
            self._loop.run_in_executor(None, disk.sync_file).add_done_callback(finish)
        else:
            self._loop.call_soon(finish)

    def _emit(self, host: Host, outputs: Outputs) -> None:
        for kind, *fields in outputs:
            if kind == SEND:
                self._send(*fields)
            elif kind == SET_TIMER:
                name, ticket, delay = fields
                self._set_timer(name, ticket, host.true_delay(delay))
            else:
                self._complete(host, *fields)

    def _send(self, link: Link, message: Message, path: str, class_counter: list[int]) -> None:
        """Send a message to the nested node `path` of a peer, applying the link's faults."""
        class_id, sent_count = class_counter  # Per message class and link. Both seed the message's random faults.
        class_counter[1] = sent_count + 1
        try:
            data = self._codec.encode(message, path)
        except ContractError as error:
            self._on_error(ContractError(f"{self.host.name}: {error}"))
            return
        if len(data) >= MESSAGE_LIMIT_BYTES:
            self._on_error(ContractError(f"{self.host.name}: a {type_of(message)} of {len(data):,} bytes is too long"))
            return
        if not link.faulty:
            self._transmit(link, data, 0)
            return

        self._sequence += 1
        parcel: Parcel = (self._sequence, message, path, self._clock.now)
        delays = link.copies(parcel, type_of(message), class_id, sent_count, self._guarantees.root)
        if isinstance(delays, str):  # It was dropped or held.
            return
        delay, *duplicate_delays = delays
        for extra in (0, *duplicate_delays):
            self._transmit(link, data, delay + extra)

    def _transmit(self, link: Link, data: bytes, delay: int) -> None:
        send = self._outgoing[link.dst].send
        if link.ordered:
            now = self._clock.now
            delay = link.in_order(now + delay) - now
        if delay > 1:  # `in_order` may add a nanosecond just to break a tie.
            self._loop.call_later(delay / SECOND, send, data)
        else:
            send(data)

    def _set_timer(self, name: str, ticket: int, delay: int) -> None:
        handle = self._loop.call_later(delay / SECOND, self._timer_due, ticket)
        self._timers[ticket] = (handle, name, self._clock.now + delay)

    def _report_completion(
        self, host: Host, op: Invocation, outcome: Outcome, output: Value, error: str | None
    ) -> None:
        if self._on_completion is not None:
            self._on_completion(op, outcome, output, error, self._sender)

    def _report_trigger(self, trigger: TriggerEvent, type_: str, host: Host) -> None:
        for watched in self._watched:
            if watched.event == trigger and watched.type in ("", type_) and self._matches_time_and_node(watched):
                self._on_trigger(trigger, type_)
                return

    def _log_event(self, kind: str, host: Host, subject: object) -> None:
        """Do nothing, because a real-time run has no event log."""

    def _matches_time_and_node(self, trigger: Watched) -> bool:
        host = self.host
        if self._clock.now < trigger.after:
            return False
        if trigger.nodes == "primaries":
            return not host.is_client and host.up and host.believes() in PRIMARY_ROLES
        return not trigger.nodes or host.name in [name.strip() for name in trigger.nodes.split(",")]
