"""Invariants that hold at every moment of a run, even if no client could notice a violation.

All are folds over what the replicas have in memory after a handler. That need not be on a disk yet, so none of them
relies on it before somebody else has heard of it.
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
    """What an acceptor has promised, and how it had voted by then in the slots above `executed`."""

    ballot: Ballot
    executed: int
    votes: Mapping[int, Ballot]


class PromisesKept:
    """What an acceptor has promised to somebody, it keeps: its promise never decreases, and it votes for nothing below.

    `state` is the highest ballot that each replica is known to have promised, because a candidate has its answer.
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
        """Whether the replica has voted as it was asked to, and had not done so when it gave its promise."""
        vote = replica.votes.get(accept.slot)
        new = accept.slot > known.executed and accept.ballot != known.votes.get(accept.slot)
        return new and vote is not None and vote.ballot == accept.ballot


class Used(msgspec.Struct):
    """How often each replica was started, who uses each ballot in which life, who leads, and which leaders gave up."""

    starts: dict[str, int] = {}
    users: dict[Ballot, tuple[str, int]] = {}
    leaders: dict[str, Ballot] = {}
    given_up: set[Ballot] = set()


class BallotsUnique:
    """No two proposers use the same ballot, nor two lives of one, and nobody leads in a ballot a second time."""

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
    """What was proposed in a slot in one ballot, and who has voted for it."""

    command: Data
    voters: set[str]


class Cast(msgspec.Struct):
    """The proposals by slot and ballot, for the slots above `floor`."""

    floor: int = 0
    proposals: dict[int, dict[Ballot, Proposal]] = {}


class ChosenByMajority:
    """In a ballot one command is proposed for a slot, and what a leader takes for chosen, a majority has voted for."""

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
        """The state after an acceptor was asked for its vote."""
        slot, ballot = accept.slot, accept.ballot
        known = state.proposals.get(slot, {}).get(ballot)
        if known is None:  # who proposes has voted first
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
    """The commands of the slots that anybody has executed and not everybody has cleared; how far each replica is.

    `requested` are the numbers of all requests that a client has sent to any server.
    """

    commands: dict[int, Data] = {}
    upto: dict[str, int] = {}
    requested: set[Data] = set()


class OneValue:
    """All replicas execute the same command in a slot, one that a client has asked for, and none goes back."""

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
                earlier = f"{next(others, 'another replica')} executed {command_in_words(commands[slot])}"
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
    """Up to which slot anybody was told to forget, and what each replica had executed at its last heartbeat."""

    upto: int = 0
    executed: dict[str, int] = {}


class ClearedLast:
    """A slot is forgotten only when every replica has its effect on its disk, and finds it there after a restart."""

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
        if executed > known or (replica.durable and executed < known):  # a lost disk had it once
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

    `state` are the states of the machine that were seen after a slot.
    """

    name = "same-state"
    initial: ClassVar[dict[int, Machine]] = {}
    events: ClassVar[frozenset[type]] = frozenset((str, Heartbeat, Snapshot))

    def observe(self, state: dict[int, Machine], event: object, node: Server, node_id: str) -> object | Broken:
        slot, store = node.replica.executed, node.store
        known = state.get(slot)
        if known is None:
            seen = {number: one for number, one in state.items() if number > node.replica.cleared}
            return {**seen, slot: (dict(store.data), dict(store.replies))}
        if known == (store.data, store.replies):
            return state
        what = difference(store, *known)
        return Broken(
            f"after slot {slot}, {node_id} and another replica have different states: {what}", "states-differ"
        )


MONITORS: tuple[Monitor, ...] = (
    PromisesKept(),
    BallotsUnique(),
    ChosenByMajority(),
    OneValue(),
    ClearedLast(),
    SameState(),
)


def shown(ballot: Ballot) -> str:
    """The ballot in a few words: "ballot 3 of s1"."""
    again = f" (restarted {ballot.epoch}×)" if ballot.epoch else ""
    return f"ballot {ballot.number} of {ballot.node}{again}" if ballot.number else "no ballot"
