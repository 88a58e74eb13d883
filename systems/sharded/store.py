"""A group's state machine: its served, incoming and outgoing shards (lab 4, part 2).

Configuration changes go through the log, so all of a group's servers switch between the same two requests. They
therefore agree on the contents of each outgoing shard.
"""

from typing import Any

from ..key_value import Command as Request
from ..key_value import Snapshot, Store
from ..replicated import Data
from .configuration import FIRST, NOBODY, Configuration, as_data, shard_of

DO, CONFIGURE, RECEIVE, FORGET = "do", "configure", "receive", "forget"

type Command = tuple[str, Any]
"""A kind and its argument: a request, a configuration, (number, shard, contents) or (number, shard)."""

type Move = tuple[int, int]
"""The number of the configuration with which a shard moves, and the shard."""


class ShardStore:
    """The shards of one group. Each shard has a separate duplicate table, which moves with its values."""

    def __init__(self, group: str) -> None:
        self.group = group
        self.configuration = FIRST
        self.shards: dict[int, Store] = {}
        """The shards that the group serves."""
        self.awaited: set[int] = set()
        """The shards that the group owns but has not received yet."""
        self.leaving: dict[Move, Snapshot] = {}
        """The contents of outgoing shards, kept until the new owner confirms them."""
        self.bound: dict[Move, tuple[str, ...]] = {}
        """The destination servers of each outgoing shard."""

    def apply(self, command: Command) -> bool:
        """Apply the command. Return True if it succeeded, or if it is a request that was already applied."""
        kind, argument = command
        match kind, argument:
            case "do", tuple(request):
                return self.do(request)
            case "configure", tuple(data):
                return self.configure(Configuration(*data))
            case "receive", (int(number), int(shard), tuple(contents)):
                return self.receive(number, shard, contents)
            case "forget", (int(number), int(shard)):
                return self.forget(number, shard)
        raise ValueError(f"a group cannot {kind}")

    def do(self, request: Request) -> bool:
        """Apply a client's request. Return False if its shard is not served at this point in the log."""
        shard = self.shards.get(shard_of(request[3]))
        if shard is None:
            return False
        shard.apply(request)
        return True

    def configure(self, new: Configuration) -> bool:
        """Adopt the configuration if it is the next one and no shards are awaited. Return whether it was adopted.

        Previously unowned shards start empty. Outgoing shards are no longer served, but are kept until confirmed.
        """
        old = self.configuration
        if not self.may_change_to(new):
            return False
        owned, outgoing = new.shards(self.group), sorted(old.shards(self.group) - new.shards(self.group))
        for shard in outgoing:
            self.give_away(new, shard)
        for shard in sorted(owned - old.shards(self.group)):
            if old.owners[shard] == NOBODY:
                self.shards[shard] = Store()
            else:
                self.await_(shard)
        self.configuration = new
        return True

    def may_change_to(self, new: Configuration) -> bool:
        """Whether it is the next configuration, and the present one is complete."""
        return new.number == self.configuration.number + 1 and not self.awaited

    def give_away(self, new: Configuration, shard: int) -> None:
        """Stop serving the shard, and keep its data for the new owner."""
        move = (new.number, shard)
        self.leaving[move] = self.shards.pop(shard).snapshot()
        self.bound[move] = new.servers(new.owners[shard])

    def await_(self, shard: int) -> None:
        """Own the shard, but do not serve it yet."""
        self.awaited.add(shard)

    def receive(self, number: int, shard: int, contents: Snapshot) -> bool:
        """Install an incoming shard and serve it at once, without waiting for other shards."""
        if number != self.configuration.number or shard not in self.awaited:
            return False
        self.awaited.remove(shard)
        self.shards[shard] = Store()
        self.shards[shard].restore(contents)
        return True

    def forget(self, number: int, shard: int) -> bool:
        """Delete an outgoing shard that its new owner has confirmed. Return whether it was still stored."""
        self.bound.pop((number, shard), None)
        return self.leaving.pop((number, shard), None) is not None

    def has_received(self, number: int, shard: int) -> bool:
        """Whether the shard that was to move here with this configuration has arrived, at any time."""
        newer = self.configuration.number > number
        return newer or (self.configuration.number == number and shard not in self.awaited)

    def part_names(self) -> tuple[str, ...]:
        """The names of the parts of a snapshot, in order."""
        return "configurations", "values or last replies", "incoming shards", "outgoing shards"

    def snapshot(self) -> Data:
        """The whole state, duplicate tables and unfinished moves included."""
        shards = tuple((number, *shard.snapshot()) for number, shard in sorted(self.shards.items()))
        leaving = tuple((*move, self.bound[move], *contents) for move, contents in sorted(self.leaving.items()))
        return as_data(self.configuration), shards, tuple(sorted(self.awaited)), leaving

    def restore(self, snapshot: Any) -> None:
        """Replace the state with the snapshot."""
        configuration, shards, awaited, leaving = snapshot
        self.configuration = Configuration(*configuration)
        self.awaited = set(awaited)
        self.shards, self.leaving, self.bound = {}, {}, {}
        for number, *contents in shards:
            self.shards[number] = Store()
            self.shards[number].restore(tuple(contents))
        for number, shard, servers, *contents in leaving:
            self.leaving[number, shard] = tuple(contents)
            self.bound[number, shard] = servers
