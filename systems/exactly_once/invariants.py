"""Invariants that hold at every moment of a run, even if no client could notice a violation."""

from collections.abc import Mapping
from typing import Final

from ..key_value import Request
from ..node import Node
from ..system import Broken, Monitor
from .server import Server


class InOrder:
    """While the server is up, it executes each client's requests in increasing order.

    The state holds each client's latest request number. A kill may undo an unacknowledged request.
    """

    name = "in-order"
    initial: Mapping[str, int] = {}
    events = frozenset((Request, str))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        assert isinstance(state, Mapping)
        assert isinstance(node, Server)
        table = {client: reply.number for client, reply in node.store.replies.items()}
        if event == "start":
            return table
        for client, number in table.items():
            if number < state.get(client, -1):
                return Broken(
                    f"request {number} of {client} was executed after request {state[client]}", "out-of-order"
                )
        return {**state, **table}  # The server may forget a client.


MONITORS: Final[tuple[Monitor, ...]] = (InOrder(),)
