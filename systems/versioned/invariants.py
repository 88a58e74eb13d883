"""Invariants that hold at every moment of a run, even if no client could notice a violation."""

from collections.abc import Mapping
from typing import Final

from ..node import Node
from ..replicated import Scalar
from ..system import Broken, Monitor
from .messages import Put
from .server import NOTHING, Server, Version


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
        if event == "start":
            return dict(node.data)
        for key in {**state, **node.data}:
            before, now = state.get(key, NOTHING), node.data.get(key, NOTHING)
            if now != before and now.version != before.version + 1:
                return Broken(f"version {now.version} of {key!r} follows version {before.version}", "version-skipped")
        return dict(node.data)


MONITORS: Final[tuple[Monitor, ...]] = (OneByOne(),)
