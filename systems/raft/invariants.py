"""Invariants that hold at every moment of a run, including the safety properties in figure 3 of the paper.

Each monitor observes a replica's in-memory state after a handler. That state may not be durable yet, so a monitor
relies on it only after another node has learned of it.

Most handlers change little, so each monitor first checks for a relevant change. It inspects the server instead of the
message, because a buggy server may change anything.
"""

from collections.abc import Mapping
from typing import Any, ClassVar, Final

import msgspec

from ..key_value import Reply, Request
from ..replicated import Data, Scalar
from ..store_words import command_in_words, difference
from ..system import Broken, Monitor
from .messages import Appended, AppendEntries, Entry, InstallSnapshot, Outdated, RequestVote, Vote
from .replica import RaftReplica
from .server import CHANGES, TRANSFER, Server


class OneLeader:
    """Election safety: each term has at most one leader. `state` maps terms to leaders."""

    name = "one-leader"
    initial: ClassVar[dict[int, str]] = {}
    events: ClassVar[frozenset[type]] = frozenset((str, Vote, Outdated))

    def observe(self, state: dict[int, str], event: object, node: Server, node_id: str) -> object | Broken:
        replica = node.replica
        if replica.state != "leader":
            return state
        leader = state.setdefault(replica.term, node_id)
        if leader != node_id:
            return Broken(f"{leader} and {node_id} are both leader in term {replica.term}", "two-leaders")
        return state


NO_VOTE: Final = (0, None)


class Votes(msgspec.Struct):
    """The last vote that each server has cast, as term and candidate, and the last one that a candidate has counted."""

    cast: dict[str, tuple[int, str]] = {}
    counted: dict[str, tuple[int, str]] = {}


class OneVote:
    """Only votes that were cast are counted, and a server never changes or forgets a counted vote within its term."""

    name = "one-vote"
    initial = Votes()
    events = frozenset((str, RequestVote, Vote, AppendEntries))

    def observe(self, state: Votes, event: object, node: Server, node_id: str) -> object | Broken:
        replica = node.replica
        term, candidate = state.counted.get(node_id, NO_VOTE)
        if replica.term < term:
            return Broken(f"{node_id} has voted in term {term}, and is back in term {replica.term}", "term-regressed")
        if replica.term == term and replica.voted_for != candidate:
            return Broken(
                f"{node_id} has voted for {candidate} in term {term}, but its vote is now {replica.voted_for}",
                "vote-changed",
            )
        if type(event) is RequestVote and replica.voted_for is not None:
            state.cast[node_id] = (replica.term, replica.voted_for)
        return self.count(state, replica) if type(event) is Vote else state

    @staticmethod
    def count(state: Votes, candidate: RaftReplica) -> Votes | Broken:
        """Record the votes that the candidate has counted. Return Broken if one was never cast."""
        elected = candidate.state == "leader"
        if not elected and (candidate.request is None or candidate.request.pre):
            return state
        expected_vote = (candidate.term, candidate.me)
        for voter in sorted(candidate.votes - {candidate.me}):
            cast = state.cast.get(voter, NO_VOTE)
            if cast != expected_vote and cast[0] <= candidate.term:
                return Broken(
                    f"{candidate.me} counts a vote from {voter} in term {candidate.term} that was never cast",
                    "vote-never-cast",
                )
            if state.counted.get(voter, NO_VOTE)[0] < candidate.term:
                state.counted[voter] = expected_vote
        return state


type Known = dict[tuple[int, int], tuple[int, Entry]]
"""Entries by index and term, each with the term of the one before it."""


class LogMatching:
    """Logs with an entry of the same index and term are equal up to that entry. `state` has the observed entries."""

    name = "log-matching"
    initial: ClassVar[Known] = {}
    events: ClassVar[frozenset[type]] = frozenset((AppendEntries,))

    def observe(self, state: Known, event: AppendEntries, node: Server, node_id: str) -> object | Broken:
        if not event.entries:
            return state
        log, prev = node.replica.log, event.prev_index
        for index in range(prev + 1, prev + len(event.entries) + 1):
            if not log.base < index <= log.last:
                continue
            entry = log.entry(index)
            here = (log.term(index - 1), entry)
            there = state.get((index, entry.term))
            if there is None:
                forget(state, (log.base + 1, 0))
                state[index, entry.term] = here
            elif there != here:
                return Broken(
                    f"at index {index}, {node_id} and another server have different entries of term {entry.term}",
                    "entries-differ",
                )
        return state


class Standing(msgspec.Struct, frozen=True):
    """A copy of a server's log and membership. `last` is the (term, index) pair that elections compare."""

    base: int
    entries: list[Entry]
    last: tuple[int, int]
    members: tuple[str, ...]

    def holds(self, index: int, term: int) -> bool:
        """Return whether the log has an entry with this index and term, or has compacted the index."""
        offset = index - self.base - 1
        return offset < 0 or (offset < len(self.entries) and self.entries[offset].term == term)


