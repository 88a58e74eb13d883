"""Transaction invariants that hold at every moment of a run, even if no client could notice a violation.

As in the sharded store, a group is represented by the server that has executed the most, because others may lag.
"""

from typing import Final

import msgspec

from ..node import Node
from ..sharded.configuration import shard_of
from ..sharded.invariants import MONITORS as OF_SHARDS
from ..sharded.logs import EXECUTES, executed
from ..system import Broken, Monitor
from .messages import Name
from .server import TransactionServer


class Ends(msgspec.Struct):
    """Each transaction's outcome with the first server that had it, and each server's last observed outcome."""

    outcomes: dict[Name, tuple[bool, str]] = {}
    seen: dict[str, tuple[Name, bool]] = {}


class OneDecision:
    """No server of any group commits a transaction that another one aborts, now or later."""

    name = "one-decision"
    initial = Ends()
    events = EXECUTES

    def observe(self, state: Ends, event: object, node: Node, node_id: str) -> object | Broken:
        if not isinstance(node, TransactionServer) or not node.ended or state.seen.get(node_id) == node.ended[-1]:
            return state
        for name, committed in node.ended:
            known, other = state.outcomes.setdefault(name, (committed, node_id))
            if known != committed:
                verb, before = ("commits", "aborted") if committed else ("aborts", "committed")
                return Broken(
                    f"{node_id} {verb} transaction {shown(name)}, which {other} has {before}", "decisions-differ"
                )
        state.seen[node_id] = node.ended[-1]
        return state


class Promises(msgspec.Struct):
    """Each group's last executed slot and prepared transactions, and all transactions with a commit decision."""

    slots: dict[str, int] = {}
    prepared: dict[str, frozenset[Name]] = {}
    decided: set[Name] = set()


class AllPrepared:
    """A coordinator decides to commit only if all participants are prepared."""

    name = "all-prepared"
    initial = Promises()
    events = EXECUTES

    def observe(self, state: Promises, event: object, node: Node, node_id: str) -> object | Broken:
        if not isinstance(node, TransactionServer):
            return state
        store, slot, group = node.store, executed(node.replica), node.group
        if slot <= state.slots.get(group, -1):
            return state
        if store.prepared.keys() != state.prepared.get(group, frozenset()):
            state.prepared[group] = frozenset(store.prepared)
        for name in sorted(store.decided.keys() - state.decided):
            for due in store.decided[name]:
                if name not in state.prepared.get(due.group, frozenset()):
                    return Broken(
                        f"{group} commits transaction {shown(name)}, but {due.group} is not prepared for it",
                        "not-prepared",
                    )
            state.decided.add(name)
        state.slots[group] = slot
        return state


class Locked:
    """Every open transaction holds the locks on its keys, no other locks exist, and locked keys are served here.

    This holds on each server individually, so the monitor needs no state.
    """

    name = "locked"
    initial: object = None
    events = EXECUTES

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        if not isinstance(node, TransactionServer):
            return state
        store = node.store
        holders = dict(store.holders())
        for name, keys in holders.items():
            for key in keys:
                if store.locks.get(key) != name:
                    return Broken(
                        f"{node_id}: transaction {shown(name)} is still open, but does not hold the lock on {key}",
                        "lock-missing",
                    )
        for key, name in store.locks.items():
            if name not in holders:
                return Broken(
                    f"{node_id}: transaction {shown(name)} has ended, but still holds the lock on {key}",
                    "lock-not-released",
                )
            if shard_of(key) not in store.shards:
                return Broken(
                    f"{node_id}: transaction {shown(name)} holds the lock on {key}, whose shard has left",
                    "lock-on-moved-shard",
                )
        return state


MONITORS: Final[tuple[Monitor, ...]] = (*OF_SHARDS, OneDecision(), AllPrepared(), Locked())


def shown(name: Name) -> str:
    """Format a transaction ID, as in "g1.7"."""
    return f"{name[0]}.{name[1]}"
