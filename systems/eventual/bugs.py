"""Planted bugs: common mistakes in eventually consistent stores, each a small change to the correct nodes."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from splitbrain.histories.event import Invocation

from ..node import ClientNode, Context, Node
from ..replicated import Data, Scalar
from ..system import Bug
from .causal_store import CausalStore
from .client import Client
from .last_writer import LastWriter
from .messages import NEVER, Ask, Commit, Digest, Entry, Newer, Seen, Stamp
from .read_committed import ReadCommitted, Transactions
from .sibling_store import Dot, SiblingStore


@dataclass(frozen=True)
class Nodes:
    """The classes that make up a deployment."""

    server: Callable[..., Node]
    client: Callable[..., ClientNode] = Client


class ArrivalOrder(LastWriter):
    """Lets the last write to arrive win."""

    def wins(self, stamp: Stamp, other: Stamp) -> bool:
        return stamp != other


class NoTieBreak(LastWriter):
    """Compares only the counts of timestamps, so each server keeps its local value on a tie."""

    def wins(self, stamp: Stamp, other: Stamp) -> bool:
        return stamp.count > other.count


class NoRepair(LastWriter):
    """Replicates each write once, without hinted handoff or anti-entropy."""

    def on_timer_hand_over(self, ctx: Context) -> None:
        pass

    def on_timer_compare(self, ctx: Context) -> None:
        pass


class OneHint(LastWriter):
    """Keeps only the newest hint for each server, and runs no anti-entropy."""

    def tell(self, ctx: Context, entry: Entry) -> None:
        self.hints = {(server, key): hint for (server, key), hint in self.hints.items() if key == entry.key}
        super().tell(ctx, entry)

    def on_timer_compare(self, ctx: Context) -> None:
        pass


class HintsAlone(LastWriter):
    """Relies on hints, and runs no anti-entropy."""

    def on_timer_compare(self, ctx: Context) -> None:
        pass


class OneWay(LastWriter):
    """Sends no hints, and repairs only the servers that come after it in the server list."""

    def on_timer_hand_over(self, ctx: Context) -> None:
        pass

    def on_Digest(self, ctx: Context, src: str, msg: Digest) -> None:
        if self.servers.index(src) > self.servers.index(ctx.id):
            super().on_Digest(ctx, src, msg)


class NoTombstones(LastWriter):
    """Forgets a key that is deleted."""

    def keep(self, ctx: Context, entry: Entry) -> None:
        super().keep(ctx, entry)
        if entry.value is None and self.stamp(entry.key) == entry.stamp:
            del self.data[entry.key]


class RestartsCounting(LastWriter):
    """Begins to count at zero after a restart."""

    def start(self, ctx: Context) -> None:
        super().start(ctx)
        self.count = 0


class IgnoresDependencies(CausalStore):
    """Makes a value visible as soon as it arrives."""

    def receive(self, ctx: Context, entry: Entry) -> bool:
        self.keep(ctx, entry)
        self.go_on(ctx)
        return True


class RepairsOutOfOrder(CausalStore):
    """Sends only the newest entry during anti-entropy, which becomes visible without its dependencies."""

    def on_Digest(self, ctx: Context, src: str, msg: Digest) -> None:
        known = {seen.key: seen.stamp for seen in msg.seen}
        newer = [entry for entry in self.data.values() if self.wins(entry.stamp, known.get(entry.key, NEVER))]
        if newer:
            ctx.send(src, Newer((max(newer, key=lambda entry: entry.stamp.count),)))


class NearestDependencies(CausalStore):
    """A client that reads a value depends on that value only, not on all that it depends on."""

    def past(self, entry: Entry | None) -> tuple[Seen, ...]:
        return () if entry is None else (Seen(entry.key, entry.stamp),)


class NeverAtOnce(CausalStore):
    """Checks dependencies entry by entry, instead of applying an anti-entropy batch atomically."""

    def on_Newer(self, ctx: Context, src: str, msg: Newer) -> None:
        for entry in msg.entries:
            self.receive(ctx, entry)


class AnswersAnybody(CausalStore):
    """Responds without waiting for the client's dependencies."""

    def on_Ask(self, ctx: Context, src: str, msg: Ask) -> None:
        known = tuple(seen for seen in msg.context if self.shows((seen,)))
        super().on_Ask(ctx, src, Ask(msg.number, msg.f, msg.key, msg.value, known))


class ForgetsReads(Client):
    """Tracks its writes as dependencies, but not its reads."""

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.writing = op.f == "write"
        super().on_invoke(ctx, op)

    def context(self) -> tuple[Seen, ...]:
        return tuple(Seen(key, stamp) for key, stamp in self.written.items())

    def __init__(self, servers: tuple[str, ...], *, roams: bool = False) -> None:
        super().__init__(servers, roams=roams)
        self.writing = False
        self.written: dict[Scalar, Stamp] = {}

    def see(self, seen: Seen) -> None:
        super().see(seen)
        if self.writing:
            self.written[seen.key] = seen.stamp


class DropsSiblings(SiblingStore):
    """Replaces its state with a peer's if the peer has seen more writes, instead of merging."""

    def merge(self, theirs: Mapping[Dot, Data], vector: Mapping[str, int]) -> None:
        if sum(vector.values()) > sum(self.vector.values()):
            self.values = dict(theirs)
            self.vector = dict(vector)


class VectorFirst(SiblingStore):
    """Merges the peer's version vector before its values, so new values appear to be already seen."""

    def merge(self, theirs: Mapping[Dot, Data], vector: Mapping[str, int]) -> None:
        for server, count in vector.items():
            self.vector[server] = max(self.vector.get(server, 0), count)
        super().merge(theirs, vector)


