"""A group's state machine: its shards, locks, prepared transactions and decisions.

This is two-phase commit between replica groups (UW dslabs, lab 4, part 3; Corbett et al., "Spanner", OSDI 2012, section
4.2.1). The group's log replaces the disk, so a new leader continues without a separate recovery protocol. It uses
presumed abort, so aborted transactions leave no record.
"""

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple, cast

from ..key_value import Command as Request
from ..key_value import Reply
from ..replicated import Data, Scalar
from ..sharded.configuration import Configuration, shard_of
from ..sharded.store import ShardStore
from .messages import Name
from .operations import MISSING, Argument, Pairs, effect, home_of, keys_of

BEGIN, DECIDE, PREPARE, END, FINISH = "begin", "decide", "prepare", "end", "finish"


class Part(NamedTuple):
    """A participant: a group, its servers, and which keys it has."""

    group: str
    servers: tuple[str, ...]
    keys: tuple[str, ...]


class Voting(NamedTuple):
    """An undecided transaction at its coordinator: the client's request, the local keys, and the participants."""

    client: str
    number: int
    f: str
    argument: Argument
    keys: tuple[str, ...]
    parts: tuple[Part, ...]


class Due(NamedTuple):
    """A participant's writes in a committed transaction, kept until it acknowledges them."""

    group: str
    servers: tuple[str, ...]
    writes: Pairs


class Promise(NamedTuple):
    """A prepared transaction at a participant: the coordinator's servers, and the locked keys."""

    coordinator: tuple[str, ...]
    keys: tuple[str, ...]


