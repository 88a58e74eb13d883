"""The network of a Maelstrom test: carries JSON messages between nodes, clients and services such as `lin-kv`.

When n1 prints `{"src": "n1", "dest": "n2", "body": {"type": "vote"}}`:

1. `route_output` parses the line.
2. `send` applies the faults of the link from n1 to n2, chooses a latency, and sets a timer.
3. The timer calls `_deliver`, which writes the message to the standard input of n2.

A fault may wait for an event, such as "n1 sends a vote". `injector.armed` lists the waiting faults. `injector.fire`
reports an event, and so may start one of them. Events for the runner, such as completions, go to `reports`.
"""

import zlib
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from itertools import count
from typing import Any, Final

import msgspec

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.nemesis.cluster.primitives import Time
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.nemesis.injection.moments import Moments

from ..actions import Crashed, MomentCame, RuntimeEventQueue
from ..activity import Activity
from ..crashes.crash import CrashError, describe_exit_code, error_or_tail_of, origin_of_exit
from ..nodes.links import Link, Parcel, log_uniform, pick
from .clients import Client, ResponseTracker, clients_of
from .flood import FloodLimit
from .links import Links
from .node import Message, Node, parse_message
from .requests import Body, type_of
from .services import Service
from .unresponsive_nodes import UnresponsiveNodes

LEADER_WINDOW_REQUESTS: Final = 12
"""A node that sent more than half of this many recent inter-node requests is considered the leader.

In a five-node cluster, a new leader's vote requests and first heartbeat are enough.
"""


