"""Invariants that hold at every moment of a run, even if no client could notice a violation."""

from collections.abc import Mapping
from typing import Final

from ..node import Node
from ..system import Broken, Monitor
from .messages import Abort, Commit, Prepare, Transaction, Vote
from .resource_manager import ResourceManager
from .transaction_manager import TransactionManager


class OneDecision:
    """No resource manager commits a transaction that another one aborts.

    The state holds the decisions that resource managers have applied. The transaction manager's decision counts only
    once it is durable, which a monitor cannot observe.
    """

    name = "one-decision"
    initial: Mapping[Transaction, bool] = {}
    events = frozenset((Commit, Abort, str))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        assert isinstance(state, Mapping)
        if not isinstance(node, ResourceManager):
            return state
        news = {transaction: decision for transaction, decision in node.over.items() if transaction not in state}
        for transaction, decision in node.over.items():
            if state.get(transaction, decision) != decision:
                verb, other = ("committed", "aborted") if decision else ("aborted", "committed")
                name = f"{transaction.epoch}.{transaction.number}"
                return Broken(
                    f"{node_id} has {verb} transaction {name}, but another participant has {other} it",
                    "decisions-differ",
                )
        return {**state, **news} if news else state


class AllPrepared:
    """The manager decides to commit only if all participants are prepared.

    The state holds each participant's prepared transactions, and the decisions that were already checked.
    """

    name = "all-prepared"
    initial: tuple[Mapping[str, frozenset[Transaction]], frozenset[Transaction]] = ({}, frozenset())
    events = frozenset((Prepare, Commit, Abort, Vote, str))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        assert isinstance(state, tuple)
        prepared, decided = state
        if isinstance(node, ResourceManager):
            return {**prepared, node_id: frozenset(node.prepared)}, decided
        assert isinstance(node, TransactionManager)
        for transaction, participants in node.deciding.items():
            if transaction in decided:
                continue
            for participant in participants:
                if transaction not in prepared.get(participant, ()):
                    name = f"{transaction.epoch}.{transaction.number}"
                    return Broken(
                        f"transaction {name} is committed, although {participant} is not prepared for it",
                        "not-prepared",
                    )
        return prepared, decided | frozenset(node.deciding)


MONITORS: Final[tuple[Monitor, ...]] = (OneDecision(), AllPrepared())
