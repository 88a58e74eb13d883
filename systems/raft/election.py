"""Leader election (sections 5.2 and 5.4.1), with pre-vote (thesis, section 9.6)."""

from collections.abc import Sequence

from ..node import Context
from ..replicated import Service, StateMachine
from .messages import ELECTION, Outdated, RequestVote, Vote
from .replication import Replication


class Election(Replication):
    """Starts an election when the leader is silent, and votes for other candidates."""

    def __init__(self, peers: Sequence[str], machine: StateMachine, service: Service) -> None:
        super().__init__(peers, machine, service)
        self.votes: frozenset[str] = frozenset()
        """Candidate: the servers that have granted its current request."""

    def on_timer_election(self, ctx: Context) -> None:
        """Start a pre-vote. It increments no term, so it cannot disrupt a working leader."""
        ctx.set_timer("election", self.patience(ctx))
        self.leader = None  # Even a non-member must stop redirecting clients to a silent leader.
        if self.may_stand():
            self.state = "candidate"
            self.ask(ctx, self.term + 1, pre=True)

    def may_stand(self) -> bool:
        """Whether it is a member, or its removal may be uncommitted (thesis, section 4.2.2).

        A leader that appended its own removal may have the longest log, so that no other server can get its vote.
        """
        return self.me in self.log.members or self.log.changed > self.commit

    def stand(self, ctx: Context) -> None:
        """Start an election: increment the term, vote for this server, and request votes (section 5.2)."""
        self.state, self.leader = "candidate", None
        self.term, self.voted_for = self.term + 1, self.me
        self.save_vote(ctx)
        self.ask(ctx, self.term, pre=False)

    def ask(self, ctx: Context, term: int, pre: bool) -> None:
        """Ask the other members for their votes in the term."""
        self.request = RequestVote(term, self.log.last, self.log.last_term, pre)
        self.votes = frozenset()
        for member in self.log.members:
            if member != self.me:
                ctx.send(member, self.request)
        self.count(ctx, self.me)

    def count(self, ctx: Context, voter: str) -> None:
        """Count a vote. A majority of pre-votes starts the election, and a majority of votes wins it."""
        self.votes |= {voter}
        if self.request is not None and self.majority(self.votes):
            pre, self.request = self.request.pre, None
            if pre:
                self.stand(ctx)
            else:
                self.lead(ctx)

    def on_RequestVote(self, ctx: Context, src: str, msg: RequestVote) -> None:
        if msg.pre:
            if msg.term <= self.term:
                ctx.send(src, Outdated(self.term))
            elif not self.hears_leader(ctx) and self.is_up_to_date(msg):
                ctx.send(src, Vote(msg.term, pre=True))
        elif self.in_term(ctx, src, msg.term) and self.voted_for in (None, src) and self.is_up_to_date(msg):
            self.voted_for = src
            self.save_vote(ctx)
            ctx.set_timer("election", self.patience(ctx))
            ctx.send(src, Vote(msg.term, pre=False))

    def on_Vote(self, ctx: Context, src: str, msg: Vote) -> None:
        if self.request is not None and (msg.term, msg.pre) == (self.request.term, self.request.pre):
            self.count(ctx, src)

    def is_up_to_date(self, msg: RequestVote) -> bool:
        """Return whether the candidate's log is at least as up to date as this one (section 5.4.1)."""
        return (msg.last_term, msg.last_index) >= (self.log.last_term, self.log.last)

    def hears_leader(self, ctx: Context) -> bool:
        """Return whether this replica leads, or has heard from the leader within the minimum election timeout."""
        return self.leader is not None and (self.leader == self.me or ctx.now - self.heard < ELECTION[0])
