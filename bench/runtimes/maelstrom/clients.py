"""The clients of Maelstrom programs. They choose a node for each request, and turn its reply into an outcome."""

from collections.abc import Callable, Mapping, Sequence
from itertools import cycle
from typing import Final

from splitbrain.histories.event import Invocation

from ..actions import InvariantBroken, RuntimeEvent
from .propagation import Everywhere
from .requests import Body, answer, request

ADDED: Final[Mapping[str, str]] = {"broadcast": "values", "g_set": "elements"}
"""What is to reach every node, by workload."""


class Client:
    """A client, which asks the nodes `servers` in turn, and waits for the reply to its last request."""

    def __init__(self, name: str, servers: Sequence[str], ask: Callable[["Client", Invocation], None]) -> None:
        self.name = name
        self.servers = cycle(servers)
        self._ask = ask
        self.asked: tuple[int, Invocation] | None = None
        """The number of its request, and the operation that it stands for."""

    def invoke(self, op: Invocation) -> None:
        self._ask(self, op)

    def discard(self) -> None:
        self.asked = None


def clients_of(count: int, nodes: Sequence[str], ask: Callable[[Client, Invocation], None]) -> list[Client]:
    """Clients c0, c1, …, one for each node in turn. Where there are fewer of them, each asks several nodes."""
    return [
        Client(f"c{number}", nodes[number::count] if count < len(nodes) else (nodes[number % len(nodes)],), ask)
        for number in range(count)
    ]


class Answers:
    """What clients were answered. `invoked` and `ok` count operations, `warnings` are about answers that do no harm."""

    def __init__(self, workload: str) -> None:
        self.invoked = 0
        self.ok = 0
        self.servers: dict[int, str] = {}
        """The node that answered each operation, by its number."""
        self.warnings: dict[str, str] = {}
        self.everywhere = Everywhere(ADDED[workload]) if workload in ADDED else None
        self._workload = workload
        self._problems: set[tuple[str, str]] = set()

    @property
    def available(self) -> float:
        """The part of the operations that were ok."""
        return self.ok / self.invoked if self.invoked else 1.0

    def ask(self, client: Client, op: Invocation, number: int) -> Body:
        """The body of the request that the client sends now."""
        client.asked = number, op
        self.invoked += 1
        return {**request(self._workload, op), "msg_id": number}

    def take(self, client: Client, src: str, body: Body, now: int) -> tuple[Invocation, list[RuntimeEvent]] | None:
        """What is to be reported of an answer, with its operation; None if nobody waits for it any more.

        An answer that is not as the protocol has it breaks it, which is reported once for each operation of a node.
        """
        if client.asked is None or body.get("in_reply_to") != client.asked[0]:
            return None
        op = client.asked[1]
        client.asked = None
        self.servers[op.operation] = src
        completed, problem, odd = answer(self._workload, op, body)
        reports: list[RuntimeEvent] = [completed]
        if problem and (src, op.f) not in self._problems:
            self._problems.add((src, op.f))
            reports.append(InvariantBroken("protocol", problem, src))
        if odd:
            self.warnings.setdefault(odd, f"{src}: {odd}")
        if completed.outcome == "ok":
            self.ok += 1
            if self.everywhere is not None:
                self.everywhere.take(op, completed.output, now)
        return op, reports