class TransactionStore(ShardStore):
    """A group's shards and transactions. A transaction that cannot get a lock is rejected instead of waiting."""

    def __init__(self, group: str) -> None:
        super().__init__(group)
        self.locks: dict[str, Name] = {}
        """The transaction that holds each key's lock. Locks are exclusive, even for reads."""
        self.begun = 0
        """The number of cross-group transactions that this group has started as coordinator."""
        self.voting: dict[Name, Voting] = {}
        self.decided: dict[Name, tuple[Due, ...]] = {}
        """Committed transactions, with the participants that have not acknowledged them."""
        self.prepared: dict[Name, Promise] = {}
        self.newest: dict[str, int] = {}
        """The highest transaction number ever prepared, by coordinator. New prepares must exceed it."""
        self.draining: frozenset[int] = frozenset()
        """Shards that are to move as soon as the last of their locks is released."""

    def apply(self, command: tuple[str, Any]) -> bool:
        """Apply the command, and return whether it succeeded. For `begin`, that means executed or in progress."""
        kind, argument = command
        match kind, argument:
            case "begin", (str(client), int(number), str(f), tuple(given)):
                return self.begin(client, number, f, given)
            case "decide", ((str(group), int(number)), values):
                return self.decide((group, number), values)
            case "prepare", ((str(group), int(number)), tuple(coordinator), tuple(keys)):
                return self.prepare((group, number), coordinator, keys)
            case "end", ((str(group), int(number)), _, writes):
                return self.end((group, number), writes)
            case "finish", ((str(group), int(number)), str(participant)):
                return self.finish((group, number), participant)
        return super().apply(command)

    # The coordinator

    def begin(self, client: str, number: int, f: str, argument: Argument) -> bool:
        """Execute a single-group transaction immediately. Otherwise lock the local keys and open the vote."""
        home = self.shards.get(home_of(argument))
        if home is None:
            return False
        if home.newest(client) >= number or self.is_voting(client, number):
            return True
        keys = keys_of(argument)
        parts = self.others(keys)
        if not parts:
            if not self.free(keys):
                return False
            self.execute(client, number, f, argument, self.values(keys))
            return True
        local_keys = tuple(key for key in keys if all(key not in part.keys for part in parts))
        if not self.lockable(local_keys):
            return False
        self.begun += 1
        name = (self.group, self.begun)
        self.voting[name] = Voting(client, number, f, argument, local_keys, parts)
        self.lock(name, local_keys)
        return True

    def is_voting(self, client: str, number: int) -> bool:
        """Whether this request of the client, or a newer one, is being voted on."""
        return any(each.client == client and each.number >= number for each in self.voting.values())

    def others(self, keys: Iterable[str]) -> tuple[Part, ...]:
        """The other groups that own some of the keys."""
        by_group: dict[str, list[str]] = {}
        for key in keys:
            by_group.setdefault(self.configuration.owners[shard_of(key)], []).append(key)
        by_group.pop(self.group, None)
        return tuple(
            Part(group, self.configuration.servers(group), tuple(group_keys))
            for group, group_keys in sorted(by_group.items())
        )

    def decide(self, name: Name, values: Pairs | None) -> bool:
        """Commit with the participants' `values`, or abort if None. Only the first decision in the log takes effect."""
        voting = self.voting.pop(name, None)
        if voting is None:
            return False
        if values is not None:
            all_values = {**self.values(voting.keys), **dict(values)}
            writes = self.execute(voting.client, voting.number, voting.f, voting.argument, all_values)
            self.decided[name] = tuple(
                Due(part.group, part.servers, tuple((key, writes[key]) for key in part.keys if key in writes))
                for part in voting.parts
            )
        self.release(name)
        return True

    def execute(
        self, client: str, number: int, f: str, argument: Argument, values: Mapping[str, Scalar]
    ) -> dict[str, Scalar]:
        """Record the client's reply and apply the local writes. Return the writes for all groups."""
        output, writes = effect(f, argument, values)
        home = self.shards[home_of(argument)]
        if home.newest(client) < number:
            home.replies[client] = Reply(number, output)
        self.write((key, value) for key, value in writes.items() if shard_of(key) in self.shards)
        return writes

    def finish(self, name: Name, participant: str) -> bool:
        """Record a participant's acknowledgment, and delete the decision after the last one."""
        if name not in self.decided:
            return False
        left = tuple(due for due in self.decided[name] if due.group != participant)
        if left:
            self.decided[name] = left
        else:
            del self.decided[name]
        return True

    # The participants

    def prepare(self, name: Name, coordinator: tuple[str, ...], keys: tuple[str, ...]) -> bool:
        """Lock the keys and become prepared. Return False if the request is late or the keys cannot be locked."""
        if name in self.prepared:
            return True
        if self.is_late(name) or not self.lockable(keys):
            return False
        self.newest[name[0]] = name[1]
        self.prepared[name] = Promise(coordinator, keys)
        self.lock(name, keys)
        return True

    def is_late(self, name: Name) -> bool:
        """Return whether this may be a duplicate of a finished transaction. A false positive only causes a retry."""
        group, number = name
        return number <= self.newest.get(group, 0)

    def end(self, name: Name, writes: Pairs | None) -> bool:
        """Commit a prepared transaction with `writes`, or abort it if None. Return False if it is not prepared."""
        if self.prepared.pop(name, None) is None:
            return False
        self.write(writes or ())
        self.release(name)
        return True

    # Keys and locks

    def values(self, keys: Iterable[str]) -> dict[str, Scalar]:
        """Return the values of the keys, which must all be served here."""
        return {key: self.shards[shard_of(key)].data.get(key, MISSING) for key in keys}

    def write(self, pairs: Iterable[tuple[str, Scalar]]) -> None:
        for key, value in pairs:
            self.shards[shard_of(key)].data[key] = value

    def free(self, keys: Iterable[str]) -> bool:
        """Whether all the keys are served here, and none is locked."""
        return all(shard_of(key) in self.shards and key not in self.locks for key in keys)

    def lockable(self, keys: Iterable[str]) -> bool:
        """Whether all the keys are free, and none is in a shard that is about to move."""
        return self.free(keys) and self.draining.isdisjoint(map(shard_of, keys))

    def lock(self, name: Name, keys: Iterable[str]) -> None:
        self.locks.update(dict.fromkeys(keys, name))

    def release(self, name: Name) -> None:
        """Release all locks of a transaction."""
        self.locks = {key: holder for key, holder in self.locks.items() if holder != name}

    def holders(self) -> list[tuple[Name, tuple[str, ...]]]:
        """Return the open transactions, each with its locked keys."""
        coordinated = [(name, voting.keys) for name, voting in self.voting.items()]
        return coordinated + [(name, promise.keys) for name, promise in self.prepared.items()]

    def do(self, request: Request) -> bool:
        """Apply a single-key request, if the key is served at this point in the log and is not locked."""
        return str(request[3]) not in self.locks and super().do(request)

    # Shard migration

    def may_change_to(self, new: Configuration) -> bool:
        """Whether it is the next configuration, the present one is complete, and nothing that leaves is locked."""
        return super().may_change_to(new) and self.leavers(new).isdisjoint(map(shard_of, self.locks))

    def leavers(self, new: Configuration) -> frozenset[int]:
        """Return the shards that this group loses in the new configuration."""
        return self.configuration.shards(self.group) - new.shards(self.group)

    def configure(self, new: Configuration) -> bool:
        """Adopt the next configuration. If outgoing shards still have locks, block new locks on them instead."""
        if super().may_change_to(new):
            self.draining = self.leavers(new)
        if not super().configure(new):
            return False
        self.draining = frozenset()
        return True

    # Snapshots

    def part_names(self) -> tuple[str, ...]:
        states = (f"{state} transactions" for state in ("begun", "voting", "decided", "prepared", "newest"))
        return *super().part_names(), *states, "draining shards"

    def snapshot(self) -> Data:
        """Return the complete state. Locks are omitted, because `restore` derives them from the open transactions."""
        shards = super().snapshot()
        assert isinstance(shards, tuple)
        voting = tuple((*name, *each[:-1], tuple(map(tuple, each.parts))) for name, each in sorted(self.voting.items()))
        decided = tuple((*name, tuple(map(tuple, dues))) for name, dues in sorted(self.decided.items()))
        prepared = tuple((*name, *each) for name, each in sorted(self.prepared.items()))
        rest: Any = (
            self.begun,
            voting,
            decided,
            prepared,
            tuple(sorted(self.newest.items())),
            tuple(sorted(self.draining)),
        )
        return cast("Data", (*shards, *rest))

    def restore(self, snapshot: Any) -> None:
        """Replace the state with the snapshot."""
        *shards, self.begun, voting, decided, prepared, newest, draining = snapshot
        super().restore(tuple(shards))
        self.newest, self.draining = dict(newest), frozenset(draining)
        self.voting = {
            (group, number): Voting(client, request, f, argument, keys, tuple(Part(*part) for part in parts))
            for group, number, client, request, f, argument, keys, parts in voting
        }
        self.decided = {(group, number): tuple(Due(*due) for due in dues) for group, number, dues in decided}
        self.prepared = {(group, number): Promise(*each) for group, number, *each in prepared}
        self.locks = {key: name for name, keys in self.holders() for key in keys}
