"""Planted bugs: common mistakes with transactions on shards, each a small change to the correct nodes."""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any

from ..key_value import Reply
from ..node import Context
from ..replicated import Scalar
from ..sharded.configuration import Configuration, shard_of
from ..sharded.store import ShardStore
from ..system import Bug
from .messages import Decision, Name, Vote
from .operations import MISSING, Argument, Pairs, effect, home_of, keys_of
from .server import TransactionServer
from .store import TransactionStore


class ReadsPrepared(TransactionStore):
    """Ignores locks for single-group multi-gets."""

    def begin(self, client: str, number: int, f: str, argument: Argument) -> bool:
        locks = self.locks
        if f == "multi_get" and not self.others(keys_of(argument)):
            self.locks = {}
        done = super().begin(client, number, f, argument)
        self.locks = locks | self.locks
        return done


class IgnoresLocks(TransactionStore):
    """Ignores locks for all single-group transactions."""

    def free(self, keys: Iterable[str]) -> bool:
        return all(shard_of(key) in self.shards for key in keys)

    def lockable(self, keys: Iterable[str]) -> bool:
        keys = tuple(keys)
        return super().lockable(keys) and self.locks.keys().isdisjoint(keys)


class LocksTwice(TransactionStore):
    """Prepares for transactions whose keys others have locked."""

    def lockable(self, keys: Iterable[str]) -> bool:
        return all(shard_of(key) in self.shards for key in keys)


class ReleasesWithVote(TransactionStore):
    """Releases its locks as soon as it is prepared."""

    def prepare(self, name: Name, coordinator: tuple[str, ...], keys: tuple[str, ...]) -> bool:
        prepared = super().prepare(name, coordinator, keys)
        self.release(name)
        return prepared


class AnnouncesEarly(TransactionServer):
    """Tells the participants to commit before the decision is in its group's log."""

    def count(self, ctx: Context, name: Name) -> None:
        poll = self.polls[name]
        if len(poll.values) == len(poll.voting.parts):
            voting = poll.voting
            values = {**self.store.values(voting.keys), **{k: v for pairs in poll.values.values() for k, v in pairs}}
            _, writes = effect(voting.f, voting.argument, values)
            for part in voting.parts:
                part_writes = tuple((key, writes[key]) for key in part.keys if key in writes)
                self.tell(ctx, part.servers, Decision(name, self.peers, part_writes))
        super().count(ctx, name)


class ForgetsDecisions(TransactionStore):
    """Loses its commit decisions when it restores a snapshot."""

    def restore(self, snapshot: Any) -> None:
        super().restore(snapshot)
        self.decided.clear()


class ForgetsPromises(TransactionStore):
    """Loses its prepared transactions when it restores a snapshot."""

    def restore(self, snapshot: Any) -> None:
        super().restore(snapshot)
        for name in self.prepared:
            self.release(name)
        self.prepared.clear()


class PresumesFromMemory(TransactionServer):
    """Reports an unknown transaction as aborted without going through the log, even as a follower."""

    def on_Vote(self, ctx: Context, src: str, msg: Vote) -> None:
        if msg.name not in self.store.decided and msg.name not in self.store.voting:
            ctx.send(src, Decision(msg.name, self.peers, None))
        else:
            super().on_Vote(ctx, src, msg)


class SilenceIsConsent(TransactionServer):
    """Commits after the vote timeout, with empty values for the missing votes."""

    def give_up(self, ctx: Context, name: Name) -> None:
        poll = self.polls[name]
        for part in poll.voting.parts:
            poll.values.setdefault(part.group, tuple((key, "") for key in part.keys))
        self.count(ctx, name)


class OverridesNo(TransactionServer):
    """Counts a no vote as yes."""

    def refused(self, ctx: Context, name: Name, group: str) -> None:
        poll = self.polls.get(name)
        if poll is not None:
            keys = next(part.keys for part in poll.voting.parts if part.group == group)
            poll.values[group] = tuple((key, "") for key in keys)
            self.count(ctx, name)


class LateCopies(TransactionStore):
    """Prepares again when a duplicate `Prepare` arrives after the transaction has ended."""

    def is_late(self, name: Name) -> bool:
        return False


