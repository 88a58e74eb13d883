"""Invariants that hold at every moment of a run, even if no client could notice a violation."""

from collections.abc import Mapping
from typing import ClassVar, Final

from ..node import Node
from ..replicated import Scalar
from ..system import Broken, Monitor
from .causal_store import CausalStore
from .last_writer import LastWriter
from .messages import Ask, Commit, Newer, Replicate, Stamp
from .sibling_store import Dot, Siblings, SiblingStore


class NeverOlder:
    """While a server is up, no key reverts to an older value, even if it was deleted.

    The state holds each server's timestamps by key. A kill may undo unacknowledged writes.
    """

    name = "never-older"
    initial: Mapping[str, Mapping[Scalar, Stamp]] = {}
    events = frozenset((Ask, Commit, Replicate, Newer, str))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        assert isinstance(state, Mapping)
        assert isinstance(node, LastWriter)
        before = {} if event == "start" else state.get(node_id, {})
        now = {key: entry.stamp for key, entry in node.data.items()}
        for key, stamp in before.items():
            if key not in now:
                return Broken(
                    f"{node_id} has forgotten the key {key!r}, which had the stamp {stamp.count}/{stamp.node}",
                    "key-forgotten",
                )
            if _later(stamp, now[key]):
                return Broken(
                    f"{node_id} went back to an older value of {key!r}: stamp {now[key].count} after {stamp.count}",
                    "older-value",
                )
        return state if now == state.get(node_id) else {**state, node_id: now}


class Complete:
    """Every visible value's dependencies are visible on the same server."""

    name = "complete"
    initial = None
    events = frozenset((Ask, Replicate, Newer, str))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        assert isinstance(node, CausalStore)
        for entry in node.data.values():
            for seen in entry.depends:
                if _later(seen.stamp, node.stamp(seen.key)):
                    return Broken(
                        f"{node_id} shows {entry.key!r} without the write of {seen.key!r} that it depends on",
                        "missing-dependency",
                    )
        return None


class SiblingsStay:
    """While a server is up, it never drops a value, because the workload never overwrites one."""

    name = "siblings-stay"
    initial: Mapping[str, frozenset[Dot]] = {}
    events = frozenset((Ask, Siblings, str))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        assert isinstance(state, Mapping)
        assert isinstance(node, SiblingStore)
        before = frozenset() if event == "start" else state.get(node_id, frozenset())
        now = frozenset(node.values)
        for server, number in sorted(before - now):
            return Broken(
                f"{node_id} has dropped a value that it must keep: write number {number} of {server}", "value-dropped"
            )
        return state if now == state.get(node_id) else {**state, node_id: now}


class OneOrder:
    """Any two transactions are in the same order on all keys that both have written.

    The state holds the stamps of each transaction, by its client and number.
    """

    name = "one-order"
    initial: ClassVar[dict[tuple[str, int], Mapping[Scalar, Stamp]]] = {}
    events = frozenset((Commit,))

    def observe(
        self, state: dict[tuple[str, int], Mapping[Scalar, Stamp]], event: Commit, node: LastWriter, node_id: str
    ) -> object | Broken:
        new = {
            (client, number): {entry.key: entry.stamp for entry in entries}
            for client, (number, entries) in node.written.items()
            if (client, number) not in state
        }
        for name, stamps in new.items():
            for other, others in state.items():
                both = stamps.keys() & others.keys()
                if len(both) > 1 and len({_later(stamps[key], others[key]) for key in both}) > 1:
                    key = next(key for key in stamps if key in both)
                    return Broken(
                        f"transactions {name} and {other} are ordered differently on {key!r} and another key",
                        "order-differs",
                    )
        state.update(new)  # Each run has its own copy of `initial`.
        return state


def _later(stamp: Stamp, other: Stamp) -> bool:
    return (stamp.count, stamp.node) > (other.count, other.node)


NEWEST: Final[tuple[Monitor, ...]] = (NeverOlder(),)
CAUSAL: Final[tuple[Monitor, ...]] = (NeverOlder(), Complete())
KEPT: Final[tuple[Monitor, ...]] = (SiblingsStay(),)
COMMITTED: Final[tuple[Monitor, ...]] = (NeverOlder(), OneOrder())
