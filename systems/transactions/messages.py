"""The messages and intervals that transactions add to the sharded store."""

from splitbrain.support.units import MILLISECOND

from ..node import Message
from .operations import Argument, Pairs, keys_of

VOTE_TIMEOUT = 150 * MILLISECOND
"""How long a coordinator waits for all votes before it aborts (nanoseconds)."""

BACKOFF = (2 * MILLISECOND, 40 * MILLISECOND)
"""The range of a client's random backoff after a conflict (nanoseconds)."""

type Name = tuple[str, int]
"""The ID of a cross-group transaction: its coordinator group and a sequence number. Each attempt has a new ID."""


# Clients and coordinators, which also respond with Reply, NotLeader and NotServed


class Begin(Message):
    """A request to execute a transaction at most once. `number` increases with each of a client's operations."""

    number: int
    f: str
    argument: Argument

    @property
    def keys(self) -> tuple[str, ...]:
        """The transaction's keys, sorted. The owner of the first is the coordinator."""
        return keys_of(self.argument)


class Conflict(Message):
    """The transaction aborted without effect, because some group could not lock its keys in time."""

    number: int


# Coordinators and participants. Both are groups, so messages go to all of a group's servers to reach its leader.


class Prepare(Message):
    """Asks a participant to lock the keys and report their values. `coordinator` lists the servers to vote to."""

    name: Name
    coordinator: tuple[str, ...]
    keys: tuple[str, ...]


class Vote(Message):
    """A participant's vote: yes with the values of its keys, or no if `values` is None.

    A repeated vote also requests the decision.
    """

    name: Name
    group: str
    values: Pairs | None


class Decision(Message):
    """Commit with these writes, or abort if `writes` is None. `coordinator` lists the servers to acknowledge to."""

    name: Name
    coordinator: tuple[str, ...]
    writes: Pairs | None


class Acknowledge(Message):
    """Confirms that a participant has applied a commit."""

    name: Name
    group: str
