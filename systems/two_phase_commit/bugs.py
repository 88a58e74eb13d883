"""Planted bugs: common mistakes with two-phase commit, each a small change to the correct nodes."""

from collections.abc import Callable
from dataclasses import dataclass

from ..node import Context
from ..system import Bug
from .messages import Changes, Outcome, Transaction
from .resource_manager import ResourceManager
from .transaction_manager import TransactionManager, Voting, place


@dataclass(frozen=True)
class Nodes:
    """The classes that make up a deployment."""

    manager: Callable[[tuple[str, ...]], TransactionManager] = TransactionManager
    resource: Callable[[], ResourceManager] = ResourceManager


class ForgetsDecisions(TransactionManager):
    """Announces commits without syncing them. They become durable only when a later abort syncs."""

    def log(self, ctx: Context, transaction: Transaction, client: str, outcome: Outcome) -> None:
        ctx.storage.put(place(transaction), (transaction, self.deciding[transaction], client, outcome))

    def answer(self, ctx: Context, client: str, outcome: Outcome) -> None:
        if outcome.committed:
            self.outcomes[client] = outcome
            ctx.send(client, outcome)
        else:
            super().answer(ctx, client, outcome)


class AnswersTwice(TransactionManager):
    """Loses the clients' outcomes in a restart, so a retry runs as a new transaction."""

    def start(self, ctx: Context) -> None:
        super().start(ctx)
        self.outcomes.clear()


class MajorityCommits(TransactionManager):
    """Commits with a majority of the votes instead of all."""

    def elected(self, voting: Voting) -> bool:
        return 2 * len(voting.votes) > len(voting.changes)


class SilenceIsConsent(TransactionManager):
    """Counts missing votes as yes after the timeout."""

    def give_up(self, ctx: Context, transaction: Transaction) -> None:
        voting = self.voting[transaction]
        voting.votes |= {each: () for each in voting.changes if each not in voting.votes}
        self.commit(ctx, transaction)


class ForgetsPromises(ResourceManager):
    """Votes before its promise is on disk."""

    def prepare(self, ctx: Context, transaction: Transaction, changes: Changes) -> None:
        self.prepared[transaction] = changes


class DecidesAlone(ResourceManager):
    """Aborts a prepared transaction unilaterally instead of asking for the decision a second time."""

    def __init__(self) -> None:
        super().__init__()
        self.waited: tuple[Transaction, ...] = ()

    def on_timer_inquire(self, ctx: Context) -> None:
        for transaction in self.waited:
            if transaction in self.prepared:
                self.end(ctx, transaction, committed=False)
        self.waited = tuple(self.prepared)
        super().on_timer_inquire(ctx)


class ReadsLocked(ResourceManager):
    """Lets transactions that change nothing read accounts that are locked."""

    def possible(self, changes: Changes) -> bool:
        return all(change == 0 for _, change in changes) or super().possible(changes)


class LateCopies(ResourceManager):
    """Forgets finished transactions, so late duplicates can prepare and commit them again."""

    def is_over(self, transaction: Transaction) -> bool:
        return False


PLANTED: dict[str, tuple[Nodes, Bug]] = {
    bug.name: (nodes, bug)
    for nodes, bug in (
        (
            Nodes(manager=ForgetsDecisions),
            Bug(
                "forgets-decisions",
                "A commit decision is announced before it is synced, so the manager presumes abort after a restart "
                "(Mohan et al. 1986: the commit record is forced).",
            ),
        ),
        (
            Nodes(manager=AnswersTwice),
            Bug(
                "answers-twice",
                "Client responses are not persisted, so a retry is executed again after the manager restarts (a "
                "double payment).",
            ),
        ),
        (
            Nodes(manager=MajorityCommits),
            Bug(
                "majority-commits",
                "A majority of votes is enough to commit, even if a participant voted no or never saw the "
                "transaction (a quorum instead of unanimity).",
            ),
        ),
        (
            Nodes(manager=SilenceIsConsent),
            Bug(
                "silence-is-consent",
                "A vote that times out counts as yes (Bernstein et al., 1987, section 7.4: a timeout in the first "
                "phase must abort).",
            ),
        ),
        (
            Nodes(resource=ForgetsPromises),
            Bug(
                "forgets-promises",
                "A resource manager votes before its prepare record is synced, so a kill loses its part of the "
                "transaction (Gray & Lamport 2006, section 3: the prepared state is stable).",
            ),
        ),
        (
            Nodes(resource=DecidesAlone),
            Bug(
                "decides-alone",
                "A prepared resource manager aborts unilaterally after a timeout (an unsafe way to avoid blocking in "
                "two-phase commit).",
            ),
        ),
        (
            Nodes(resource=ReadsLocked),
            Bug(
                "reads-locked",
                "Reads ignore locks, so they can observe a transaction that only one server has applied (fractured "
                "and dirty reads of prepared transactions).",
            ),
        ),
        (
            Nodes(resource=LateCopies),
            Bug(
                "late-copies",
                "A duplicated request is prepared again after the decision, and a duplicated decision commits it "
                "again.",
            ),
        ),
    )
}
