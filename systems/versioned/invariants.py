"""Invariants that hold at every moment of a run, even if no client could notice a violation."""

from collections.abc import Mapping
from typing import Final

from ..node import Node
from ..replicated import Scalar
from ..system import Broken, Monitor
from .messages import Put
from .server import Server, Version


class OneByOne:
    """While the server is up, every change to a key increments its version by exactly one.

    The state holds each key's current version. A kill may undo an unacknowledged put.
    """

    name = "one-by-one"
    initial: Mapping[Scalar, Version] = {}
    events = frozenset((Put, str))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        assert isinstance(state, Mapping)
        assert isinstance(node, Server)
        if isinstance(event, Put):
            before, now = state.get(event.key), node.data.get(event.key)
            if before is not None and now is not None and now != before and now.version != before.version + 1:
                return Broken(
                    f"version {now.version} of {event.key!r} follows version {before.version}", "version-skipped"
                )
        return dict(node.data)


MONITORS: Final[tuple[Monitor, ...]] = (OneByOne(),)
