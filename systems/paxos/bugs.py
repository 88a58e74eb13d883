"""Planted bugs: common Paxos mistakes, each a small change to the correct nodes."""

from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import partial

from ..key_value import LOG, Command, NotLeader, Reply, Request, Snapshot, Store, command_of
from ..node import Context
from ..replicated import Data, Scalar
from ..system import Bug
from .messages import NOOP, Accept, Accepted, Promise
from .messages import Snapshot as Settled
from .replica import PaxosReplica
from .server import Server
from .synod import Ballot, Vote


class ForgetsPromise(PaxosReplica):
    """Keeps its promise in memory only."""

    def save_promise(self, ctx: Context) -> None:
        pass


class LazyDisk(PaxosReplica):
    """Responds without syncing its vote to disk."""

    def save_vote(self, ctx: Context, slot: int, vote: Vote) -> None:
        ctx.storage.put(f"vote/{slot}", vote)


class AcceptsAnything(PaxosReplica):
    """Votes in ballots below its promise."""

    def on_Accept(self, ctx: Context, src: str, msg: Accept) -> None:
        if self.durable and msg.ballot < self.promised and msg.slot > self.executed:
            self.vote(ctx, msg.slot, Vote(msg.ballot, msg.command))
            ctx.send(src, Accepted(msg.ballot, msg.slot))
        else:
            super().on_Accept(ctx, src, msg)


class IgnoresVotes(PaxosReplica):
    """Proposes its own commands from the first slot that it has not executed."""

    def inherited(self) -> list[Data]:
        return []


class FirstVote(PaxosReplica):
    """Proposes the first reported vote instead of the vote with the highest ballot."""

    def inherited(self) -> list[Data]:
        first: dict[int, Data] = {}
        for promise in self.promises.values():
            for numbered in promise.votes:
                first.setdefault(numbered.slot, numbered.vote.value)
        return [first.get(slot, NOOP) for slot in range(self.executed + 1, max(first, default=self.executed) + 1)]


class HastyHoles(PaxosReplica):
    """Treats a slot as a hole unless every acceptor that promised has voted in it."""

    def inherited(self) -> list[Data]:
        voters: defaultdict[int, int] = defaultdict(int)
        for promise in self.promises.values():
            for numbered in promise.votes:
                voters[numbered.slot] += 1
        values = enumerate(super().inherited(), self.executed + 1)
        return [value if voters[slot] == len(self.promises) else NOOP for slot, value in values]


class CountsTwice(PaxosReplica):
    """Counts responses instead of distinct acceptors."""

    def on_Accepted(self, ctx: Context, src: str, msg: Accepted) -> None:
        learner = self.open.get(msg.slot)
        if learner is not None and src in learner.voters:
            src = f"{src} once more"
        super().on_Accepted(ctx, src, msg)


class SmallQuorum(PaxosReplica):
    """Treats a proposal as chosen with one vote less than a majority."""

    def send_accept(self, ctx: Context, slot: int, command: Data) -> None:
        super().send_accept(ctx, slot, command)
        self.open[slot].majority -= 1


class CountsOldPromises(PaxosReplica):
    """Counts promises for earlier ballots toward the current one."""

    def on_Promise(self, ctx: Context, src: str, msg: Promise) -> None:
        super().on_Promise(ctx, src, Promise(self.ballot, msg.forgotten, msg.votes))


class LearnsFromAnyVote(PaxosReplica):
    """Treats its own vote as the chosen value, regardless of the vote's ballot."""

    def learn(self, ctx: Context, ballot: Ballot, chosen: int) -> None:
        for slot in range(self.executed + 1, chosen + 1):
            if slot in self.votes:
                self.chosen.setdefault(slot, self.votes[slot].value)
        self.execute(ctx)


class ReusesBallots(PaxosReplica):
    """Begins to campaign before its ballot is on its disk, and does not count its restarts."""

    def next_ballot(self, ctx: Context) -> Ballot:
        return Ballot(self.promised.number + 1, self.me, 0)

    def save_promise(self, ctx: Context) -> None:
        if self.promised.node != self.me:
            super().save_promise(ctx)


class LeadsTwice(PaxosReplica):
    """Campaigns again after stepping down, with the same ballot and the old promises."""

    def step_down(self, ctx: Context) -> None:
        self.leading = False
        super().step_down(ctx)