class Committed(msgspec.Struct):
    """The index and term of the last entry that any server considers committed, and every server's log."""

    upto: int = 0
    term: int = 0
    servers: dict[str, Standing] = {}


class LeaderCompleteness:
    """Leader completeness: every elected leader has all committed entries.

    The check looks one election ahead. It fails if a server lacks the last committed entry, although a majority of its
    members would vote for it. Raft must never reach that state, because message delays alone could elect that server.
    """

    name = "leader-completeness"
    initial = Committed()
    events = frozenset((str, Request, Vote, AppendEntries, Appended, InstallSnapshot))

    def observe(self, state: Committed, event: object, node: Server, node_id: str) -> object | Broken:
        replica, log = node.replica, node.replica.log
        known, harmless = state.servers.get(node_id), True
        if known is None or known.entries != log.entries or known.base != log.base:
            now = Standing(log.base, log.entries[:], (log.last_term, log.last), log.members)
            state.servers[node_id] = now
            # A newer log grants fewer votes, and a server that holds the committed entry is safe to elect.
            harmless = (known is None or known.last <= now.last) and now.holds(state.upto, state.term)
        elif replica.commit <= state.upto:
            return state
        if replica.commit > state.upto < log.last:
            state.upto = min(replica.commit, log.last)
            state.term = log.term(state.upto)
        elif harmless:
            return state
        return self.usurped(state) or state

    @staticmethod
    def usurped(state: Committed) -> Broken | None:
        """Return Broken if a server without the last committed entry could be elected."""
        for name, candidate in state.servers.items():
            if candidate.holds(state.upto, state.term):
                continue
            voters = [
                member
                for member in candidate.members
                if member not in state.servers or state.servers[member].last <= candidate.last
            ]
            if 2 * len(voters) > len(candidate.members):
                return Broken(
                    f"{name} lacks the committed entry {state.upto} of term {state.term}, but "
                    f"{', '.join(sorted(voters))} would elect it",
                    "committed-entry-missing",
                )
        return None


class Matched(msgspec.Struct, frozen=True):
    """The leader of `term` knows that a follower's log matches up to the entry at `upto`, of term `entry_term`."""

    term: int
    upto: int
    entry_term: int


class Replicated:
    """A follower keeps acknowledged entries, even across restarts, until it enters a later term.

    `state` holds each follower's latest acknowledgment that a leader has received.
    """

    name = "replicated"
    initial: ClassVar[dict[str, Matched]] = {}
    events: ClassVar[frozenset[type]] = frozenset((str, RequestVote, AppendEntries, Appended, InstallSnapshot))

    def observe(self, state: dict[str, Matched], event: object, node: Server, node_id: str) -> object | Broken:
        replica, known = node.replica, state.get(node_id)
        term, log = replica.term, replica.log
        if known is not None and term <= known.term:
            if term < known.term:
                return Broken(f"{node_id} responded in term {known.term}, but is back in term {term}", "term-regressed")
            if not log.holds(known.upto, known.entry_term):
                return Broken(
                    f"{node_id} lost an entry that it acknowledged in term {known.term}: entry {known.upto} of term "
                    f"{known.entry_term}",
                    "acknowledged-entry-lost",
                )
        if type(event) is Appended and replica.state == "leader":
            for name, follower in replica.followers.items():
                match, known = follower.match, state.get(name)
                if known is not None and (known.upto >= match if known.term == term else known.term > term):
                    continue
                if log.base <= match > 0:
                    state[name] = Matched(term, match, log.term(match))
        return state


class CommitInLog:
    """The commit index stays within the log and never decreases, and only committed entries are applied.

    `state` holds each server's commit index, which a restart may reset.
    """

    name = "commit-in-log"
    initial: ClassVar[dict[str, int]] = {}
    events: ClassVar[frozenset[type]] = frozenset((str, Request, AppendEntries, Appended, InstallSnapshot))

    def observe(self, state: dict[str, int], event: object, node: Server, node_id: str) -> object | Broken:
        replica = node.replica
        commit, known = replica.commit, state.get(node_id, 0)
        if commit > replica.log.last:
            return Broken(
                f"{node_id} has the commit index {commit}, but its log ends at {replica.log.last}", "commit-beyond-log"
            )
        if replica.applied > commit:
            return Broken(
                f"{node_id} has applied {replica.applied} entries, but only {commit} are committed",
                "applied-uncommitted",
            )
        if commit != known:
            if commit < known and event != "start":
                return Broken(f"the commit index of {node_id} went back from {known} to {commit}", "commit-regressed")
            state[node_id] = commit
        return state


