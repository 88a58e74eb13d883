"""A last-writer-wins store, in which every server responds immediately and replicates asynchronously.

DeCandia et al., "Dynamo: Amazon's highly available key-value store" (SOSP 2007): writes for an unreachable server are
kept as hints (section 4.6). Hints are lost in a restart, so servers also run periodic anti-entropy (section 4.7). The
value with the greater Lamport timestamp wins, and the server name breaks ties.
"""

from typing import cast

from ..node import Context, Node
from ..replicated import Data, Scalar
from .messages import NEVER, Answer, Ask, Digest, Entry, Newer, Replicate, Replicated, Seen, Stamp

HINT_INTERVAL = 200_000_000
"""How often a server tries to hand over its hints (nanoseconds)."""

COMPARE_INTERVAL = 300_000_000
"""The anti-entropy interval (nanoseconds)."""


class LastWriter(Node):
    """A server, which persists each write before acknowledging it."""

    def __init__(self, servers: tuple[str, ...]) -> None:
        self.servers = servers
        self.data: dict[Scalar, Entry] = {}
        self.count = 0
        """The greatest count of any stamp that this server knows."""
        self.written: dict[str, tuple[int, tuple[Entry, ...]]] = {}
        """Each client's latest write, for deduplication. Executing a retry could resurrect an overwritten value."""
        self.hints: dict[tuple[str, Scalar], Entry] = {}
        """The entries that peers have not acknowledged, by (server, key)."""

    def start(self, ctx: Context) -> None:
        for storage_key in ctx.storage.keys("entry/"):
            self.recover(ctx, cast("Entry", ctx.storage.get(storage_key)))
        for storage_key in ctx.storage.keys("written/"):
            number, entries = cast("tuple[int, tuple[Entry, ...]]", ctx.storage.get(storage_key))
            self.written[storage_key.removeprefix("written/")] = number, entries
            for entry in entries:
                self.recover(ctx, entry)
        ctx.set_timer("hand_over", HINT_INTERVAL)
        ctx.set_timer("compare", COMPARE_INTERVAL)

    def recover(self, ctx: Context, entry: Entry) -> None:
        """Load an entry. If a kill interrupted its write, complete it before its only copy is overwritten."""
        self.count = max(self.count, entry.stamp.count)
        if self.wins(entry.stamp, self.stamp(entry.key)):
            self.data[entry.key] = entry
            if ctx.storage.get(f"entry/{entry.key}") != entry:
                ctx.storage.put(f"entry/{entry.key}", entry)

    def role(self) -> str:
        return "server"

    # Clients

    def on_Ask(self, ctx: Context, src: str, msg: Ask) -> None:
        if msg.f == "read":
            entry = self.data.get(msg.key)
            ctx.send(src, Answer(msg.number, None if entry is None else entry.value))
        else:
            self.write(ctx, src, msg.number, ((msg.key, msg.value),))
            ctx.send(src, Answer(msg.number, None))

    def write(
        self,
        ctx: Context,
        client: str,
        number: int,
        values: tuple[tuple[Scalar, Data], ...],
        depends: tuple[Seen, ...] = (),
    ) -> tuple[Entry, ...]:
        """Write and replicate values under one timestamp, unless this is a retry. Return the client's latest entries.

        The value None deletes a key. It stays as a tombstone, or another server would resurrect the older value.
        """
        newest, entries = self.written.get(client, (-1, ()))
        if number > newest:
            entries = self.stamped(ctx, values, depends)
            self.written[client] = number, entries
            ctx.storage.put(f"written/{client}", (number, entries))  # one record, so that it is atomic
            for entry in entries:
                self.keep(ctx, entry)
                self.tell(ctx, entry)
        return entries

    def stamped(
        self, ctx: Context, values: tuple[tuple[Scalar, Data], ...], depends: tuple[Seen, ...]
    ) -> tuple[Entry, ...]:
        """Create entries with a shared timestamp, so that other writes order before or after all of them."""
        stamp = self.next_stamp(ctx)
        return tuple(Entry(key, value, stamp, depends) for key, value in values)

    def next_stamp(self, ctx: Context) -> Stamp:
        """Return a timestamp greater than any that this server has seen."""
        self.count += 1
        return Stamp(self.count, ctx.id)

    def keep(self, ctx: Context, entry: Entry) -> None:
        """Apply and sync the entry if it is the newest for its key."""
        self.count = max(self.count, entry.stamp.count)
        if self.wins(entry.stamp, self.stamp(entry.key)):
            self.data[entry.key] = entry
            ctx.storage.put(f"entry/{entry.key}", entry)
            ctx.storage.sync()

    def wins(self, stamp: Stamp, other: Stamp) -> bool:
        """Return whether `stamp` is later than `other`."""
        return (stamp.count, stamp.node) > (other.count, other.node)

    def stamp(self, key: Scalar) -> Stamp:
        """The stamp of the newest value of the key."""
        entry = self.data.get(key)
        return NEVER if entry is None else entry.stamp

    # Replication

    def tell(self, ctx: Context, entry: Entry) -> None:
        """Send the entry to every peer, and keep a hint until that peer acknowledges it."""
        for server in self.servers:
            if server != ctx.id:
                self.hints[server, entry.key] = entry
                ctx.send(server, Replicate(entry))

    def on_Replicate(self, ctx: Context, src: str, msg: Replicate) -> None:
        self.keep(ctx, msg.entry)
        ctx.send(src, Replicated(msg.entry.key, msg.entry.stamp))

    def on_Replicated(self, ctx: Context, src: str, msg: Replicated) -> None:
        hint = self.hints.get((src, msg.key))
        if hint is not None and hint.stamp == msg.stamp:
            del self.hints[src, msg.key]

    def on_timer_hand_over(self, ctx: Context) -> None:
        for (server, _), entry in self.hints.items():
            ctx.send(server, Replicate(entry))
        ctx.set_timer("hand_over", HINT_INTERVAL)

    def on_timer_compare(self, ctx: Context) -> None:
        others = [server for server in self.servers if server != ctx.id]
        if others:
            seen = tuple(Seen(key, entry.stamp) for key, entry in self.data.items())
            ctx.send(ctx.random.choice(others), Digest(seen))
        ctx.set_timer("compare", COMPARE_INTERVAL)

    def on_Digest(self, ctx: Context, src: str, msg: Digest) -> None:
        known = {seen.key: seen.stamp for seen in msg.seen}
        newer = tuple(entry for key, entry in self.data.items() if self.wins(entry.stamp, known.get(key, NEVER)))
        if newer:
            ctx.send(src, Newer(newer))

    def on_Newer(self, ctx: Context, src: str, msg: Newer) -> None:
        for entry in msg.entries:
            self.keep(ctx, entry)
