"""Log replication (sections 5.3 and 5.4.2): the leader makes its followers' logs match its own."""

from collections.abc import Sequence
from dataclasses import dataclass

from ..node import Context
from ..replicated import Data, Service, StateMachine
from .messages import (
    BATCH,
    ELECTION,
    HEARTBEAT,
    NOOP,
    Appended,
    AppendEntries,
    Conflict,
    Entry,
    InstallSnapshot,
)
from .snapshots import Snapshots


@dataclass
class Follower:
    """The leader's record of a follower's progress."""

    next: int
    """The index of the next entry to send (the paper's nextIndex)."""
    heard: int
    """The time of its last response, on the leader's clock (nanoseconds)."""
    match: int = 0
    """The highest index known to be replicated on it (the paper's matchIndex)."""
    answered: int = 0
    """The highest message number that it has responded to."""
    awaited: int = 0
    """The number of the in-flight message that blocks further entries, or 0."""


class Replication(Snapshots):
    """Replicates commands as the leader, and appends the leader's entries as a follower."""

    batch_size = BATCH  # A knob.

    def __init__(self, peers: Sequence[str], machine: StateMachine, service: Service) -> None:
        super().__init__(peers, machine, service)
        self.followers: dict[str, Follower] = {}
        """Leader: the other members."""
        self.first = 0
        """Leader: the index of the first entry of its term."""
        self.sent = 0
        """Leader: the sequence number of the last message sent to a follower in this term."""
        self.asked = 0
        """Leader: the first message number whose responses can confirm the latest read."""

    # Leader

    def lead(self, ctx: Context) -> None:
        """Become the leader and append a no-op. Committing it also commits all earlier entries (section 8)."""
        self.state, self.leader = "leader", self.me
        ctx.cancel_timer("election")
        self.followers = {}
        self.sent = self.asked = 0
        self.first = self.log.last + 1
        self.open = {entry.command for entry in self.log.since(self.commit + 1, self.log.last)}
        self.append(ctx, Entry(self.term, NOOP))
        ctx.set_timer("heartbeat", HEARTBEAT)

    def step_down(self, ctx: Context) -> None:
        super().step_down(ctx)
        ctx.cancel_timer("heartbeat")

    def propose(self, ctx: Context, command: Data) -> bool:
        """See systems/replicated.py."""
        if self.state == "leader" and command not in self.open:
            self.append(ctx, Entry(self.term, command))
        return self.state == "leader"

    def append(self, ctx: Context, entry: Entry) -> None:
        """Append an entry, and replicate to the followers that have no message in flight.

        The local copy counts toward the majority immediately, because messages are held until it is durable.
        """
        self.log.append(ctx.storage, entry)
        self.save_log(ctx)
        self.open.add(entry.command)
        self.track_members(ctx)
        self.replicate(ctx)
        if not self.followers:
            ctx.set_timer("alone", 0)

    def track_members(self, ctx: Context) -> None:
        """Update `followers` to the current membership. Replication to a new follower starts at the last entry."""
        self.followers = {
            member: self.followers.get(member) or Follower(next=max(1, self.log.last), heard=ctx.now)
            for member in self.log.members
            if member != self.me
        }

    def on_timer_alone(self, ctx: Context) -> None:
        """Commit in a single-member group, now that the appended entries are durable."""
        if self.state == "leader":
            self.answered(ctx)

    def replicate(self, ctx: Context) -> None:
        for name, follower in self.followers.items():
            self.send_news(ctx, name, follower)

    def send_news(self, ctx: Context, name: str, follower: Follower) -> None:
        """Send the follower its missing entries or a snapshot, or an empty AppendEntries to confirm a read.

        Only one such message is in flight per follower. Entries appended meanwhile are batched into the next one.
        """
        if follower.awaited or (follower.next > self.log.last and follower.answered >= self.asked):
            return
        follower.awaited = self.sent + 1
        if follower.next > self.log.base:
            self.send_append(ctx, name, follower.next - 1, self.log.since(follower.next, self.batch_size))
        else:
            self.sent += 1
            ctx.send(name, InstallSnapshot(self.term, self.snapshot, self.sent))

    def send_append(self, ctx: Context, name: str, prev: int, entries: tuple[Entry, ...]) -> None:
        """Send entries that come after the one at `prev`."""
        self.sent += 1
        ctx.send(name, AppendEntries(self.term, prev, self.log.term(prev), entries, self.commit, self.sent))

    def on_timer_heartbeat(self, ctx: Context) -> None:
        """Send heartbeats. A response also unblocks replication to a follower whose in-flight message was lost."""
        if not self.majority([name for name in self.log.members if self.is_heard(ctx, name)]):
            self.follow(ctx, None)  # no majority responds, so let another server lead (thesis, section 6.2)
            return
        for name, follower in self.followers.items():
            self.send_append(ctx, name, max(follower.next - 1, self.log.base), ())
        ctx.set_timer("heartbeat", HEARTBEAT)

    def is_heard(self, ctx: Context, name: str) -> bool:
        """Return whether the member is this server, or has responded within the maximum election timeout."""
        return name == self.me or ctx.now - self.followers[name].heard <= ELECTION[-1]

    def on_Appended(self, ctx: Context, src: str, msg: Appended) -> None:
        follower = self.answering(ctx, src, msg)
        if follower is not None:
            if msg.match > follower.match:
                follower.match, follower.next = msg.match, max(follower.next, msg.match + 1)
            self.answered(ctx)
            self.send_news(ctx, src, follower)

    def on_Conflict(self, ctx: Context, src: str, msg: Conflict) -> None:
        follower = self.answering(ctx, src, msg)
        if follower is not None:
            if msg.prev_index == follower.next - 1:
                follower.next = max(follower.match + 1, msg.index)
            self.answered(ctx)
            self.send_news(ctx, src, follower)

    def answering(self, ctx: Context, src: str, msg: Appended | Conflict) -> Follower | None:
        """Record a response and return its follower. Return None if it is not from a follower in this leader's term."""
        follower = self.followers.get(src) if self.state == "leader" and msg.term == self.term else None
        if follower is not None:
            follower.heard = ctx.now
            if msg.number > follower.answered:
                follower.answered = msg.number
            if msg.number >= follower.awaited:
                follower.awaited = 0
        return follower

    def answered(self, ctx: Context) -> None:
        """Commit the entries that a majority has replicated. Called after each response from a follower."""
        if self.commit < self.log.last:
            matches = [follower.match for follower in self.followers.values()]
            index = self.known_to_majority(self.log.last, matches)
            if index > self.commit and self.may_commit(index):
                self.commit_upto(ctx, index)

    def may_commit(self, index: int) -> bool:
        """Return whether the entry is from this term. Older entries are only committed indirectly (section 5.4.2)."""
        return self.log.term(index) == self.term

    # Follower

    def on_AppendEntries(self, ctx: Context, src: str, msg: AppendEntries) -> None:
        if not self.in_term(ctx, src, msg.term):
            return
        self.follow(ctx, src)
        if not self.log.holds(msg.prev_index, msg.prev_term):
            index = self.log.conflict(msg.prev_index)
            ctx.send(src, Conflict(self.term, msg.prev_index, index, msg.number))
            return
        match = msg.prev_index + len(msg.entries)
        self.store(ctx, msg.prev_index, msg.entries)
        committed = self.committed_here(msg.commit, match)
        if committed > self.commit:
            self.commit_upto(ctx, committed)
        ctx.send(src, Appended(self.term, match, msg.number))

    def committed_here(self, commit: int, match: int) -> int:
        """Cap the leader's commit index at `match`, beyond which this log may differ from the leader's."""
        return commit if commit < match else match

    def store(self, ctx: Context, prev: int, entries: tuple[Entry, ...]) -> None:
        """Append the missing entries, truncating the log only at a conflict.

        The message may be delayed, so entries beyond its end must otherwise be kept.
        """
        for index, entry in enumerate(entries, prev + 1):
            if not self.log.holds(index, entry.term):
                self.log.cut(ctx.storage, index)
                self.log.append(ctx.storage, entry)
                self.save_log(ctx)
