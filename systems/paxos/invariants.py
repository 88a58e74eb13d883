"""Invariants that hold at every moment of a run, even if no client could notice a violation.

Each monitor observes a replica's in-memory state after a handler. That state may not be durable yet, so a monitor
relies on it only after another node has learned of it.
"""

from collections.abc import Mapping
from typing import ClassVar

import msgspec

from ..key_value import Reply, Request
from ..replicated import Data, Scalar
from ..store_words import command_in_words, difference
from ..system import Broken, Monitor
from .messages import Accept, Accepted, Chosen, Heartbeat, Prepare, Promise
from .messages import Snapshot as Snapshot
from .replica import PaxosReplica, Status
from .server import Server
from .synod import Ballot


class Promised(msgspec.Struct, frozen=True):
    """An acceptor's promise, and the ballots of its votes at that time in the slots above `executed`."""

    ballot: Ballot
    executed: int
    votes: Mapping[int, Ballot]


class PromisesKept:
    """An acceptor's promise never decreases, and it never votes in a lower ballot.

    `state` holds each replica's highest promise that a candidate has received.
    """

    name = "promises-kept"
    initial: ClassVar[dict[str, Promised]] = {}
    events: ClassVar[frozenset[type]] = frozenset((str, Prepare, Promise, Accept, Heartbeat))

    def observe(self, state: dict[str, Promised], event: object, node: Server, node_id: str) -> object | Broken:
        replica, known = node.replica, state.get(node_id)
        if known is not None and replica.durable:
            if replica.promised < known.ballot:
                return Broken(f"the promise of {node_id} fell from {shown(known.ballot)} to {shown(replica.promised)}")
            if type(event) is Accept and event.ballot < known.ballot and self.has_voted(event, known, replica):
                return Broken(
                    f"{node_id} votes in {shown(event.ballot)}, but has promised {shown(known.ballot)}",
                    "vote-below-promise",
                )
        if type(event) is Promise:
            for name, promise in replica.promises.items():
                if name != node_id and (name not in state or state[name].ballot < promise.ballot):
                    votes = {one.slot: one.vote.ballot for one in promise.votes}
                    state[name] = Promised(promise.ballot, replica.executed, votes)
        return state

    @staticmethod
    def has_voted(accept: Accept, known: Promised, replica: PaxosReplica) -> bool:
        """Return whether the replica has cast the requested vote since it made its promise."""
        vote = replica.votes.get(accept.slot)
        new = accept.slot > known.executed and accept.ballot != known.votes.get(accept.slot)
        return new and vote is not None and vote.ballot == accept.ballot


class Used(msgspec.Struct):
    """The history of ballot use.

    Attributes:
        starts: The number of starts of each replica.
        users: The replica and start count that first used each ballot.
        leaders: The ballot of each replica that currently leads.
        given_up: The ballots whose leaders have stepped down.
    """

    starts: dict[str, int] = {}
    users: dict[Ballot, tuple[str, int]] = {}
    leaders: dict[str, Ballot] = {}
    given_up: set[Ballot] = set()


class BallotsUnique:
    """No two proposers or incarnations share a ballot, and no leader resumes a ballot after stepping down."""

    name = "ballots-unique"
    initial = Used()
    events = frozenset((str, Promise))

    def observe(self, state: Used, event: object, node: Server, node_id: str) -> object | Broken:
        replica = node.replica
        ballot, leads_in = replica.ballot, state.leaders.get(node_id)
        if event == "start":
            state.starts[node_id] = state.starts.get(node_id, 0) + 1
        elif ballot.node == node_id:
            user = (node_id, state.starts[node_id])
            if state.users.setdefault(ballot, user) != user:
                return Broken(f"{node_id} uses {shown(ballot)}, which it used before its last restart", "ballot-reused")
        if replica.leading and ballot in state.given_up:
            return Broken(f"{node_id} leads again in {shown(ballot)} after stepping down", "ballot-resumed")
        if leads_in is not None and (not replica.leading or leads_in != ballot):
            state.given_up.add(state.leaders.pop(node_id))
        if replica.leading:
            state.leaders[node_id] = ballot
        return state