class ClearsEarly(PaxosReplica):
    """Forgets a slot as soon as a majority has executed it."""

    def settled(self) -> int:
        return sorted(self.reports.get(peer, 0) for peer in self.peers)[(len(self.peers) - 1) // 2]


class ClearsUnsaved(PaxosReplica):
    """Reports executed slots as saved without persisting them."""

    def save(self, ctx: Context) -> None:
        self.saved = self.executed


class RestoresAnything(PaxosReplica):
    """Installs every snapshot, even one that is older than its state."""

    def on_Snapshot(self, ctx: Context, src: str, msg: Settled) -> None:
        self.restore(msg)
        self.execute(ctx)
        self.save(ctx)


class LeaderCatchesUp(PaxosReplica):
    """Accepts a late `Chosen` or `Snapshot` while it leads."""

    def may_catch_up(self) -> bool:
        return True


class ReadsLocally(Server):
    """Serves reads from the leader's local state."""

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        if self.replica.leading and msg.f in ("read", "get"):
            ctx.send(src, Reply(msg.number, self.store.execute(msg.f, msg.key, None, None)))
        else:
            super().on_Request(ctx, src, msg)


class ForgetsDuplicates(Store):
    """Executes every command in the log, including duplicates."""

    def apply(self, command: Command) -> Scalar:
        client, number, f, key, value, expected = command
        output = self.execute(f, key, value, expected)
        self.replies[client] = Reply(number, output)
        return output


class ProposesDuplicates(Server):
    """Proposes every request that arrives."""

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        if not self.replica.propose(ctx.sub(LOG), command_of(src, msg)):
            ctx.send(src, NotLeader(msg.number, self.replica.leader))


class SnapshotWithoutDuplicates(Store):
    """Leaves the duplicate table out of snapshots."""

    def snapshot(self) -> Snapshot:
        return super().snapshot()[0], ()


PLANTED: dict[str, tuple[Callable[[Sequence[str]], Server], Bug]] = {
    bug.name: (make, bug)
    for make, bug in (
        (
            partial(Server, replica=ForgetsPromise),
            Bug(
                "promise-in-memory",
                "An acceptor does not persist its promise, so after a restart it votes in a lower ballot (UW dslabs, "
                "lab 3, with restarts: the volatile acceptor).",
            ),
        ),
        (
            partial(Server, replica=LazyDisk),
            Bug(
                "lazy-disk",
                "An acceptor responds before its vote is synced, so a crash can lose a chosen value (NATS 2.12.1, "
                "found by Jepsen: acknowledged before fsync).",
            ),
        ),
        (
            partial(Server, replica=AcceptsAnything),
            Bug(
                "accepts-anything",
                "An acceptor votes in ballots below its promise, so a deposed leader still gets values chosen (a "
                "classic mistake in MIT 6.824, lab 3).",
            ),
        ),
        (
            partial(Server, replica=IgnoresVotes),
            Bug(
                "ignores-votes",
                "A new leader ignores earlier votes and proposes its own commands in slots that may already be "
                "chosen (UW dslabs, lab 3: the quorum checks with staged leader changes).",
            ),
        ),
        (
            partial(Server, replica=FirstVote),
            Bug(
                "first-vote",
                "A new leader adopts the first reported vote instead of the vote with the highest ballot (a classic "
                "mistake in MIT 6.824, lab 3).",
            ),
        ),
        (
            partial(Server, replica=HastyHoles),
            Bug(
                "hasty-holes",
                "A new leader treats a slot as a hole unless its whole quorum voted in it, and overwrites a chosen "
                "value (UW dslabs, lab 3: logs with holes).",
            ),
        ),
        (
            partial(Server, replica=CountsTwice),
            Bug(
                "counts-twice",
                "A leader counts responses instead of distinct acceptors, so a duplicated vote can complete a "
                "majority (a classic mistake in MIT 6.824, lab 3).",
            ),
        ),
        (
            partial(Server, replica=SmallQuorum),
            Bug(
                "small-quorum",
                "The quorum is one vote short of a majority, so two quorums need not intersect (a classic mistake in "
                "MIT 6.824, lab 3: counting oneself twice).",
            ),
        ),
        (
            partial(Server, replica=CountsOldPromises),
            Bug(
                "counts-old-promises",
                "A candidate counts a late promise from an earlier ballot (a classic mistake with Raft terms in MIT "
                "6.824).",
            ),
        ),
        (
            partial(Server, replica=LearnsFromAnyVote),
            Bug(
                "learns-from-any-vote",
                "A replica treats its vote from an older ballot as chosen, although the leader has since proposed a "
                "different value (like a Raft commit index beyond the matching prefix).",
            ),
        ),
        (
            partial(Server, replica=ReusesBallots),
            Bug(
                "reuses-ballots",
                "A restarted replica reuses a ballot and proposes a second value in it (sequence numbers that reset "
                "on restart).",
            ),
        ),
        (
            partial(Server, replica=LeadsTwice),
            Bug(
                "leads-twice",
                "A leader that stepped down resumes the same ballot with its old promises and proposes different "
                "commands (a past bug in this store, found by random crashes).",
            ),
        ),
        (
            partial(Server, replica=ClearsEarly),
            Bug(
                "clears-early",
                "The log is compacted once a majority has executed it, so a leader can discard a slot that is still "
                "open, and crashes when it resends the proposal (UW dslabs, lab 3: garbage collection).",
            ),
        ),
        (
            partial(Server, replica=ClearsUnsaved),
            Bug(
                "clears-unsaved",
                "The log is compacted before the replicas have persisted their state, so a restart loses both "
                "(garbage collection followed by a crash).",
            ),
        ),
        (
            partial(Server, replica=RestoresAnything),
            Bug(
                "restores-anything",
                "A replica installs a stale snapshot over newer state and loses executed commands (MIT 6.5840, "
                "CondInstallSnapshot).",
            ),
        ),
        (
            ReadsLocally,
            Bug(
                "reads-locally",
                "The leader serves reads from local state, so a deposed leader returns stale values (etcd 0.4.1 and "
                "Consul, found by Jepsen).",
            ),
        ),
        (
            partial(ProposesDuplicates, store=ForgetsDuplicates),
            Bug(
                "no-dedup",
                "Requests are not deduplicated, so a retry takes effect twice (MongoDB 4.2.6, found by Jepsen: "
                "retried writes).",
            ),
        ),
        (
            partial(Server, store=SnapshotWithoutDuplicates),
            Bug(
                "snapshot-without-duplicates",
                "Snapshots omit the duplicate table, so a retry takes effect again after a restart (MIT 6.5840, lab "
                "4C).",
            ),
        ),
        (
            partial(Server, replica=LeaderCatchesUp),
            Bug(
                "leader-catches-up",
                "A deposed leader learns a chosen command from a late response, and its next heartbeat makes a "
                "follower execute a different one (this store, up to Splitbrain 0.7).",
            ),
        ),
    )
}
"""The server factory and the description of each bug, by name."""