class Router:
    """Routes messages, and reports trigger events to `injector`, which the runtime sets.

    `setup` returns the messages that a node receives at startup, each after it has replied to the previous one. Without
    faults, the latency between nodes, or to a service, ranges from `slowest / 10` to `slowest` nanoseconds. Client
    messages have no latency, so that responses are as fresh as possible.
    """

    injector: FaultInjector
    moments: Moments | None = None
    """Set during a walk."""
    flood: FloodLimit | None = None
    """None in real mode, where the CPU limits the message rate."""

    def __init__(
        self,
        nodes: Mapping[str, Node],
        clients: int,
        services: Mapping[str, Service],
        *,
        responses: ResponseTracker,
        setup: Callable[[str], Sequence[Body]],
        slowest: int,
        seed: int,
        timers: Time,
        reports: RuntimeEventQueue,
        trace: bool,
    ) -> None:
        self.clients = {client.name: client for client in clients_of(clients, tuple(nodes), self._send_request)}
        self.sent = 0
        self.sent_between_nodes = 0
        self.unresponsive_nodes = UnresponsiveNodes()
        self.last_peer_message_at = -1
        """The time of the last message between two nodes (nanoseconds), or -1."""
        self.trace: list[dict[str, Any]] | None = [] if trace else None
        self._recent_requesters: deque[Node] = deque(maxlen=LEADER_WINDOW_REQUESTS)
        self._nodes = nodes
        self._services = services
        self._responses = responses
        self._setup = setup
        self._setup_client = f"c{clients}"  # One more client name, which only sends `init` and `topology`.
        self._delays = log_uniform(max(1, slowest // 10), slowest) if slowest else ()
        self._seed = seed
        self._timers = timers
        self._reports = reports
        self._parcel_numbers = count()
        self._msg_ids = count(1)
        self._network_ids = count()
        self._keys: dict[tuple[str, str, str], list[int]] = {}
        """[identity hash, number sent] by (source, destination, type). These key a message's random draws."""
        self.links = Links((*self.clients, self._setup_client), (*nodes, *services), self._release)

    @property
    def now(self) -> int:
        return self._timers.now

    def activity(self) -> Activity:
        activity = Activity()
        for (src, dst, _), (_, sent) in self._keys.copy().items():
            activity.messages[src, dst] += sent
        return activity

    # Messages

    def route_output(self, node: Node, lines: Sequence[bytes]) -> None:
        """Route the messages in a node's output. Raise ContractError for an invalid one."""
        for line in lines:
            message = parse_message(line, node.name)
            for name in (message.src, message.dest):
                if name not in self.links:
                    sent = f"{node.name} sent a message from {message.src!r} to {message.dest!r}"
                    raise ContractError(f"{sent}, but {name!r} is not a known node, client or service")
            if message.dest == self._setup_client:
                self._handle_setup_reply(node, message.body)
            else:
                self.send(message.src, message.dest, message.body)

    def send(self, src: str, dst: str, body: Body) -> None:
        """Apply the link's faults to a message, and schedule its delivery unless it is dropped or held."""
        type_ = type_of(body)
        sender = self._nodes.get(src)
        if self.injector.armed and sender is not None:
            self.injector.fire("before_send", type_, sender)

        # Count the message. `sender` is None for a client or a service.
        if self.flood is not None and sender is not None:
            self.flood.count_message(src, type_, self.now)

        self.sent += 1
        if src not in self.clients and dst not in self.clients:
            self.sent_between_nodes += 1
        if sender is not None and dst in self._nodes and src != dst:
            self.last_peer_message_at = self.now
            if "in_reply_to" not in body:
                self._infer_leader(sender)
        moments = self.moments if src != dst and self._services.keys().isdisjoint((src, dst)) else None
        if moments and moments.record_send(src, dst, self.now, not self.links.link(src, dst).cuts):
            self._reports.append(MomentCame())

        # Seed the random choices with the message's link, type and number, so that other messages do not affect them.
        link = self.links.link(src, dst)
        key = self._keys.get((src, dst, type_))
        if key is None:
            key = self._keys[src, dst, type_] = [zlib.crc32(f"{src} {dst} {type_}".encode()), 0]

        identity, number = key
        key[1] = number + 1
        # A parcel is (sequence number, body, nested node path, send time). Programs have no nested nodes.
        parcel = (next(self._parcel_numbers), body, "", self.now)
        delays = link.copies(parcel, type_, identity, number, self._seed) if link.faulty else [0]
        if isinstance(delays, str):  # A fault has stopped the message, and the result is "drop" or "hold".
            self._add_trace_event(delays, link, body, self.now)
            return

        is_instant = self.links.involve_client(src, dst) or not self._delays
        latency = 0 if is_instant else pick(self._delays, identity, number, self._seed)
        # Schedule each copy. `delays` has the original's extra delay, then each duplicate's delay after the original.
        for duplicate_delay in (0, *delays[1:]):
            self._timers.call(latency + delays[0] + duplicate_delay, self._deliver, link, parcel)
        if self.injector.armed and sender is not None:
            self.injector.fire("after_send", type_, sender)

    def _infer_leader(self, node: Node) -> None:
        """Count a node's request to another node, and update the inferred leader."""
        self._recent_requesters.append(node)
        if not node.is_leader and 2 * self._recent_requesters.count(node) > LEADER_WINDOW_REQUESTS:
            for other in self._nodes.values():
                other.is_leader = other is node
            self.injector.fire("role", node.believes(), node)

    def _deliver(self, link: Link, parcel: tuple[int, Body, str, int]) -> None:
        _, body, _, sent_at = parcel
        dst = link.dst
        if link.cuts:  # A partition also stops messages in flight.
            self._add_trace_event(link.drop(parcel), link, body, sent_at)
        elif dst in self._services:
            self._add_trace_event("deliver", link, body, sent_at)
            reply = self._services[dst].respond(link.src, body)
            self.send(dst, link.src, {**reply, "in_reply_to": body.get("msg_id")})
        elif dst in self.clients:
            self._add_trace_event("deliver", link, body, sent_at)
            self.unresponsive_nodes.record_response(body.get("in_reply_to"))
            self._handle_client_reply(self.clients[dst], link.src, body)
        elif dst in self._nodes:
            node = self._nodes[dst]
            if self.injector.armed and node.up and not node.blocked:
                self.injector.fire("deliver", type_of(body), node)  # This may kill the node.

            self._add_trace_event("deliver" if node.up else "drop", link, body, sent_at)
            if node.up and link.src in self.clients:
                self.unresponsive_nodes.record_request(dst, body.get("msg_id"), self.now)

            # A node may call a service before it replies to `init`.
            if node.is_initialized or link.src in self._services:
                self._write(node, link.src, body)
            elif node.up:
                node.early_messages.append((link.src, body))

    def _write(self, node: Node, src: str, body: Body) -> None:
        node.write(msgspec.json.encode(Message(src, node.name, body, next(self._network_ids))) + b"\n")

    def _release(self, link: Link, parcel: Parcel) -> None:
        self._timers.call(0, self._deliver, link, parcel)

    def _add_trace_event(self, kind: str, link: Link, body: Body, sent: int) -> None:
        if self.trace is not None:
            self.trace.append(
                {"time": self.now, "kind": kind, "src": link.src, "dst": link.dst, "sent": sent, "type": type_of(body)}
                | {"fields": {name: value for name, value in body.items() if name != "type"}}
            )

    # Clients

    def _send_request(self, client: Client, op: Invocation) -> None:
        body = self._responses.begin_request(client, op, next(self._msg_ids))
        if self.flood is not None:
            self.flood.count_request(self.now)
        self.injector.fire("invoke", op.f, client)
        # A final read names its node in its input. Other requests rotate through the client's nodes.
        names_node = isinstance(op.input, str) and op.input in self._nodes
        self.send(client.name, str(op.input) if names_node else client.next_server(), body)

    def _handle_client_reply(self, client: Client, src: str, body: Body) -> None:
        completion = self._responses.handle_reply(client, src, body, self.now)
        if completion is not None:
            op, events = completion
            self._reports += events
            self.injector.fire("complete", op.f, client)

    # Nodes

    def begin_setup(self, node: Node) -> None:
        """Begin to set up a node that has just been started."""
        node.pending_setup = [dict(body) for body in self._setup(node.name)]
        self._send_next_setup(node)

    def _send_next_setup(self, node: Node) -> None:
        if node.pending_setup:
            node.pending_setup[0]["msg_id"] = next(self._msg_ids)
            self._write(node, self._setup_client, node.pending_setup[0])
        else:
            node.ready = True

    def _handle_setup_reply(self, node: Node, body: Body) -> None:
        """Handle a node's reply to a setup message, and send the next one."""
        if not node.pending_setup:
            return
        setup = node.pending_setup[0]
        reply_type = type_of(body)
        if reply_type == f"{setup['type']}_ok":
            del node.pending_setup[0]
            self._send_next_setup(node)
            for src, early in node.finish_init():
                self._write(node, src, early)
        elif reply_type == "error" or body.get("in_reply_to") == setup["msg_id"]:
            raise ContractError(f"{node.name} responded to {setup['type']} with {body}: expected {setup['type']}_ok")

    def report_crash(self, node: Node, code: int | None, *, is_child: bool = False) -> None:
        """Report a node that has failed, or whose output has ended. Raises ContractError if it was not set up yet."""
        was_ready = node.ready
        ignore_reason = self.injector.exited(node.name)  # The fault type that explains the exit, or "".
        event = "had a process that crashed" if is_child else "exited unexpectedly"
        ended = "closed its standard output" if code is None else f"{event} {describe_exit_code(code)}"
        error = error_or_tail_of(node.log)
        origin = origin_of_exit(code, node.log)
        if not was_ready:
            raise CrashError(
                f"{node.name} {ended} before it responded to {node.pending_setup_type}: {error}", origin, node.name
            )
        self._reports.append(
            Crashed(node.name, f"{node.name} {ended}", ignore_reason, details=f": {error}", origin=origin)
        )
