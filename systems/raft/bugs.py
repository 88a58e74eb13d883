"""Planted bugs: common Raft mistakes, each a small change to the correct nodes."""

from collections.abc import Callable, Sequence
from functools import partial

from ..key_value import Command, KeyValueServer, NotLeader, Reply, Request, Snapshot, command_of
from ..node import Context
from ..replicated import Data, Scalar
from ..system import Bug
from .forwarding import Forwarder, MemberClient, ReadQueue
from .log import Log
from .messages import Appended, Entry, InstallSnapshot, Outdated, RequestVote, Vote
from .replica import RaftReplica
from .server import READS, RaftStore, Server

# Leader election


class ForgetsVote(RaftReplica):
    """Keeps its vote in memory only."""

    def save_vote(self, ctx: Context) -> None:
        ctx.storage.put("term", (self.term, None))
        ctx.storage.sync()


class ForgetsTerm(RaftReplica):
    """Keeps term and vote in memory only."""

    def save_vote(self, ctx: Context) -> None:
        pass


class VotesTwice(RaftReplica):
    """Does not check whether it has already voted in the term."""

    def on_RequestVote(self, ctx: Context, src: str, msg: RequestVote) -> None:
        if not msg.pre and msg.term == self.term and self.state != "leader":
            self.voted_for = None
        super().on_RequestVote(ctx, src, msg)


class VotesForAnyone(RaftReplica):
    """Does not compare logs."""

    def is_up_to_date(self, msg: RequestVote) -> bool:
        return True


class CountsOldVotes(RaftReplica):
    """Counts every vote that arrives while it is a candidate."""

    def on_Vote(self, ctx: Context, src: str, msg: Vote) -> None:
        if self.request is not None and self.request.pre == msg.pre:
            self.count(ctx, src)


class StaysLeader(RaftReplica):
    """Adopts a higher term from a response without stepping down."""

    def on_Outdated(self, ctx: Context, src: str, msg: Outdated) -> None:
        if self.state == "leader" and msg.term > self.term:
            self.term, self.voted_for = msg.term, None
            self.save_vote(ctx)
        else:
            super().on_Outdated(ctx, src, msg)


# Log replication


class LazyDisk(RaftReplica):
    """Acknowledges entries without syncing them to disk."""

    def save_log(self, ctx: Context) -> None:
        pass


class CommitsOldTerms(RaftReplica):
    """Starts its term without a no-op entry, and commits entries of any term by counting replicas."""

    def append(self, ctx: Context, entry: Entry) -> None:
        if entry.command is not None:
            super().append(ctx, entry)
        else:
            self.track_members(ctx)

    def may_commit(self, index: int) -> bool:
        return True


class ReadsThroughLog(Server):
    """Sends reads through the log, as in MIT's labs, so it needs no entry at the start of a term."""

    def agree(self, ctx: Context, command: Command) -> bool:
        return KeyValueServer.agree(self, ctx, command)


class CommitsUnmatched(RaftReplica):
    """Adopts the leader's commit index even for entries that are not known to match the leader's log."""

    def committed_here(self, commit: int, match: int) -> int:
        return min(commit, self.log.last)


class TruncatesOnAppend(RaftReplica):
    """Truncates its log on every accepted AppendEntries, even without a conflict."""

    def store(self, ctx: Context, prev: int, entries: tuple[Entry, ...]) -> None:
        if prev >= self.log.base:
            self.log.cut(ctx.storage, prev + 1)
        super().store(ctx, prev, entries)


class AppliesEarly(RaftReplica):
    """As the leader, applies entries and responds before they are replicated."""

    def append(self, ctx: Context, entry: Entry) -> None:
        super().append(ctx, entry)
        self.commit_upto(ctx, self.log.last)


