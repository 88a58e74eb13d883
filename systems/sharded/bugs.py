"""Planted bugs: common mistakes in shard migration, each a small change to the correct nodes."""

from collections.abc import Callable
from functools import partial

from ..key_value import Command as Requested
from ..key_value import Reply, Request, Snapshot, Store
from ..node import Context
from ..system import Bug
from .configuration import Argument, Configuration, as_data, shard_of
from .master import MasterServer, ShardMaster
from .messages import NEWEST, Received, Transfer
from .server import GroupServer
from .store import CONFIGURE, FORGET, RECEIVE, ShardStore


class MovesWithoutDuplicates(GroupServer):
    """Transfers a shard's values without its duplicate table."""

    def hand_over(self, ctx: Context, number: int, shard: int) -> None:
        items, _ = self.store.leaving[number, shard]
        for server in self.store.bound[number, shard]:
            ctx.send(server, Transfer(number, shard, items, ()))


class ServesAtOnce(ShardStore):
    """Serves a newly assigned shard before its data arrives."""

    def await_(self, shard: int) -> None:
        super().await_(shard)
        self.shards[shard] = Store()


class ServesOn(ShardStore):
    """Keeps serving a shard after handing it off."""

    def give_away(self, new: Configuration, shard: int) -> None:
        kept = self.shards[shard]
        super().give_away(new, shard)
        self.shards[shard] = kept


class TakesAnyNewer(ShardStore):
    """Changes to any configuration that is newer than its own."""

    def may_change_to(self, new: Configuration) -> bool:
        return new.number > self.configuration.number and not self.awaited


class AsksForTheNewest(GroupServer):
    """Asks for the newest configuration instead of the next one."""

    def wanted(self) -> int:
        return NEWEST

    def on_Configuration(self, ctx: Context, src: str, msg: Configuration) -> None:
        if msg.number > self.store.configuration.number and self.is_complete():
            self.propose(ctx, (CONFIGURE, as_data(msg)))


class TakesAny(ShardStore):
    """Changes to any configuration that is not its own."""

    def may_change_to(self, new: Configuration) -> bool:
        return new.number != self.configuration.number and not self.awaited


class BelievesAnyMaster(GroupServer):
    """Adopts the newest configuration of any master replica, even a lagging one."""

    def wanted(self) -> int:
        return NEWEST

    def on_Configuration(self, ctx: Context, src: str, msg: Configuration) -> None:
        if msg.number != self.store.configuration.number and self.is_complete():
            self.propose(ctx, (CONFIGURE, as_data(msg)))


class HandsOverEarly(GroupServer):
    """Hands off shards on receiving a configuration, before that configuration is applied from the log."""

    def on_Configuration(self, ctx: Context, src: str, msg: Configuration) -> None:
        super().on_Configuration(ctx, src, msg)
        if not self.leads(ctx) or msg.number != self.wanted():
            return
        for shard in sorted(self.store.shards.keys() - msg.shards(self.group)):
            for server in msg.servers(msg.owners[shard]):
                ctx.send(server, Transfer(msg.number, shard, *self.store.shards[shard].snapshot()))


class DeletesEarly(GroupServer):
    """Deletes a shard as soon as it is sent."""

    def hand_over(self, ctx: Context, number: int, shard: int) -> None:
        super().hand_over(ctx, number, shard)
        self.propose(ctx, (FORGET, (number, shard)))


class NeverDeletes(ShardStore):
    """Keeps what it has handed over."""

    def forget(self, number: int, shard: int) -> bool:
        return (number, shard) in self.leaving


class ReceivesAnything(ShardStore):
    """Overwrites a shard that it owns with any transfer of that shard."""

    def receive(self, number: int, shard: int, contents: Snapshot) -> bool:
        if self.configuration.owners[shard] != self.group:
            return False
        self.awaited.discard(shard)
        self.shards[shard] = Store()
        self.shards[shard].restore(contents)
        return True


class AcceptsLateTransfers(GroupServer):
    """Proposes every transfer, including late and duplicate ones."""

    def on_Transfer(self, ctx: Context, src: str, msg: Transfer) -> None:
        if self.store.has_received(msg.number, msg.shard):
            ctx.send(src, Received(msg.number, msg.shard))
        self.propose(ctx, (RECEIVE, (msg.number, msg.shard, msg.contents)))


class ChecksOnce(ShardStore):
    """Executes logged requests without rechecking that it still serves their shard."""

    def do(self, request: Requested) -> bool:
        self.shards.setdefault(shard_of(request[3]), Store()).apply(request)
        return True


class OverlapsInStore(ShardStore):
    """Changes to the next configuration while shards of the present one are on their way."""

    def may_change_to(self, new: Configuration) -> bool:
        return new.number == self.configuration.number + 1

    def give_away(self, new: Configuration, shard: int) -> None:
        self.awaited.discard(shard)
        self.shards.setdefault(shard, Store())
        super().give_away(new, shard)


class Overlaps(GroupServer):
    """Does not wait until a configuration is complete."""

    def is_complete(self) -> bool:
        return True


class ForgetsMoves(ShardStore):
    """Loses its outgoing shards when it restores a snapshot."""

    def restore(self, snapshot: tuple[object, ...]) -> None:
        super().restore((*snapshot[:-1], ()))


class ReadsLocally(GroupServer):
    """Serves reads from local state, even as a follower."""

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        if msg.f in ("get", "read") and self.serves(msg):
            served = self.store.shards[shard_of(msg.key)]
            ctx.send(src, Reply(msg.number, served.execute(msg.f, msg.key, None, None)))
        else:
            super().on_Request(ctx, src, msg)


