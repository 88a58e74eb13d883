"""Invariants that hold at every moment of a run, even if no client could notice a violation.

A lagging server may still list a shard that its group has handed off, but cannot act on it. The monitors therefore
check each group's *front*: the state of the server that has executed the most of its log.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import ClassVar, Final

import msgspec

from ..key_value import Snapshot
from ..node import Node
from ..paxos.synod import Ballot
from ..replicated import Data
from ..system import Broken, Monitor
from .configuration import FIRST, Configuration, least_moves
from .logs import EXECUTES, LEARNS, executed, proposed, reign
from .master import MasterServer
from .messages import Received
from .server import GroupServer
from .store import Move


@dataclass(frozen=True)
class Front:
    """A group's configuration number and shard sets, and the slot at which they were last seen to change."""

    slot: int = -1
    number: int = 0
    serving: frozenset[int] = frozenset()
    awaited: frozenset[int] = frozenset()
    leaving: frozenset[Move] = frozenset()


NEW: Final = Front()
"""The front of a group that has executed nothing yet."""


def front(known: Front, node: GroupServer) -> Front:
    """Return the group's front after a handler ran on `node`. Return `known` itself if it is unchanged."""
    store, slot = node.store, executed(node.replica)
    if slot <= known.slot or (
        store.configuration.number == known.number
        and store.shards.keys() == known.serving
        and store.awaited == known.awaited
        and store.leaving.keys() == known.leaving
    ):
        return known
    serving, leaving = frozenset(store.shards), frozenset(store.leaving)
    return Front(slot, store.configuration.number, serving, frozenset(store.awaited), leaving)


class OneOwner:
    """No shard is served by two groups, and none by a group that does not own it in its configuration.

    `state` are the fronts of the groups by name.
    """

    name = "one-owner"
    initial: Mapping[str, Front] = {}
    events = EXECUTES

    def observe(self, state: Mapping[str, Front], event: object, node: Node, node_id: str) -> object | Broken:
        if not isinstance(node, GroupServer):
            return state
        known = state.get(node.group, NEW)
        now = front(known, node)
        if now is known:
            return state
        configuration = node.store.configuration
        for shard in sorted(now.serving):
            if configuration.owners[shard] != node.group:
                owner = configuration.owners[shard] or "nobody"
                return Broken(
                    f"{node.group} serves shard {shard}, which {owner} owns in {shown(configuration)}", "not-the-owner"
                )
            for other, other_front in state.items():
                if other != node.group and shard in other_front.serving:
                    return Broken(
                        f"{other} (configuration {other_front.number}) and {node.group} both serve shard {shard}",
                        "two-owners",
                    )
        return {**state, node.group: now}


@dataclass(frozen=True)
class Steps:
    """The front of each group, and the longest configuration history seen on a master replica."""

    fronts: Mapping[str, Front] = field(default_factory=dict)
    history: tuple[Configuration, ...] = (FIRST,)


class InOrder:
    """The master's history only grows, and every group adopts its configurations in order, without skipping any."""

    name = "in-order"
    initial = Steps()
    events = EXECUTES

    def observe(self, state: Steps, event: object, node: Node, node_id: str) -> object | Broken:
        if isinstance(node, MasterServer):
            return self.decided(state, tuple(node.master.history), node_id)
        assert isinstance(node, GroupServer)
        known = state.fronts.get(node.group, NEW)
        now = front(known, node)
        if now is known:
            return state
        if now.number not in (known.number, known.number + 1):
            return Broken(
                f"{node.group} goes from configuration {known.number} to {now.number}", "configuration-skipped"
            )
        if node.store.configuration not in state.history:
            return Broken(
                f"{node.group} uses {shown(node.store.configuration)}, which the master never made",
                "unknown-configuration",
            )
        return replace(state, fronts={**state.fronts, node.group: now})

    @staticmethod
    def decided(state: Steps, history: tuple[Configuration, ...], node_id: str) -> Steps | Broken:
        """Record a master replica's history. Return Broken if it diverges from the known one."""
        common = min(len(history), len(state.history))
        if history[common - 1] != state.history[common - 1]:
            return Broken(
                f"{node_id} has {shown(history[common - 1])} instead of {shown(state.history[common - 1])}",
                "history-differs",
            )
        return replace(state, history=history) if len(history) > common else state


class Balanced:
    """A join or leave balances the shard counts to within one, with minimal moves. A move changes one shard.

    `state` is the number of configurations checked so far.
    """

    name = "balanced"
    initial = 1
    events = EXECUTES

    def observe(self, state: int, event: object, node: Node, node_id: str) -> object | Broken:
        if not isinstance(node, MasterServer):
            return state
        history = node.master.history
        for number in range(state, len(history)):
            problem = self.problem(history[number - 1], history[number])
            if problem:
                return Broken(f"{shown(history[number])} {problem}")
        return max(state, len(history))

    @staticmethod
    def problem(old: Configuration, new: Configuration) -> str:
        """Describe the rule that this configuration change violates, or return ""."""
        moved = sum(before != after for before, after in zip(old.owners, new.owners, strict=True))
        if new.groups == old.groups:
            return "" if moved == 1 else f"moves {moved} shards instead of one"
        owned = [new.owners.count(group) for group, _ in new.groups]
        if max(owned) - min(owned) > 1 or sum(owned) < len(new.owners):
            return f"is not balanced: {', '.join(map(str, owned))}"
        least = least_moves(old.owners, dict(new.groups))
        return f"moves {moved} shards where {least} would do" if moved > least else ""