class SmallQuorum(RaftReplica):
    """Uses a quorum that is one server short of a majority."""

    def known_to_majority(self, mine: int, others: list[int]) -> int:
        reached = sorted([mine, *others] if self.me in self.log.members else others)
        return reached[min((len(reached) - 1) // 2 + 1, len(reached) - 1)]


# Snapshots


class RestoresAnything(RaftReplica):
    """Installs every snapshot, even one that is older than its state."""

    def on_InstallSnapshot(self, ctx: Context, src: str, msg: InstallSnapshot) -> None:
        if self.in_term(ctx, src, msg.term):
            self.follow(ctx, src)
            if msg.snapshot.index < self.log.base:
                self.log.cut(ctx.storage, self.log.base + 1)
                self.log = Log(msg.snapshot.members)
            self.install(ctx, msg.snapshot)
            ctx.send(src, Appended(self.term, msg.snapshot.index, msg.number))


class SnapshotWithoutDuplicates(RaftStore):
    """Leaves the duplicate table out of snapshots."""

    def snapshot(self) -> Snapshot:
        return super().snapshot()[0], ()


# Membership


class OverlappingChanges(RaftReplica):
    """Changes the members while the last change is not committed."""

    def is_settled(self) -> bool:
        return self.first <= self.commit


class LeavesTooSoon(RaftReplica):
    """Stops standing for election as soon as its removal is in its log."""

    def may_stand(self) -> bool:
        return self.me in self.log.members


class ChangesTooSoon(RaftReplica):
    """Changes the membership before committing an entry in its term."""

    def is_settled(self) -> bool:
        return self.log.changed <= self.commit


# Clients


class ReadsLocally(Server):
    """Serves reads from the leader's local state."""

    def agree(self, ctx: Context, command: Command) -> bool:
        if self.replica.state == "leader" and command[2] in READS:
            self.readable(ctx, command)
            return True
        return super().agree(ctx, command)


class ReadsTooSoon(RaftReplica):
    """Serves reads immediately after its election, using a possibly stale commit index."""

    def sufficient(self) -> int:
        return self.commit


class ReadsByLease(Server):
    """Serves reads from the leader's local state if a majority has responded recently."""

    def agree(self, ctx: Context, command: Command) -> bool:
        replica = self.replica
        responsive = [name for name in replica.log.members if replica.state == "leader" and replica.is_heard(ctx, name)]
        if command[2] in READS and replica.majority(responsive) and replica.applied >= replica.first:
            self.readable(ctx, command)
            return True
        return super().agree(ctx, command)


class ReusesContext(ReadQueue):
    """Reuses the first attempt's context for a retried read, so old responses confirm it and all earlier reads."""

    def lead(self, ctx: Context) -> None:
        self.contexts: dict[Data, int] = {}
        super().lead(ctx)

    def context(self, request: Data) -> int:
        return self.contexts.setdefault(request, self.asked)


class ForgetsDuplicates(RaftStore):
    """Executes every command in the log, including duplicates."""

    def apply(self, command: Command) -> Scalar:
        client, number, f, key, value, expected = command
        output = self.execute(f, key, value, expected)
        self.replies[client] = Reply(number, output)
        return output


class ProposesDuplicates(Server):
    """Proposes every request that arrives."""

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        if not self.agree(ctx, command_of(src, msg)):
            ctx.send(src, NotLeader(msg.number, self.replica.leader))


class AnswersByIndex(Server):
    """Responds to a request with the output of the entry at its index, even if that entry has been replaced."""

    def __init__(self, peers: Sequence[str]) -> None:
        super().__init__(peers)
        self.waiting: dict[int, tuple[str, int]] = {}

    def agree(self, ctx: Context, command: Command) -> bool:
        before = self.replica.log.last
        taken = super().agree(ctx, command)
        if self.replica.log.last > before:
            self.waiting[self.replica.log.last] = command[:2]
        return taken

    def applied(self, ctx: Context, command: Command, output: Scalar) -> None:
        client, number = self.waiting.pop(self.replica.applied, ("", 0))
        if client:
            ctx.send(client, Reply(number, output))


PLANTED: dict[str, tuple[Callable[[Sequence[str]], Server], Bug]] = {
    bug.name: (make, bug)
    for make, bug in (
        (
            partial(Server, replica=ForgetsVote),
            Bug(
                "vote-in-memory",
                "A server does not persist its vote, so after a restart it votes again in the same term (MIT 6.5840, "
                "lab 3C; Redis-Raft, found by Jepsen: split brain and lost updates).",
            ),
        ),
        (
            partial(Server, replica=ForgetsTerm),
            Bug(
                "term-in-memory",
                "A server does not persist its term, so after a restart it follows leaders and votes in old terms "
                "(MIT 6.5840, lab 3C).",
            ),
        ),
        (
            partial(Server, replica=VotesTwice),
            Bug(
                "votes-twice",
                "A server votes for several candidates in the same term (a classic mistake in MIT 6.5840, lab 3A).",
            ),
        ),
        (
            partial(Server, replica=VotesForAnyone),
            Bug(
                "votes-for-anyone",
                "A server votes without comparing logs, so a candidate that lacks committed entries can be elected "
                "(a classic mistake in MIT 6.5840, lab 3B: the election restriction).",
            ),
        ),
        (
            partial(Server, replica=CountsOldVotes),
            Bug(
                "counts-old-votes",
                "A candidate counts votes from an earlier term, so a term can have two leaders (MIT's Students' "
                "Guide to Raft: term confusion).",
            ),
        ),
        (
            partial(Server, replica=StaysLeader),
            Bug(
                "stays-leader",
                "A leader adopts a higher term without stepping down (a classic mistake in MIT 6.5840, lab 3A).",
            ),
        ),
        (
            partial(Server, replica=LazyDisk),
            Bug(
                "lazy-log",
                "A server acknowledges entries before they are synced, so a crash can lose committed entries (NATS "
                "2.12.1, found by Jepsen: acknowledged before fsync).",
            ),
        ),
        (
            partial(ReadsThroughLog, replica=CommitsOldTerms),
            Bug(
                "commits-old-terms",
                "A leader commits an entry from an earlier term by counting replicas, although a server without it "
                "can still be elected (figure 8 of the paper; MIT 6.5840, lab 3C).",
            ),
        ),
        (
            partial(Server, replica=CommitsUnmatched),
            Bug(
                "commits-unmatched",
                "A follower advances its commit index beyond the prefix that is known to match the leader's log "
                "(MIT's Students' Guide to Raft: the index of the last new entry).",
            ),
        ),
        (
            partial(Server, replica=TruncatesOnAppend),
            Bug(
                "truncates-on-append",
                "A delayed AppendEntries truncates newer entries that were already acknowledged (MIT's Students' "
                "Guide to Raft; Maelstrom's own Raft in Python).",
            ),
        ),
        (
            partial(Server, replica=AppliesEarly),
            Bug(
                "applies-early",
                "A leader applies uncommitted entries and responds to clients (Elasticsearch 1.1.0, found by Jepsen: "
                "acknowledged before it was replicated).",
            ),
        ),
        (
            partial(Server, replica=SmallQuorum),
            Bug(
                "small-quorum",
                "The quorum for commits and reads is one server short of a majority (a classic mistake in MIT "
                "6.5840, lab 3B: counting oneself twice).",
            ),
        ),
        (
            partial(Server, replica=RestoresAnything),
            Bug(
                "restores-anything",
                "A server installs a stale snapshot over newer state and loses acknowledged entries (MIT 6.5840, lab "
                "3D: CondInstallSnapshot).",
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
            partial(Server, replica=OverlappingChanges),
            Bug(
                "overlapping-changes",
                "A membership change starts before the previous one is committed, which allows two disjoint "
                "majorities (RethinkDB 2.2.3, found by Jepsen: reconfiguration).",
            ),
        ),
        (
            partial(Server, replica=ChangesTooSoon),
            Bug(
                "changes-too-soon",
                "A new leader changes the membership before committing an entry in its term, so the change can "
                "overlap an earlier leader's (Ongaro, 2015: the bug in single-server membership changes).",
            ),
        ),
        (
            partial(Server, replica=LeavesTooSoon),
            Bug(
                "leaves-too-soon",
                "A leader whose own removal is uncommitted neither stands for election nor votes for a shorter log, "
                "so elections deadlock (Ongaro's thesis, section 4.2.2; this store, up to Splitbrain 0.7).",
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
            partial(Server, replica=ReadsTooSoon),
            Bug(
                "reads-too-soon",
                "A new leader serves reads before it knows which entries are committed (Ongaro's thesis, section "
                "6.4: the no-op at the start of a term).",
            ),
        ),
        (
            ReadsByLease,
            Bug(
                "reads-by-lease",
                "The leader serves local reads under a lease as long as the election timeout, which other servers do "
                "not honor (YugaByte DB 1.1.9, found by Jepsen: leases; Ongaro's thesis, section 6.4.1).",
            ),
        ),
        (
            partial(Forwarder, replica=ReusesContext),
            Bug(
                "reuses-read-context",
                "A retried read reuses its context, so late responses to the first attempt confirm newer reads on a "
                "deposed leader (etcd issue 20418).",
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
            AnswersByIndex,
            Bug(
                "answers-by-index",
                "A server matches applied entries to requests by index alone, so it responds even if another leader "
                "has replaced the entry (a classic mistake in MIT 6.5840, lab 4A).",
            ),
        ),
    )
}
"""The server factory and the description of each bug, by name."""

CLIENTS = {"reuses-read-context": MemberClient}
"""The client class of each bug that needs a special one."""
