"""The messages and stored records of replicas, and the intervals. Every message carries its sender's term."""

from splitbrain.support.units import MILLISECOND

from ..node import Message
from ..replicated import Data

HEARTBEAT = 50 * MILLISECOND
"""The heartbeat interval (nanoseconds)."""

ELECTION = (150 * MILLISECOND, 300 * MILLISECOND)
"""The range of the random election timeout (nanoseconds)."""

BATCH = 16
"""How many entries a message carries at most."""

COMPACT = 6
"""The number of applied entries between snapshots. It is small so that short runs take many snapshots."""

NOOP = None
"""The command that does nothing: a leader begins its term with it (section 8)."""


class Entry(Message):
    """An entry of the log. With `members`, it is also the group's configuration from here on."""

    term: int
    command: Data
    members: tuple[str, ...] | None = None


class Snapshot(Message):
    """The state of the machine, and the group's members, after the entry at `index` (section 7)."""

    index: int
    term: int
    members: tuple[str, ...]
    state: Data


class Outdated(Message):
    """Rejects a request from an outdated term. `term` is the sender's current term."""

    term: int


# Leader election (section 5.2)


class RequestVote(Message):
    """Requests a vote in `term`. `last_index` and `last_term` identify the candidate's last entry.

    With `pre`, it requests a non-binding pre-vote (thesis, section 9.6).
    """

    term: int
    last_index: int
    last_term: int
    pre: bool


class Vote(Message):
    """Grants a vote in `term`, or a pre-vote if `pre` is set."""

    term: int
    pre: bool


class TimeoutNow(Message):
    """Tells the leader's chosen successor to start an election immediately (thesis, section 3.10)."""

    term: int


# Log replication (section 5.3)


class AppendEntries(Message):
    """Entries to append after `prev_index`, and the leader's commit index.

    `number` is the leader's message sequence number, which the response echoes.
    """

    term: int
    prev_index: int
    prev_term: int
    entries: tuple[Entry, ...]
    commit: int
    number: int


class InstallSnapshot(Message):
    """A snapshot for a follower whose next entry the leader has already compacted (section 7)."""

    term: int
    snapshot: Snapshot
    number: int


class Appended(Message):
    """Acknowledges that the follower's log matches the leader's up to index `match`."""

    term: int
    match: int
    number: int


class Conflict(Message):
    """Reports that the follower's log does not match at `prev_index`. The leader should resend from `index`."""

    term: int
    prev_index: int
    index: int
    number: int
