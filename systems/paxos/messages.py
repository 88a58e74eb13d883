"""The messages that replicas send, and the intervals. Every message of a leader carries its ballot."""

from splitbrain.support.units import MILLISECOND

from ..node import Message
from ..replicated import Data
from .synod import Ballot, Vote

HEARTBEAT = 50 * MILLISECOND
"""How often a leader sends heartbeats and resends unacknowledged proposals (nanoseconds)."""

ELECTION = (150 * MILLISECOND, 300 * MILLISECOND)
"""The range of the random election timeout (nanoseconds)."""

BATCH = 16
"""A replica that lags by more than this number of slots receives a snapshot instead of commands."""

NOOP = None
"""The command that does nothing: it fills the holes that an earlier leader left."""


class Numbered(Message):
    """A vote in a slot of the log."""

    slot: int
    vote: Vote


# Phase 1, for all slots at once


class Prepare(Message):
    """Phase 1a: requests a promise, and the votes above `executed`, the candidate's last executed slot."""

    ballot: Ballot
    executed: int


class Promise(Message):
    """Phase 1b: a promise, with the votes above the requested slot. Votes up to `forgotten` may be missing."""

    ballot: Ballot
    forgotten: int
    votes: tuple[Numbered, ...]


# Phase 2, slot by slot


class Accept(Message):
    """Phase 2a: requests a vote for the command. All slots up to `chosen` are chosen."""

    ballot: Ballot
    slot: int
    command: Data
    chosen: int


class Accepted(Message):
    """Phase 2b: confirms a vote."""

    ballot: Ballot
    slot: int


class Reject(Message):
    """Rejects a message, because the acceptor has promised a higher ballot."""

    promised: Ballot


# The stable leader


class Heartbeat(Message):
    """The leader's heartbeat. Slots up to `chosen` are chosen, and slots up to `cleared` may be discarded."""

    ballot: Ballot
    chosen: int
    cleared: int


class Saved(Message):
    """The response to a heartbeat: the state after `slot` is on the sender's disk."""

    ballot: Ballot
    slot: int


# Catching up, and recovery from disk loss


class Hello(Message):
    """A probe from a replica that has lost its disk, to find out which peers are reachable."""


class Here(Message):
    """The response to `Hello` from a replica whose disk is intact."""


class Fetch(Message):
    """Requests the chosen commands, starting at `slot`."""

    slot: int


class Chosen(Message):
    """These commands were chosen, from this slot on."""

    slot: int
    commands: tuple[Data, ...]


class Snapshot(Message):
    """The state after `slot`. It is persisted, and sent if a `Fetch` requests too many slots or discarded ones."""

    slot: int
    state: Data