class Proposal(msgspec.Struct, frozen=True):
    """The command proposed for a slot in one ballot, and its voters."""

    command: Data
    voters: set[str]


class Cast(msgspec.Struct):
    """The proposals by slot and ballot, for the slots above `floor`."""

    floor: int = 0
    proposals: dict[int, dict[Ballot, Proposal]] = {}


class ChosenByMajority:
    """A ballot proposes one command per slot, and a leader treats a slot as chosen only after a majority voted."""

    name = "chosen-by-majority"
    initial = Cast()
    events = frozenset((Accept, Accepted))

    def observe(self, state: Cast, event: Accept | Accepted, node: Server, node_id: str) -> object | Broken:
        slot, replica = event.slot, node.replica
        if slot <= state.floor:
            return state
        if type(event) is Accept:
            return self.voted(state, event, replica, node_id)
        if not replica.leading or replica.status(slot) is not Status.CHOSEN:
            return state
        proposals = state.proposals.get(slot, {})
        needed = len(replica.peers) // 2 + 1  # Not `synod.majority`, which is under test.
        for proposal in proposals.values():
            if len(proposal.voters) >= needed:
                return state
        votes = "; ".join(f"{', '.join(sorted(p.voters))} in {shown(ballot)}" for ballot, p in proposals.items())
        return Broken(
            f"{node_id} treats slot {slot} as chosen without the votes of a majority: {votes or 'nobody voted'}",
            "no-majority",
        )

    @staticmethod
    def voted(state: Cast, accept: Accept, replica: PaxosReplica, node_id: str) -> Cast | Broken:
        """Record the acceptor's vote, if it cast one. Return Broken if the ballot has proposed another command."""
        slot, ballot = accept.slot, accept.ballot
        known = state.proposals.get(slot, {}).get(ballot)
        if known is None:  # a proposer votes for its own proposal first
            known = Proposal(accept.command, {ballot.node})
        elif known.command != accept.command:
            both = f"{command_in_words(known.command)} and {command_in_words(accept.command)}"
            return Broken(f"{shown(ballot)} proposes {both} in slot {slot}", "two-proposals")
        vote = replica.votes.get(slot)
        if vote is None or vote.ballot != ballot or node_id in known.voters:
            return state
        if replica.cleared > state.floor:
            state.floor = replica.cleared
            for old in [old for old in state.proposals if old <= state.floor]:
                del state.proposals[old]
        known.voters.add(node_id)
        state.proposals.setdefault(slot, {})[ballot] = known
        return state


class Executed(msgspec.Struct):
    """The executed commands by slot, without cleared slots, and each replica's last executed slot.

    `requested` holds the numbers of all client requests that any server has received.
    """

    commands: dict[int, Data] = {}
    upto: dict[str, int] = {}
    requested: set[Data] = set()


