"""Invariants that hold at every moment of a run, even if no client could notice a violation."""

from typing import Final

from ..node import Node
from ..system import Broken, Monitor
from .messages import Write
from .resource import Resource


class CountsUp:
    """A write increments the count by one or leaves it unchanged. A kill may undo an unacknowledged write."""

    name = "counts-up"
    initial = 0
    events = frozenset((Write, str))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        if not isinstance(node, Resource):
            return state
        assert isinstance(state, int)
        if isinstance(event, Write) and node.count not in (state, state + 1):
            return Broken(f"the count went from {state} to {node.count}, but it may only grow by one", "count-skipped")
        return node.count


MONITORS: Final[tuple[Monitor, ...]] = (CountsUp(),)
