"""The state of a replica, and the rules for all servers (figure 2 of the paper)."""

from collections.abc import Collection, Sequence
from typing import Literal

from ..node import Context, Node
from ..replicated import Data, Service, StateMachine
from .log import Log
from .messages import ELECTION, Outdated, RequestVote, Snapshot


class State(Node):
    """The state of a replica. The term, vote and log are synced before any message that depends on them is sent."""

    def __init__(self, peers: Sequence[str], machine: StateMachine, service: Service) -> None:
        self.me = ""
        self.machine = machine
        self.service = service
        # Persistent
        self.term = 0
        self.voted_for: str | None = None
        self.log = Log(peers)
        self.snapshot = Snapshot(0, 0, tuple(peers), None)
        # Volatile
        self.commit = 0
        """The entries up to this one are committed, as far as this replica knows."""
        self.applied = 0
        """The entries up to this one were applied to the machine."""
        self.state: Literal["follower", "candidate", "leader"] = "follower"
        self.leader: str | None = None
        """The leader of this term, if known."""
        self.heard = 0
        """When it last heard from that leader (its own clock, nanoseconds)."""
        self.request: RequestVote | None = None
        """Candidate: its pending vote or pre-vote request."""
        self.open: set[Data] = set()
        """Leader: the commands in its log that are not applied yet."""

    def start(self, ctx: Context) -> None:
        self.me = ctx.id
        storage = ctx.storage
        self.term, self.voted_for = storage.get("term", (0, None))  # type: ignore[misc]
        snapshot = storage.get("snapshot", self.snapshot)
        assert isinstance(snapshot, Snapshot)
        self.log.load(storage, snapshot)
        if snapshot.index > 0:
            self.restore(snapshot)
        ctx.set_timer("election", self.patience(ctx))

    def role(self) -> str:
        return self.state

    def majority(self, servers: Collection[str]) -> bool:
        """Whether more than half of the members are among the servers."""
        members = self.log.members
        return 2 * sum(member in servers for member in members) > len(members)

    def known_to_majority(self, mine: int, others: list[int]) -> int:
        """Return the highest value that a majority of members has reached. `mine` counts only for a member."""
        reached = [mine, *others] if self.me in self.log.members else [*others]
        reached.sort()
        return reached[(len(reached) - 1) // 2]

    # Terms (section 5.1)

    def in_term(self, ctx: Context, src: str, term: int) -> bool:
        """Adopt a request's term if it is higher, or reject it if it is lower. Return whether to handle the request."""
        if term > self.term:
            self.enter(ctx, term)
        elif term < self.term:
            ctx.send(src, Outdated(self.term))
        return term == self.term

    def on_Outdated(self, ctx: Context, src: str, msg: Outdated) -> None:
        if msg.term > self.term:
            self.enter(ctx, msg.term)

    def enter(self, ctx: Context, term: int) -> None:
        """Enter a higher term as a follower that has not voted."""
        self.term, self.voted_for = term, None
        self.save_vote(ctx)
        self.follow(ctx, None)

    def follow(self, ctx: Context, leader: str | None) -> None:
        """Become a follower of `leader` (None if unknown), and reset the election timer."""
        if self.state == "leader":
            self.step_down(ctx)
        self.state, self.request = "follower", None
        self.leader, self.heard = leader, ctx.now
        ctx.set_timer("election", self.patience(ctx))

    def step_down(self, ctx: Context) -> None:
        """Discard the state that only a leader needs."""
        self.open.clear()

    def patience(self, ctx: Context) -> int:
        """Return a random election timeout in nanoseconds."""
        shortest, longest = ELECTION
        return shortest + ctx.random.randrange(longest - shortest + 1)

    # The machine (section 5.3)

    def commit_upto(self, ctx: Context, index: int) -> None:
        """Advance the commit index, and apply the newly committed entries in order."""
        if index > self.commit:
            self.commit = index
        while self.applied < self.commit:
            self.applied += 1
            command = self.log.entry(self.applied).command
            self.open.discard(command)
            if command is not None:
                self.service.applied(ctx.outer, command, self.machine.apply(command))

    def restore(self, snapshot: Snapshot) -> None:
        """Restore the state machine from a stored snapshot."""
        self.snapshot = snapshot
        self.machine.restore(snapshot.state)
        self.commit = self.applied = snapshot.index

    # The disk

    def save_vote(self, ctx: Context) -> None:
        """Persist the term and the vote."""
        ctx.storage.put("term", (self.term, self.voted_for))
        ctx.storage.sync()

    def save_log(self, ctx: Context) -> None:
        """Sync the log. This handler's messages are held until the sync completes."""
        ctx.storage.sync()