@dataclass(frozen=True)
class Given:
    """The front of each group, and the contents of each shard at the time of its handoff."""

    fronts: Mapping[str, Front] = field(default_factory=dict)
    contents: Mapping[Move, Snapshot] = field(default_factory=dict)


class MovesWhole:
    """A shard arrives only after its handoff, with its values and duplicate table unchanged."""

    name = "moves-whole"
    initial = Given()
    events = EXECUTES

    def observe(self, state: Given, event: object, node: Node, node_id: str) -> object | Broken:
        if not isinstance(node, GroupServer):
            return state
        known = state.fronts.get(node.group, NEW)
        now = front(known, node)
        if now is known:
            return state
        store = node.store
        for shard in sorted((known.awaited - now.awaited) & now.serving):
            sent, arrived = state.contents.get((known.number, shard)), store.shards[shard].snapshot()
            where = f"shard {shard} is received by {node.group} for configuration {known.number}"
            if sent is None:
                return Broken(f"{where}, before its old owner has given it away", "taken-early")
            if sent != arrived:
                part = "values" if sent[0] != arrived[0] else "last replies"
                return Broken(f"{where} with different {part} than its old owner had", "contents-differ")
        contents = {**state.contents, **{move: store.leaving[move] for move in now.leaving - known.leaving}}
        return Given({**state.fronts, node.group: now}, contents)


Due = tuple[Ballot | int, int]
"""A leader's ballot or term when it handled `Received`, and its last proposed slot at that point."""


class Deleted:
    """A confirmed shard is deleted by the time the leader has executed everything it had proposed on confirmation.

    `state` holds the pending deletions by server and move.
    """

    name = "deleted"
    initial: ClassVar[dict[tuple[str, Move], Due]] = {}
    events = EXECUTES | {Received}

    def observe(self, state: dict[tuple[str, Move], Due], event: object, node: Node, node_id: str) -> object | Broken:
        if not isinstance(node, GroupServer):
            return state
        if not state and type(event) is not Received:
            return state
        current_reign, leaving = reign(node.replica), node.store.leaving
        if type(event) is Received:
            deletion = (node_id, (event.number, event.shard))
            if current_reign is not None and deletion[1] in leaving and deletion not in state:
                state[deletion] = (current_reign, proposed(node.replica))
            return state
        finished = set()
        for deletion, (earlier_reign, slot) in state.items():
            if deletion[0] != node_id:
                continue
            if earlier_reign != current_reign or deletion[1] not in leaving:
                finished.add(deletion)
            elif executed(node.replica) >= slot:
                number, shard = deletion[1]
                return Broken(
                    f"{node.group} keeps shard {shard} after its handover in configuration {number}", "shard-kept"
                )
        return {deletion: due for deletion, due in state.items() if deletion not in finished} if finished else state


class States(msgspec.Struct):
    """The first observed state and its server for each (group, slot), and each server's last observed slot."""

    after: dict[tuple[str, int], tuple[Data, str]] = {}
    seen: dict[str, int] = {}


class SameState:
    """Servers of a group that have executed the same slots hold the same shards, unfinished moves and tables."""

    name = "same-state"
    initial = States()
    events: frozenset[type] = LEARNS

    def observe(self, state: States, event: object, node: Node, node_id: str) -> object | Broken:
        if not isinstance(node, GroupServer):
            return state
        slot = executed(node.replica)
        if state.seen.get(node_id) == slot and event != "start":
            return state
        store = node.store.snapshot()
        known, other = state.after.setdefault((node.group, slot), (store, node_id))
        if known != store:
            assert isinstance(known, tuple)
            assert isinstance(store, tuple)
            parts = zip(node.store.part_names(), known, store, strict=False)
            part = next((name for name, theirs, ours in parts if theirs != ours), "states")
            when = " (before its restart)" if other == node_id else ""
            return Broken(
                f"after slot {slot}, the {part} of {node_id} differ from those of {other}{when}", "states-differ"
            )
        state.seen[node_id] = slot
        return state


MONITORS: tuple[Monitor, ...] = (OneOwner(), InOrder(), Balanced(), MovesWhole(), Deleted(), SameState())


def shown(configuration: Configuration) -> str:
    """Format a configuration for an error message."""
    owners = " ".join(owner or "nobody" for owner in configuration.owners)
    return f"configuration {configuration.number} (owners by shard: {owners})"
