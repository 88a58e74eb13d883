"""Starts, stops and disturbs Maelstrom's nodes, and is the network between them, in real time."""

import heapq
import select
import zlib
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import count
from typing import Any, Final

import msgspec

from ....errors import ContractError
from ....histories.event import Invocation
from ....nemesis.family import Family
from ....nemesis.fault import Effect, Fault
from ....nemesis.injector import AGAIN, Faults
from ....support.units import SECOND
from ..actions import Crashed, Reports
from ..crash import cause_of, ending
from ..machine.resource_faults import ResourceFaults
from ..machine.workspace import Workspace
from ..nodes.clock import MonotonicClock
from ..nodes.links import Link, log_uniform, pick
from .clients import Answers, Client
from .links import Links
from .node import Message, Node, parsed
from .requests import Body, type_of
from .services import Service
from .silence import Silence

LATEST: Final = 12
"""Among so many requests between nodes, whoever has made more than half of them leads. A new leader of five is known by
its first heartbeat, after the votes that it has asked for."""
LONGEST: Final = 60.0
"""Seconds that are waited at once, at most."""


class MaelstromControls:
    """Starts and stops nodes, and carries their messages. `reports` is what the runner must know.

    `setup` are the bodies of the messages that a node gets when it starts, from `starter`, each after the reply to the
    one before. `slowest` is how long a message between nodes, or to a service, takes at most without a fault
    (nanoseconds), a tenth of it at least. Clients are beside their nodes: what they see is not older than it must be.
    """

    def __init__(
        self,
        nodes: Mapping[str, Node],
        clients: Mapping[str, Client],
        services: Mapping[str, Service],
        *,
        answers: Answers,
        setup: Callable[[str], Sequence[Body]],
        starter: str,
        slowest: int,
        root: int,
        clock: MonotonicClock,
        workspace: Workspace,
        trace: bool,
    ) -> None:
        self.reports = Reports()
        self._hampered = ResourceFaults()
        self.sent = 0
        self.between = 0
        self.silence = Silence()
        self.spoke = -1
        """When a node has last sent another one anything (nanoseconds)."""
        self.trace: list[dict[str, Any]] | None = [] if trace else None
        self._asking: deque[Node] = deque(maxlen=LATEST)
        self._nodes = nodes
        self._clients = clients
        self._services = services
        self._answers = answers
        self._setup = setup
        self._starter = starter
        self._delays = log_uniform(max(1, slowest // 10), slowest) if slowest else ()
        self._root = root
        self._clock = clock
        self._workspace = workspace
        self._timers: list[tuple[int, int, Callable[..., None], tuple[object, ...]]] = []
        self._order = count()
        self._numbers = count(1)
        self._identities = count()
        self._keys: dict[tuple[str, str, str], list[int]] = {}
        self._links = Links((*clients, starter), (*nodes, *services))
        ends: Mapping[str, Node | Client] = {**nodes, **clients}
        for name, end in ends.items():
            end.links = self._links.from_one(name, ends)

    @property
    def now(self) -> int:
        return self._clock.now

    def attach(self, faults: Faults[Any]) -> None:
        """Tell `faults` of the moments that triggers wait for."""
        self._faults = faults

    @contextmanager
    def standstill(self) -> Iterator[None]:
        """Messages stand still while a fault begins: nobody else carries them."""
        yield

    # Time

    def wait(self, until: int | None) -> None:
        """Carry messages, up to that time, or until there is something to be reported."""
        while not self.reports:
            self.step(until)
            if until is not None and self.now >= until:
                return

    def step(self, until: int | None) -> None:
        """Do what is due and take in what was written, once; at most up to that time."""
        while self._timers and self._timers[0][0] <= self.now:
            _, _, function, arguments = heapq.heappop(self._timers)
            function(*arguments)
            if self.reports:
                return
        due = [time for time in (until, self._timers[0][0] if self._timers else None) if time is not None]
        left = (min(due) - self.now) / SECOND if due else LONGEST
        up = [node for node in self._nodes.values() if node.up]
        writing = [node.writes for node in up if node.unwritten]
        reads, writes, _ = select.select([node.reads for node in up], writing, [], min(max(left, 0), LONGEST))
        for node in up:
            if node.up and node.writes in writes:
                node.flush()
            if node.up and node.reads in reads:
                self._hear(node)

    def call(self, delay: int, function: Callable[..., None], *arguments: object) -> None:
        """Call the function after `delay` nanoseconds."""
        heapq.heappush(self._timers, (self.now + delay, next(self._order), function, arguments))

    # Messages

    def _hear(self, node: Node) -> None:
        """Take in what a node has written."""
        lines = node.read()
        if lines is None:
            self._crashed(node)
            return
        for line in lines:
            message = parsed(line, node.name)
            for name in (message.src, message.dest):
                if name not in self._links:
                    sent = f"{node.name} sent a message from {message.src!r} to {message.dest!r}"
                    raise ContractError(f"{sent}, but {name!r} is nobody's name")
            if message.dest == self._starter:
                self._go_on(node, message.body)
            else:
                self.send(message.src, message.dest, message.body)

    def send(self, src: str, dst: str, body: Body) -> None:
        """Send a message on its way, whatever becomes of it."""
        type_, end = type_of(body), self._nodes.get(src)
        if self._faults.armed and end is not None:
            self._faults.fire("before_send", type_, end)
        self.sent += 1
        self.between += src not in self._clients and dst not in self._clients
        if end is not None and dst in self._nodes and src != dst:
            self.spoke = self.now
            if "in_reply_to" not in body:
                self._asks(end)
        link, key = self._links.link(src, dst), self._keys.get((src, dst, type_))
        if key is None:
            key = self._keys[src, dst, type_] = [zlib.crc32(f"{src} {dst} {type_}".encode()), 0]
        identity, number = key
        key[1] = number + 1
        parcel = (next(self._order), body, "", self.now)
        delays = link.copies(parcel, type_, identity, number, self._root) if link.faulty else [0]
        if isinstance(delays, str):
            self._note(delays, link, body, self.now)
            return
        near = self._links.involve_client(src, dst) or not self._delays
        latency = 0 if near else pick(self._delays, identity, number, self._root)
        for extra in (0, *delays[1:]):
            self.call(latency + delays[0] + extra, self._deliver, link, parcel)
        if self._faults.armed and end is not None:
            self._faults.fire("after_send", type_, end)

    def _asks(self, node: Node) -> None:
        """A node asks another one. Whoever does so most leads, until somebody else does."""
        self._asking.append(node)
        if not node.leads and 2 * self._asking.count(node) > LATEST:
            for each in self._nodes.values():
                each.leads = each is node
            self._faults.fire("role", node.believes(), node)

    def _deliver(self, link: Link, parcel: tuple[int, Body, str, int]) -> None:
        body, dst = parcel[1], link.dst
        if link.cuts:
            self._note(link.drop(parcel), link, body, parcel[3])
        elif dst in self._services:
            self._note("deliver", link, body, parcel[3])
            reply = self._services[dst].answer(link.src, body)
            self.send(dst, link.src, {**reply, "in_reply_to": body.get("msg_id")})
        elif dst in self._clients:
            self._note("deliver", link, body, parcel[3])
            self.silence.answered(body.get("in_reply_to"))
            self._answered(self._clients[dst], link.src, body)
        elif dst in self._nodes:
            node = self._nodes[dst]
            if self._faults.armed and node.up and not node.blocked:
                self._faults.fire("deliver", type_of(body), node)
            self._note("deliver" if node.up else "drop", link, body, parcel[3])
            if node.up and link.src in self._clients:
                self.silence.asked(dst, body.get("msg_id"), self.now)
            if node.greeted or link.src in self._services:  # whom a node may ask before it answers `init`
                self._write(node, link.src, body)
            elif node.up:
                node.early.append((link.src, body))

    def _write(self, node: Node, src: str, body: Body) -> None:
        node.write(msgspec.json.encode(Message(src, node.name, body, next(self._identities))) + b"\n")

    def forward(self, link: Link, unit: int, parcels: Sequence[Any]) -> None:
        """Send what the unit kept back on its way."""
        for parcel in parcels:
            self.call(0, self._deliver, link, parcel)

    def _note(self, kind: str, link: Link, body: Body, sent: int) -> None:
        if self.trace is not None:
            self.trace.append(
                {"time": self.now, "kind": kind, "src": link.src, "dst": link.dst, "sent": sent, "type": type_of(body)}
                | {"fields": {name: value for name, value in body.items() if name != "type"}}
            )

    # Clients

    def invoke(self, host: Client, op: Invocation) -> None:
        """Hand an operation to a client."""
        body = self._answers.ask(host, op, next(self._numbers))
        self._faults.fire("invoke", op.f, host)
        named = isinstance(op.input, str) and op.input in self._nodes
        self.send(host.name, str(op.input) if named else next(host.servers), body)

    def _answered(self, client: Client, src: str, body: Body) -> None:
        answered = self._answers.take(client, src, body, self.now)
        if answered is not None:
            op, reports = answered
            self.reports += reports
            self._faults.fire("complete", op.f, client)

    def discard(self, host: Client) -> None:
        """Give up what a client waits for."""
        host.asked = None

    # Nodes

    def start(self, host: Node) -> None:
        """Start a node, and begin to set it up."""
        self._workspace.own(host.start())
        self._hampered.go_on(host)
        host.untold = [dict(body) for body in self._setup(host.name)]
        self._set_up(host)

    def _set_up(self, node: Node) -> None:
        if node.untold:
            node.untold[0]["msg_id"] = next(self._numbers)
            self._write(node, self._starter, node.untold[0])
        else:
            node.ready = True

    def _go_on(self, node: Node, body: Body) -> None:
        """A node has answered what set it up: go on with the next."""
        if not node.untold:
            return
        told, given = node.untold[0], type_of(body)
        if given == f"{told['type']}_ok":
            del node.untold[0]
            self._set_up(node)
            for src, early in node.greet():
                self._write(node, src, early)
        elif given == "error" or body.get("in_reply_to") == told["msg_id"]:
            raise ContractError(f"{node.name} answered {told['type']} with {body}: it must be {told['type']}_ok")

    def _crashed(self, node: Node) -> None:
        """A node has ended by itself. Where a fault excuses it, it is started again after a while, else when everything
        is healed."""
        served, code = node.ready, node.code()
        node.kill()
        ended = "closed its standard output" if code is None else f"ended by itself {ending(code)}"
        said = cause_of(node.log)
        if served:
            what = f"{node.name} {ended} at {self.now / SECOND:.3f} s: {said}"
            excuse = self._faults.excuse(node.name)
            self.reports.append(Crashed(node.name, what, excuse))
            if excuse:
                self.call(AGAIN, self._start_again, node)
            return
        raise ContractError(f"{node.name} {ended} before it had answered {node.missing}: {said}")

    def _start_again(self, node: Node) -> None:
        if not node.up and node.stopped_by is None:
            self.start(node)

    def kill(self, host: Node, family: Family) -> None:
        """Kill a node."""
        self._hampered.suspend(host)
        host.kill()

    def pause(self, host: Node) -> None:
        """Stop a node."""
        self._hampered.suspend(host)
        host.pause()

    def resume(self, host: Node) -> None:
        """Let a node go on."""
        host.resume()
        self._hampered.go_on(host)

    def hamper(self, host: Node, fault: Fault, effect: Effect) -> None:
        """Make a node slow, or let it open no further files."""
        self._hampered.begin(host, fault, effect)

    def relieve(self, host: Node, unit: int) -> None:
        """Hamper a node no more."""
        self._hampered.end(host, unit)

    def close(self) -> None:
        """Hamper nobody any more."""
        self._hampered.close()

    def drift(self, host: Node, gain: int) -> None:
        """Clocks of programs that are not ours are not ours to set."""
        raise NotImplementedError("clock.drift")

    def jump(self, host: Node, step: int) -> None:
        """Clocks of programs that are not ours are not ours to set."""
        raise NotImplementedError("clock.jump")
