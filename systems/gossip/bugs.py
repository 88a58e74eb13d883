"""Planted bugs: common mistakes in the Gossip Glomers, each a small change to the correct nodes."""

from collections.abc import Callable, Mapping

from ..node import Context, Node
from ..own_server import Ask
from ..replicated import Data
from ..system import Bug
from .broadcast import Broadcast, Got, Spread
from .ids import Generator
from .kafka import Log
from .merging import Counter


class NoResend(Broadcast):
    """Passes every value on once."""

    def on_timer_resend(self, ctx: Context) -> None:
        pass


class OneWay(Broadcast):
    """Forwards values from clients, but not values from neighbours."""

    def receivers(self, source: str) -> tuple[str, ...]:
        return () if source else self.neighbours


class AcknowledgesUnsynced(Broadcast):
    """Acknowledges values before syncing them."""

    def learn(self, ctx: Context, values: tuple[Data, ...], source: str) -> None:
        new = tuple(value for value in values if value not in self.values)
        for value in new:
            ctx.storage.put(f"value/{len(self.values):08}", value)
            self.values[value] = None
        for neighbour in self.receivers(source):
            self.unacknowledged[neighbour].update(dict.fromkeys(new, -(10**9)))
        ctx.set_timer("sync", 50_000_000)
        self.flush(ctx)

    def on_timer_sync(self, ctx: Context) -> None:
        ctx.storage.sync()


class AnyAcknowledgement(Broadcast):
    """Counts one neighbour's acknowledgment for all neighbours."""

    def on_Got(self, ctx: Context, src: str, msg: Got) -> None:
        for pending in self.unacknowledged.values():
            for value in msg.values:
                pending.pop(value, None)


class Echoes(Broadcast):
    """Stores a value again each time that a neighbour sends it."""

    def on_Spread(self, ctx: Context, src: str, msg: Spread) -> None:
        known = [value for value in msg.values if value in self.values]
        super().on_Spread(ctx, src, msg)
        for value in known:
            self.copies.append(value)

    def __init__(self, neighbours: tuple[str, ...], batch: int = 0) -> None:
        super().__init__(neighbours, batch)
        self.copies: list[Data] = []

    def known(self) -> tuple[Data, ...]:
        return (*super().known(), *self.copies)


class MergesBySum(Counter):
    """Adds a peer's higher count to the local one instead of taking the maximum."""

    def merge(self, known: dict[str, int], told: Mapping[str, int]) -> None:
        for name, count in told.items():
            if name not in known or known[name] < count:
                known[name] = known.get(name, 0) + count


class OneTotal(Counter):
    """Counts up and down in one number for each server, of which merging takes the greater."""

    def count(self, me: str, amount: int) -> None:
        self.up[me] = self.up.get(me, 0) + amount


class CountsRepetitions(Counter):
    """Does not deduplicate additions."""

    def on_Ask(self, ctx: Context, src: str, msg: Ask) -> None:
        self.done.pop(src, None)
        super().on_Ask(ctx, src, msg)


class ForgetsItsOwn(Counter):
    """Overwrites all counts with a peer's, even with older ones."""

    def merge(self, known: dict[str, int], told: Mapping[str, int]) -> None:
        known.update(told)


class NoEpoch(Generator):
    """Leaves the number of restarts out."""

    def id(self, ctx: Context) -> str:
        return f"{ctx.id}.{self.count}"


class ByClock(Generator):
    """Uses the time in milliseconds as the ID."""

    def id(self, ctx: Context) -> str:
        return str(ctx.now // 1_000_000)


class ByChance(Generator):
    """Uses a random 12-bit number as the ID."""

    def id(self, ctx: Context) -> str:
        return str(ctx.random.getrandbits(12))


class OwnOffsets(Log):
    """Assigns offsets itself, even for keys that it does not own."""

    def owner(self, key: Data) -> str:
        return self.me

    def start(self, ctx: Context) -> None:
        self.me = ctx.id
        super().start(ctx)


class ReusesOffsets(Log):
    """Responds before syncing the message, so its offset may be reused after a restart."""

    def send(self, ctx: Context, client: str, ask: Ask) -> int:
        number, offset = self.sent.get(client, (-1, -1))
        if ask.number <= number:
            return offset
        log = self.logs.setdefault(ask.key, [])
        log.append(ask.value)
        self.sent[client] = ask.number, len(log) - 1
        written = sum(map(len, self.logs.values()))
        ctx.storage.put(f"log/{written:08}", (ask.key, ask.value, client, ask.number))
        ctx.set_timer("sync", 50_000_000)
        return len(log) - 1

    def on_timer_sync(self, ctx: Context) -> None:
        ctx.storage.sync()


class CommitsBack(Log):
    """Stores every committed offset, even one that is lower than the current one."""

    def commit(self, ctx: Context, key: Data, offset: int) -> None:
        self.commits[key] = offset
        ctx.storage.put(f"commit/{key}", (key, offset))
        ctx.storage.sync()


class SendsTwice(Log):
    """Appends a repeated message again."""

    def send(self, ctx: Context, client: str, ask: Ask) -> int:
        self.sent.pop(client, None)
        return super().send(ctx, client, ask)


def bug(name: str, node: Callable[..., Node], breaks: str) -> tuple[str, tuple[Callable[..., Node], Bug]]:
    return name, (node, Bug(name, breaks))


BROADCAST = dict(
    (
        bug(
            "no-resend",
            NoResend,
            "A value is forwarded only once, so it is lost if a partition drops the message (Gossip Glomers 3c).",
        ),
        bug("one-way", OneWay, "Values from neighbors are not forwarded, so distant servers miss them (3b)."),
        bug(
            "acknowledges-unsynced",
            AcknowledgesUnsynced,
            "A value is acknowledged before it is synced, so a kill loses it.",
        ),
        bug("any-acknowledgement", AnyAcknowledgement, "One neighbor's acknowledgment counts for all neighbors."),
        bug("echoes", Echoes, "A value that arrives twice is stored twice (3b: forwarding loops)."),
    )
)
COUNTERS = dict(
    (
        bug("merges-by-sum", MergesBySum, "Merging takes the sum instead of the maximum, so it is not idempotent."),
        bug("one-total", OneTotal, "Increments and decrements share one total, so merging discards decrements."),
        bug("counts-repetitions", CountsRepetitions, "A retried addition is counted again."),
        bug("forgets-its-own", ForgetsItsOwn, "Gossip overwrites a server's own count with an older one."),
    )
)
IDS = dict(
    (
        bug("no-epoch", NoEpoch, "The counter resets after a restart, so IDs are reused (Gossip Glomers 2)."),
        bug("by-clock", ByClock, "IDs are timestamps, which collide across servers or within a millisecond."),
        bug("by-chance", ByChance, "Random IDs are too short to be unique (the birthday paradox)."),
    )
)
KAFKA = dict(
    (
        bug("own-offsets", OwnOffsets, "Each server assigns its own offsets, so two messages share one (5b)."),
        bug("reuses-offsets", ReusesOffsets, "A send is acknowledged before it is synced, so its offset is reused."),
        bug("commits-back", CommitsBack, "A late commit moves the committed offset back (5a)."),
        bug("sends-twice", SendsTwice, "A retried send appends the message again at a different offset."),
    )
)