class OneValue:
    """All replicas execute the same client-requested command in a slot, and only a restart undoes execution."""

    name = "one-value"
    initial = Executed()
    events = frozenset((str, Request, Accept, Accepted, Heartbeat, Chosen, Snapshot, Promise))

    def observe(self, state: Executed, event: object, node: Server, node_id: str) -> object | Broken:
        if type(event) is Request:
            state.requested.add(event.number)
            return state
        replica = node.replica
        before, now = state.upto.get(node_id, 0), replica.executed
        if now == before:
            return state
        if now < before:
            if event != "start":
                return Broken(
                    f"{node_id} had executed slots up to {before}, and is back at slot {now}", "execution-regressed"
                )
            state.upto[node_id] = now
            return state
        commands = state.commands
        if commands and next(iter(commands)) <= replica.cleared:
            for old in [slot for slot in commands if slot <= replica.cleared]:
                del commands[old]
        for slot in range(before + 1, now + 1):
            if slot not in replica.chosen:
                continue  # it came with a snapshot
            command = replica.chosen[slot]
            if commands.setdefault(slot, command) != command:
                others = (name for name, upto in state.upto.items() if name != node_id and upto >= slot)
                earlier = f"{next(others, _other_replica(replica))} executed {command_in_words(commands[slot])}"
                return Broken(
                    f"in slot {slot}, {node_id} executes {command_in_words(command)}, but {earlier}", "commands-differ"
                )
            if isinstance(command, tuple) and command[1] not in state.requested:
                return Broken(
                    f"in slot {slot}, {node_id} executes {command_in_words(command)}, which no client requested",
                    "never-requested",
                )
        state.upto[node_id] = now
        return state


class Cleared(msgspec.Struct):
    """The highest cleared slot in any heartbeat, and each replica's last executed slot when it was last observed."""

    upto: int = 0
    executed: dict[str, int] = {}


class ClearedLast:
    """A slot is cleared only after every replica has persisted its effect, which must survive a restart."""

    name = "cleared-last"
    initial = Cleared()
    events = frozenset((str, Heartbeat))

    def observe(self, state: Cleared, event: object, node: Server, node_id: str) -> object | Broken:
        replica = node.replica
        executed, known = replica.executed, state.executed.get(node_id, 0)
        if event == "start" and replica.durable and executed < state.upto:
            return Broken(
                f"{node_id} starts at slot {executed}, but slots up to {state.upto} were cleared",
                "start-in-cleared-slots",
            )
        if executed > known or (replica.durable and executed < known):  # ignore a decrease due to disk loss
            state.executed[node_id] = executed
        if type(event) is Heartbeat and event.cleared > state.upto:
            for peer in replica.peers:
                saved = state.executed.get(peer, 0)
                if saved < event.cleared:
                    return Broken(
                        f"slots up to {event.cleared} are cleared, but {peer} has saved only {saved} slots",
                        "cleared-too-early",
                    )
            state.upto = event.cleared
        return state


Machine = tuple[Mapping[Scalar, Scalar], Mapping[str, Reply]]
"""Values and last replies."""


class SameState:
    """Replicas that have executed the same slots hold the same values and the same duplicate table.

    `state` maps each slot to the first state observed after it.
    """

    name = "same-state"
    initial: ClassVar[dict[int, Machine]] = {}
    events: ClassVar[frozenset[type]] = frozenset((str, Heartbeat, Snapshot))

    def observe(self, state: dict[int, Machine], event: object, node: Server, node_id: str) -> object | Broken:
        slot, store = node.replica.executed, node.store
        known = state.get(slot)
        if known is None:
            seen = {number: machine for number, machine in state.items() if number > node.replica.cleared}
            return {**seen, slot: (dict(store.data), dict(store.replies))}
        if known == (store.data, store.replies):
            return state
        mismatch = difference(store, *known)
        other = _other_replica(node.replica)
        return Broken(f"after slot {slot}, {node_id} and {other} have different states: {mismatch}", "states-differ")


MONITORS: tuple[Monitor, ...] = (
    PromisesKept(),
    BallotsUnique(),
    ChosenByMajority(),
    OneValue(),
    ClearedLast(),
    SameState(),
)


def _other_replica(replica: PaxosReplica) -> str:
    """Describe the replica that executed a slot first. Shrinking can leave a group with only one."""
    return "another replica" if len(replica.peers) > 1 else "its earlier incarnation"


def shown(ballot: Ballot) -> str:
    """Format a ballot, as in "ballot 3 of s1"."""
    restarts = f" (restarted {ballot.epoch}×)" if ballot.epoch else ""
    return f"ballot {ballot.number} of {ballot.node}{restarts}" if ballot.number else "no ballot"
