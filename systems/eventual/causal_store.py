"""A causally consistent store. A server responds immediately if it has the client's dependencies.

Lloyd et al., "Don't settle for eventual: scalable causal consistency for wide-area storage with COPS" (SOSP 2011): a
write carries its client's dependencies, and becomes visible on a server only after they do (section 4.3). Clients send
the versions that they have seen, and a server that lacks them delays its response. The session guarantees of Terry et
al. (PDIS 1994) therefore hold when a client switches servers.

A newer value of a key satisfies a dependency on an older one, but may have different dependencies itself. Nearest
dependencies (COPS, section 4.1.2) are therefore not enough, so reads and writes carry all transitive dependencies.

Value A may depend on a value that has been overwritten everywhere by B, which depends on A. Neither can then become
visible first. Anti-entropy therefore applies all newer entries at once, as in Bayou (Petersen et al., SOSP 1997). Each
server's state is closed under dependencies, so the merged state is too.
"""

from typing import cast

from ..node import Context
from .last_writer import LastWriter
from .messages import Answer, Ask, Entry, Newer, Replicate, Replicated, Seen


class CausalStore(LastWriter):
    """A server that makes a write visible only after its dependencies."""

    def __init__(self, servers: tuple[str, ...]) -> None:
        super().__init__(servers)
        self.waiting: list[Entry] = []
        """Received entries whose dependencies are not visible yet."""
        self.asked: list[tuple[str, Ask]] = []
        """Client requests whose dependencies are not visible yet."""

    def start(self, ctx: Context) -> None:
        super().start(ctx)
        for entry in cast("tuple[Entry, ...]", ctx.storage.get("news", ())):
            self.recover(ctx, entry)

    def on_Ask(self, ctx: Context, src: str, msg: Ask) -> None:
        if not self.shows(msg.context):
            self.asked = [(client, ask) for client, ask in self.asked if client != src]
            self.asked.append((src, msg))
            return
        if msg.f == "write":
            entries = self.write(ctx, src, msg.number, ((msg.key, msg.value),), msg.context)
            ctx.send(src, Answer(msg.number, None, tuple(Seen(entry.key, entry.stamp) for entry in entries)))
        else:
            found = self.data.get(msg.key)
            ctx.send(src, Answer(msg.number, None if found is None else found.value, self.past(found)))

    def past(self, entry: Entry | None) -> tuple[Seen, ...]:
        """Return the dependencies that a client acquires by reading the entry."""
        return () if entry is None else (*entry.depends, Seen(entry.key, entry.stamp))

    def shows(self, context: tuple[Seen, ...]) -> bool:
        """Whether everything in the context, or something newer, is visible here."""
        return all(not self.wins(seen.stamp, self.stamp(seen.key)) for seen in context)

    def on_Replicate(self, ctx: Context, src: str, msg: Replicate) -> None:
        if self.receive(ctx, msg.entry):
            ctx.send(src, Replicated(msg.entry.key, msg.entry.stamp))

    def receive(self, ctx: Context, entry: Entry) -> bool:
        """Apply the entry if its dependencies are visible. Otherwise buffer it and return False."""
        if not self.shows(entry.depends):
            if entry not in self.waiting:
                self.waiting.append(entry)
            return False
        self.keep(ctx, entry)
        self.go_on(ctx)
        return True

    def go_on(self, ctx: Context) -> None:
        """Apply the buffered entries that are now ready, then retry the waiting client requests."""
        while (ready := next((entry for entry in self.waiting if self.shows(entry.depends)), None)) is not None:
            self.waiting.remove(ready)
            self.keep(ctx, ready)
        requests, self.asked = self.asked, []
        for client, ask in requests:
            self.on_Ask(ctx, client, ask)

    def on_Newer(self, ctx: Context, src: str, msg: Newer) -> None:
        ctx.storage.put("news", msg.entries)  # All of them or none: a kill may come between the writes of `keep`.
        for entry in msg.entries:
            self.keep(ctx, entry)
        self.go_on(ctx)
