"""The clients of Maelstrom programs. They choose a node for each request, and turn its reply into an outcome."""

from collections.abc import Callable, Mapping, Sequence
from itertools import cycle
from typing import Final

from splitbrain.histories.event import Invocation

from ..actions import InvariantBroken, RuntimeEvent
from .propagation import PropagationLatency
from .requests import Body, parse_reply, request

ITEM_NAMES: Final[Mapping[str, str]] = {"broadcast": "values", "g_set": "elements"}
"""For workloads whose items must reach every node, the name of those items in reports."""


class Client:
    """Sends requests to `servers` round-robin, and waits only for the reply to its latest request."""

    def __init__(self, name: str, servers: Sequence[str], send_request: Callable[[Client, Invocation], None]) -> None:
        self.name = name
        self._servers = cycle(servers)
        self._send_request = send_request
        self.pending: tuple[int, Invocation] | None = None
        """The message ID and operation of the pending request."""
        self._is_persistent = False
        self._alternatives: Sequence[str] = ()
        self._retry_at: str | None = None
        """The node that gets a persistent client's next request, because the last one did not succeed."""

    def persist(self, alternatives: Sequence[str]) -> None:
        """From now on, stay with a node until it serves a request, so that other nodes cannot hide a silent one.

        A node that rejects a request may only lack the leadership. The client then tries the `alternatives` in turn.
        """
        self._is_persistent = True
        self._alternatives = alternatives

    def next_server(self) -> str:
        server = self._retry_at or next(self._servers)
        self._retry_at = server if self._is_persistent else None
        return server

    def record_reply(self, is_success: bool) -> None:
        if is_success:
            self._retry_at = None
        elif self._retry_at in self._alternatives:
            following = self._alternatives.index(self._retry_at) + 1
            self._retry_at = self._alternatives[following % len(self._alternatives)]

    def invoke(self, op: Invocation) -> None:
        self._send_request(self, op)

    def discard(self) -> None:
        self.pending = None


def clients_of(count: int, nodes: Sequence[str], send_request: Callable[[Client, Invocation], None]) -> list[Client]:
    """Create clients c0, c1, … and assign them nodes round-robin. With too few clients, each gets several nodes."""
    clients = []
    for number in range(count):
        # With 2 clients and 5 nodes, c0 gets the nodes 0, 2 and 4, and c1 gets 1 and 3.
        servers = nodes[number::count] if count < len(nodes) else (nodes[number % len(nodes)],)
        clients.append(Client(f"c{number}", servers, send_request))
    return clients


class ResponseTracker:
    """Matches replies to requests. `invoked` and `ok` count operations; `warnings` describe harmless deviations."""

    def __init__(self, workload: str) -> None:
        self.invoked = 0
        self.ok = 0
        self.servers: dict[int, str] = {}
        """The node that replied to each operation, by operation ID."""
        self.warnings: dict[str, str] = {}  # Keyed by the text without its node, so that each appears once.
        # Measures how long an item takes to become visible to reads.
        self.propagation = PropagationLatency(ITEM_NAMES[workload]) if workload in ITEM_NAMES else None
        self._workload = workload
        self._problems: set[tuple[str, str]] = set()

    @property
    def success_rate(self) -> float:
        """The fraction of operations that succeeded."""
        return self.ok / self.invoked if self.invoked else 1.0

    def begin_request(self, client: Client, op: Invocation, msg_id: int) -> Body:
        """Mark the operation as pending, and return its request body."""
        client.pending = msg_id, op
        self.invoked += 1
        return {**request(self._workload, op), "msg_id": msg_id}

    def handle_reply(
        self, client: Client, src: str, body: Body, now: int
    ) -> tuple[Invocation, list[RuntimeEvent]] | None:
        """Return the operation that a reply completes and the events to report, or None if it is not pending.

        A malformed reply is a protocol violation, which is reported once per node and operation type.
        """
        if client.pending is None:
            return None
        msg_id, op = client.pending
        if body.get("in_reply_to") != msg_id:
            return None

        client.pending = None
        self.servers[op.operation] = src
        completed, problem, warning = parse_reply(self._workload, op, body)
        client.record_reply(is_success=completed.outcome == "ok")
        events: list[RuntimeEvent] = [completed]
        if problem and (src, op.f) not in self._problems:
            self._problems.add((src, op.f))
            events.append(InvariantBroken("protocol", problem, src))
        if warning:
            self.warnings.setdefault(warning, f"{src}: {warning}")
        if completed.outcome == "ok":
            self.ok += 1
            if self.propagation is not None:
                self.propagation.record(op, completed.output, now)
        return op, events