class Applied(msgspec.Struct):
    """The applied commands by index, without compacted entries, and each server's last applied index.

    `requested` holds the numbers of all key-value requests that any server has received.
    """

    commands: dict[int, Data] = {}
    upto: dict[str, int] = {}
    requested: set[Data] = set()


class OneCommand:
    """State machine safety: all apply the same command at an index, one that a client has asked for."""

    name = "one-command"
    initial = Applied()
    events = frozenset((str, Request, AppendEntries, Appended, InstallSnapshot))

    def observe(self, state: Applied, event: object, node: Server, node_id: str) -> object | Broken:
        if type(event) is Request and event.f not in CHANGES and event.f != TRANSFER:
            state.requested.add(event.number)
        before, now = state.upto.get(node_id, 0), node.replica.applied
        if now == before:
            return state
        if now < before and event != "start":
            return Broken(f"{node_id} had applied entries up to {before}, and is back at {now}", "execution-regressed")
        log, commands = node.replica.log, state.commands
        forget(commands, log.base + 1)
        for index in range(max(before, log.base) + 1, min(now, log.last) + 1):
            command = log.entry(index).command
            if commands.setdefault(index, command) != command:
                others = (name for name, upto in state.upto.items() if name != node_id and upto >= index)
                earlier = f"{next(others, 'another server')} applied {command_in_words(commands[index])}"
                return Broken(
                    f"at index {index}, {node_id} applies {command_in_words(command)}, but {earlier}", "commands-differ"
                )
            if isinstance(command, tuple) and command[1] not in state.requested and command[2] not in CHANGES:
                return Broken(
                    f"at index {index}, {node_id} applies {command_in_words(command)}, which no client requested",
                    "never-requested",
                )
        state.upto[node_id] = now
        return state


class Machine(msgspec.Struct, frozen=True):
    """The state of the machine after an entry, and the server that had it first."""

    data: Mapping[Scalar, Scalar]
    replies: Mapping[str, Reply]
    members: tuple[str, ...]
    server: str


class SameState:
    """Servers that have applied the same entries have the same values, duplicate table and membership.

    `state` maps each index to the first state observed after it.
    """

    name = "same-state"
    initial: ClassVar[dict[int, Machine]] = {}
    events: ClassVar[frozenset[type]] = frozenset((str, AppendEntries, InstallSnapshot))

    def observe(self, state: dict[int, Machine], event: object, node: Server, node_id: str) -> object | Broken:
        store, log, index = node.store, node.replica.log, node.replica.applied
        if index < log.base:
            return Broken(
                f"{node_id} discarded its log up to entry {log.base}, but applied only {index} entries",
                "log-discarded-early",
            )
        members, known = log.members_at(index), state.get(index)
        if known is None:
            forget(state, log.base + 1)
            state[index] = Machine(dict(store.data), dict(store.replies), members, node_id)
            return state
        if known.data == store.data and known.replies == store.replies and known.members == members:
            return state
        mismatch = difference(store, known.data, known.replies) or f"members: ({', '.join(members)})"
        return Broken(
            f"after entry {index}, {node_id} and {known.server} have different states: {mismatch}", "states-differ"
        )


class OneChange:
    """A leader changes the membership only after committing the previous change and an entry in its term.

    Otherwise two disjoint majorities are possible (thesis, section 4.1, and its erratum: Ongaro, "bug in single-server
    membership changes", Raft mailing list, 2015).
    """

    name = "one-change"
    initial = None
    events: ClassVar[frozenset[type]] = frozenset((Request,))

    def observe(self, state: None, event: object, node: Server, node_id: str) -> Broken | None:
        replica, log = node.replica, node.replica.log
        if replica.state != "leader" or (changed := log.changed) <= replica.commit or log.term(changed) != replica.term:
            return state
        before = log.configurations[-2][0]
        if before > replica.commit:
            return Broken(
                f"{node_id} has two uncommitted membership changes, at {before} and {changed}",
                "overlapping-changes",
            )
        if log.term(replica.commit) != replica.term:
            return Broken(
                f"{node_id} changed the membership before it committed an entry in its term {replica.term}",
                "change-before-commit",
            )
        return state


MONITORS: tuple[Monitor, ...] = (
    OneLeader(),
    OneVote(),
    LogMatching(),
    LeaderCompleteness(),
    Replicated(),
    CommitInLog(),
    OneCommand(),
    SameState(),
    OneChange(),
)


def forget(table: dict[Any, Any], first: object) -> None:
    """Delete the keys below `first`. To save time, do nothing unless the oldest key is among them."""
    if table and next(iter(table)) < first:
        for old in [key for key in table if key < first]:
            del table[old]
