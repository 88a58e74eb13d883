"""Single-decree Paxos: a group of processes chooses one value (Lamport, "Paxos Made Simple", 2001, section 2).

The three roles contain only the protocol's rules, and their caller does all I/O. P1, P2b, P2c and the phase numbers
refer to the paper.

    proposer                          acceptors                          learner
    1a  prepare(ballot)       ──▶     1b  promise: no older ballot
        value_for(own)        ◀──         any more, and the vote so far
    2a  accept(ballot, value) ──▶     2b  vote, unless promised away ──▶ a majority has voted in one ballot: chosen
"""

from collections.abc import Collection, Iterable

from ..node import Message
from ..replicated import Data


class Ballot(Message, order=True):
    """A proposal number. Ballots are ordered by `number` first, and no two proposers ever use the same one.

    `node` distinguishes proposers, and `epoch` distinguishes a proposer's incarnations, even after disk loss.
    """

    number: int
    node: str
    epoch: int


NO_BALLOT = Ballot(0, "", 0)
"""Below every ballot that is used."""


class Vote(Message):
    """A proposal that an acceptor has accepted."""

    ballot: Ballot
    value: Data


class Acceptor:
    """Holds a promise and a vote (section 2.2). Both must be durable before they are sent."""

    def __init__(self, promised: Ballot = NO_BALLOT, vote: Vote | None = None) -> None:
        self.promised = promised
        self.vote = vote

    def prepare(self, ballot: Ballot) -> bool:
        """Phase 1b: promise never to accept a ballot below this one, unless a higher promise was given."""
        if ballot < self.promised:
            return False
        self.promised = ballot
        return True

    def accept(self, vote: Vote) -> bool:
        """Phase 2b: accept the proposal, unless a higher ballot was promised (P1a)."""
        if vote.ballot < self.promised:
            return False
        self.promised = vote.ballot
        self.vote = vote
        return True


class Proposer:
    """Collects the promises for one ballot, and learns from them what it may propose."""

    def __init__(self, ballot: Ballot, acceptors: Collection[str]) -> None:
        self.ballot = ballot
        self.majority = majority(acceptors)
        self.promises: dict[str, Vote | None] = {}

    def promised(self, acceptor: str, vote: Vote | None) -> bool:
        """Record a promise with the acceptor's latest vote. Return whether a majority has promised."""
        self.promises[acceptor] = vote
        return len(self.promises) >= self.majority

    def value_for(self, own: Data) -> Data:
        """Return the value for phase 2a: the reported vote with the highest ballot, or `own` if there is none (P2c)."""
        binding = highest(vote for vote in self.promises.values() if vote is not None)
        return own if binding is None else binding.value


class Learner:
    """Counts the votes of distinct acceptors for one proposal (section 2.3)."""

    def __init__(self, acceptors: Collection[str]) -> None:
        self.majority = majority(acceptors)
        self.voters: set[str] = set()

    def voted(self, acceptor: str) -> bool:
        """Record a vote. Return whether the proposal is chosen."""
        self.voters.add(acceptor)
        return len(self.voters) >= self.majority


def majority(acceptors: Collection[str]) -> int:
    """Return the quorum size. Any two majorities intersect."""
    return len(acceptors) // 2 + 1


def highest(votes: Iterable[Vote]) -> Vote | None:
    """Return the vote with the highest ballot, or None if there are no votes (P2c)."""
    return max(votes, key=lambda vote: vote.ballot, default=None)