class Shuffles(ShardMaster):
    """Reassigns all shards on every join and leave."""

    def following(self, f: str, argument: Argument) -> Configuration | None:
        new = super().following(f, argument)
        if new is None or f == "move":
            return new
        names = [group for group, _ in new.groups]
        owners = tuple(names[shard % len(names)] for shard in range(len(new.owners)))
        return Configuration(new.number, owners, new.groups)


class Heaps(ShardMaster):
    """Gives all shards of a group that leaves to one other."""

    def following(self, f: str, argument: Argument) -> Configuration | None:
        new = super().following(f, argument)
        if new is None or f != "leave":
            return new
        heir = new.groups[0][0]
        owners = tuple(heir if owner == argument else owner for owner in self.history[-1].owners)
        return Configuration(new.number, owners, new.groups)


class SnapshotsWithoutDuplicates(ShardStore):
    """Leaves the duplicate tables out of snapshots."""

    def restore(self, snapshot: tuple[object, ...]) -> None:
        super().restore(snapshot)
        for shard in self.shards.values():
            shard.replies.clear()


type Servers = tuple[Callable[..., GroupServer], Callable[..., MasterServer]]
"""The factories for a group server and a master server."""

PLANTED: dict[str, tuple[Servers, Bug]] = {
    bug.name: (servers, bug)
    for servers, bug in (
        (
            (MovesWithoutDuplicates, MasterServer),
            Bug(
                "moves-without-duplicates",
                "A shard moves without its duplicate table, so a retry takes effect again at the new owner (the "
                "classic mistake in MIT 6.824, lab 4).",
            ),
        ),
        (
            (partial(GroupServer, store=ServesAtOnce), MasterServer),
            Bug(
                "serves-at-once",
                "The new owner serves a shard before its values have arrived (MIT 6.824, lab 4: values are missing "
                "after a join).",
            ),
        ),
        (
            (partial(GroupServer, store=ServesOn), MasterServer),
            Bug(
                "serves-on",
                "The old owner keeps serving a shard after the handoff, so two groups own it (UW dslabs, lab 4: "
                "shard movement test).",
            ),
        ),
        (
            (partial(AsksForTheNewest, store=TakesAnyNewer), MasterServer),
            Bug(
                "skips-configurations",
                "A group jumps to the newest configuration, so it misses the shard moves of the skipped ones (MIT "
                "6.824, lab 4: reconfigurations one at a time, in order).",
            ),
        ),
        (
            (partial(BelievesAnyMaster, store=TakesAny), MasterServer),
            Bug(
                "believes-any-master",
                "A group reverts to an older configuration reported by a lagging master replica (MIT 6.5840, lab 5C: "
                "a stale controller must be fenced).",
            ),
        ),
        (
            (HandsOverEarly, MasterServer),
            Bug(
                "hands-over-early",
                "A leader hands off a shard before the new configuration is applied from its log, so intervening "
                "writes are lost (MIT 6.824, lab 4: reconfiguration outside of the log).",
            ),
        ),
        (
            (DeletesEarly, MasterServer),
            Bug(
                "deletes-early",
                "The old owner deletes a shard as soon as it is sent, so a lost message loses the shard (MIT 6.824, "
                "lab 4, challenge 1).",
            ),
        ),
        (
            (partial(GroupServer, store=NeverDeletes), MasterServer),
            Bug(
                "never-deletes",
                "The old owner keeps and resends shards after their handoff is confirmed (MIT 6.824, lab 4, "
                "challenge 1).",
            ),
        ),
        (
            (partial(AcceptsLateTransfers, store=ReceivesAnything), MasterServer),
            Bug(
                "accepts-late-transfers",
                "A duplicated or late shard transfer overwrites newer writes (a non-idempotent handler; MIT 6.824, "
                "lab 4).",
            ),
        ),
        (
            (partial(GroupServer, store=ChecksOnce), MasterServer),
            Bug(
                "checks-once",
                "Shard ownership is checked when a request arrives but not when it executes, so a write that follows "
                "a reconfiguration in the log is lost (MIT 6.824, lab 4).",
            ),
        ),
        (
            (partial(Overlaps, store=OverlapsInStore), MasterServer),
            Bug(
                "overlaps",
                "A group moves to the next configuration while shards are still in transit, so it hands off shards "
                "it has not received (MIT 6.824, lab 4: overlapping reconfigurations).",
            ),
        ),
        (
            (partial(GroupServer, store=ForgetsMoves), MasterServer),
            Bug(
                "forgets-moves",
                "Snapshots omit outgoing shards, so a restart loses them (MIT 6.824, 2015, lab 5: recovery from disk).",
            ),
        ),
        (
            (partial(GroupServer, store=SnapshotsWithoutDuplicates), MasterServer),
            Bug(
                "snapshot-without-duplicates",
                "Snapshots omit the duplicate tables, so a retry takes effect again after a restart (MIT 6.5840, lab "
                "4C).",
            ),
        ),
        (
            (ReadsLocally, MasterServer),
            Bug(
                "reads-locally",
                "Any replica serves reads from local state, so a lagging one reads shards that its group has handed "
                "off (Consul and etcd 0.4.1, found by Jepsen: stale reads).",
            ),
        ),
        (
            (GroupServer, partial(MasterServer, machine=Shuffles)),
            Bug(
                "shuffles",
                "The master reassigns all shards on every join and leave, moving far more than necessary (UW dslabs, "
                "lab 4: minimal moves).",
            ),
        ),
        (
            (GroupServer, partial(MasterServer, machine=Heaps)),
            Bug(
                "heaps",
                "The master assigns all shards of a departing group to a single group (UW dslabs, lab 4: balanced "
                "shards).",
            ),
        ),
    )
}
"""The server factories and the description of each bug, by name."""