class DecidesAlone(TransactionServer):
    """Aborts a prepared transaction unilaterally instead of asking for the decision a third time."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.asked: dict[Name, int] = {}

    def repeat(self, ctx: Context) -> None:
        for name in self.store.prepared:
            self.asked[name] = self.asked.get(name, 0) + 1
            if self.asked[name] > 2:
                self.on_Decision(ctx, ctx.id, Decision(name, (), None))
        super().repeat(ctx)


class LastDecisionWins(TransactionStore):
    """Lets a decision to abort that comes later in the log undo one to commit."""

    def decide(self, name: Name, values: Pairs | None) -> bool:
        return super().decide(name, values) or (values is None and self.decided.pop(name, None) is not None)


class RepeatsTransactions(TransactionStore):
    """Stores no reply for cross-group transactions, so a retry runs as a new transaction."""

    def decide(self, name: Name, values: Pairs | None) -> bool:
        voting = self.voting.get(name)
        known = voting and self.shards[home_of(voting.argument)].replies.get(voting.client)
        decided = super().decide(name, values)
        if voting and decided:
            replies = self.shards[home_of(voting.argument)].replies
            replies.pop(voting.client, None)
            if isinstance(known, Reply):
                replies[voting.client] = known
        return decided


class MovesLocked(TransactionStore):
    """Hands off shards that contain locked keys."""

    def may_change_to(self, new: Configuration) -> bool:
        return ShardStore.may_change_to(self, new)

    def execute(
        self, client: str, number: int, f: str, argument: Argument, values: Mapping[str, Scalar]
    ) -> dict[str, Scalar]:
        if home_of(argument) in self.shards:
            return super().execute(client, number, f, argument, values)
        return effect(f, argument, values)[1]

    def write(self, pairs: Iterable[tuple[str, Scalar]]) -> None:
        super().write((key, value) for key, value in pairs if shard_of(key) in self.shards)

    def values(self, keys: Iterable[str]) -> dict[str, Scalar]:
        keys = tuple(keys)
        return dict.fromkeys(keys, MISSING) | super().values(key for key in keys if shard_of(key) in self.shards)


class KeepsLocks(TransactionStore):
    """Does not release the locks of aborted transactions."""

    def end(self, name: Name, writes: Pairs | None) -> bool:
        if writes is None:
            return self.prepared.pop(name, None) is not None
        return super().end(name, writes)


PLANTED: dict[str, tuple[Callable[..., TransactionServer], Bug]] = {
    bug.name: (server, bug)
    for server, bug in (
        (
            partial(TransactionServer, store=ReadsPrepared),
            Bug(
                "reads-prepared",
                "Single-group reads ignore locks, so they can observe a partially committed transaction (fractured "
                "reads; UW dslabs, lab 4: isolation of MultiGet).",
            ),
        ),
        (
            partial(TransactionServer, store=IgnoresLocks),
            Bug(
                "ignores-locks",
                "Single-group transactions ignore locks, so a cross-group transaction overwrites their writes with "
                "values computed earlier (lost update).",
            ),
        ),
        (
            partial(TransactionServer, store=LocksTwice),
            Bug(
                "locks-twice",
                "A group prepares two transactions on the same key, so both read the same old value (lost update "
                "under two-phase commit; Bernstein, Hadzilacos & Goodman 1987, section 3.3).",
            ),
        ),
        (
            partial(TransactionServer, store=ReleasesWithVote),
            Bug(
                "releases-with-vote",
                "A participant releases its locks when it votes, before the decision (violates two-phase locking: "
                "Eswaran et al., CACM 1976).",
            ),
        ),
        (
            partial(TransactionServer, store=KeepsLocks),
            Bug(
                "keeps-locks",
                "A participant keeps the locks of an aborted transaction, so its keys stay locked forever (UW "
                "dslabs, lab 4: no progress after an abort).",
            ),
        ),
        (
            AnnouncesEarly,
            Bug(
                "announces-early",
                "A coordinator announces its decision before logging it, so the next leader may decide differently "
                "(Mohan et al. 1986: the commit record is forced).",
            ),
        ),
        (
            partial(TransactionServer, store=ForgetsDecisions),
            Bug(
                "forgets-decisions",
                "Coordinator snapshots omit decisions, so committed transactions are presumed aborted after a "
                "restart (Gray & Lamport 2006, section 3).",
            ),
        ),
        (
            partial(TransactionServer, store=ForgetsPromises),
            Bug(
                "forgets-promises",
                "Participant snapshots omit prepared transactions, so a restart drops their locks and their "
                "decisions are never applied (Gray & Lamport 2006, section 3: the prepared state is stable).",
            ),
        ),
        (
            PresumesFromMemory,
            Bug(
                "presumes-from-memory",
                "Any coordinator replica, even a lagging one, presumes that an unknown transaction was aborted "
                "(Mohan et al. 1986: abort is presumed from the log, not from memory).",
            ),
        ),
        (
            SilenceIsConsent,
            Bug(
                "silence-is-consent",
                "A vote that times out counts as yes (Bernstein et al. 1987, section 7.4: a timeout in the first "
                "phase must abort).",
            ),
        ),
        (
            OverridesNo,
            Bug(
                "overrides-no",
                "A coordinator commits although a group voted no (a quorum instead of unanimity).",
            ),
        ),
        (
            partial(TransactionServer, store=LateCopies),
            Bug(
                "late-copies",
                "A duplicated Prepare after the decision takes the locks again, and a duplicated Decision writes "
                "again (a non-idempotent handler).",
            ),
        ),
        (
            DecidesAlone,
            Bug(
                "decides-alone",
                "A prepared participant aborts unilaterally after a timeout (an unsafe way to avoid blocking in "
                "two-phase commit).",
            ),
        ),
        (
            partial(TransactionServer, store=LastDecisionWins),
            Bug(
                "last-decision-wins",
                "A later abort in the coordinator's log overrides a commit (the first decision must be final).",
            ),
        ),
        (
            partial(TransactionServer, store=RepeatsTransactions),
            Bug(
                "repeats-transactions",
                "Cross-group transactions are not deduplicated, so a retried swap executes twice (UW dslabs, lab 4: "
                "at most once).",
            ),
        ),
        (
            partial(TransactionServer, store=MovesLocked),
            Bug(
                "moves-locked",
                "A shard moves while some of its keys are locked, so the new owner misses the transaction's writes "
                "(UW dslabs, lab 4: reconfiguration waits for locks).",
            ),
        ),
    )
}
"""The server factory and the description of each bug, by name."""