class ReusesDots(SiblingStore):
    """Counts its values from 1 again after a restart."""

    def start(self, ctx: Context) -> None:
        super().start(ctx)
        self.vector.pop(ctx.id, None)


class WritesAtOnce(Transactions):
    """Sends each write immediately, before the commit."""

    def write(self, ctx: Context, key: Scalar, value: Data) -> None:
        super().write(ctx, key, value)
        self.number += 1
        ctx.send(self.servers[int(ctx.id[1:]) % len(self.servers)], Commit(self.number, ((key, value),)))


class FirstWrite(Transactions):
    """Commits the first of several writes to a key."""

    def write(self, ctx: Context, key: Scalar, value: Data) -> None:
        self.buffer.setdefault(key, value)


class StampEach(ReadCommitted):
    """Gives each write of a transaction a separate timestamp."""

    def stamped(
        self, ctx: Context, values: tuple[tuple[Scalar, Data], ...], depends: tuple[Seen, ...]
    ) -> tuple[Entry, ...]:
        return tuple(Entry(key, value, self.next_stamp(ctx), depends) for key, value in values)


class NoTransactionTieBreak(NoTieBreak, ReadCommitted):
    """Compares counts only."""


def bug(name: str, nodes: Nodes, breaks: str) -> tuple[str, tuple[Nodes, Bug]]:
    return name, (nodes, Bug(name, breaks))


LWW = dict(
    (
        bug(
            "arrival-order",
            Nodes(ArrivalOrder),
            "The last write to arrive wins, so replicas diverge (Dynamo, section 4.4: no versions).",
        ),
        bug(
            "no-tie-break",
            Nodes(NoTieBreak),
            "Ties between equal timestamps are not broken, so replicas diverge permanently (Cassandra 2.0, found by "
            "Jepsen: equal timestamps).",
        ),
        bug(
            "no-repair",
            Nodes(NoRepair),
            "There is no hinted handoff or anti-entropy, so writes dropped by a partition are never replicated "
            "(Dynamo, sections 4.6 and 4.7).",
        ),
        bug(
            "hints-alone",
            Nodes(HintsAlone),
            "Hints are kept only in memory, so after a restart their writes are never replicated (Dynamo, section "
            "4.7).",
        ),
        bug(
            "one-way",
            Nodes(OneWay),
            "Anti-entropy runs in one direction only, so the first server never receives the other servers' values "
            "(Demers 1987).",
        ),
        bug(
            "no-tombstones",
            Nodes(NoTombstones),
            "A server that missed a delete resurrects the deleted value (Demers 1987: death certificates).",
        ),
        bug(
            "restarts-counting",
            Nodes(RestartsCounting),
            "After a restart, new writes lose to older ones (Lamport 1978: clocks must not go back).",
        ),
        bug(
            "one-hint",
            Nodes(OneHint),
            "Only the newest hint is kept, so other keys stay stale (Dynamo, section 4.6).",
        ),
    )
)
CAUSAL = dict(
    (
        bug(
            "ignores-dependencies",
            Nodes(IgnoresDependencies),
            "A value is visible before its dependencies (the comment before the photo; COPS, SOSP 2011, section 2).",
        ),
        bug(
            "repairs-out-of-order",
            Nodes(RepairsOutOfOrder),
            "Anti-entropy exposes the newest value before its dependencies (Bayou, SOSP 1997: the prefix property).",
        ),
        bug(
            "nearest-dependencies",
            Nodes(NearestDependencies),
            "Clients track the value they read but not its transitive dependencies, which a newer value on another "
            "server may lack (a misapplication of COPS, section 4.1.2).",
        ),
        bug(
            "never-at-once",
            Nodes(NeverAtOnce),
            "Two values that wait for each other never become visible, so replicas do not converge (a past bug in "
            "this store).",
        ),
        bug(
            "answers-anybody",
            Nodes(AnswersAnybody),
            "A server responds before it has seen the client's dependencies, so clients miss their own writes (Terry "
            "et al., PDIS 1994: read your writes).",
        ),
        bug(
            "forgets-reads",
            Nodes(CausalStore, ForgetsReads),
            "A client does not track the versions it has read, so later reads go back in time and later writes lack "
            "dependencies (Terry et al., PDIS 1994: monotonic reads, writes follow reads).",
        ),
    )
)
SIBLINGS = dict(
    (
        bug(
            "drops-siblings",
            Nodes(DropsSiblings),
            "Concurrent writes overwrite each other (Riak, found by Jepsen: allow_mult off).",
        ),
        bug(
            "vector-first",
            Nodes(VectorFirst),
            "A received version is marked as seen before its value is stored (Preguiça et al. 2010).",
        ),
        bug(
            "reuses-dots",
            Nodes(ReusesDots),
            "After a restart, new values reuse the dots of old ones and are not replicated (Riak: reused actor IDs).",
        ),
    )
)
READ_COMMITTED = dict(
    (
        bug(
            "writes-at-once",
            Nodes(ReadCommitted, WritesAtOnce),
            "Writes are visible before the commit: aborted and intermediate reads (HAT, VLDB 2014, section 5.1.1).",
        ),
        bug(
            "first-write",
            Nodes(ReadCommitted, FirstWrite),
            "A key that is written twice keeps the first value, so other transactions read an intermediate state "
            "(Adya 2000: G1b).",
        ),
        bug(
            "stamp-each-write",
            Nodes(StampEach, Transactions),
            "Two transactions overwrite each other, each winning on a different key (dirty write, G0: HAT, section "
            "5.1.1).",
        ),
        bug(
            "no-tie-break",
            Nodes(NoTransactionTieBreak, Transactions),
            "Ties between commits with equal timestamps are not broken, so replicas diverge permanently (HAT, "
            "section 5.1.1: unique timestamps).",
        ),
    )
)
