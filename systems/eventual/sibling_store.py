"""A store that detects concurrent writes with version vectors, and keeps them as siblings.

DeCandia et al., "Dynamo" (SOSP 2007), section 4.4, with a dot for every value (Preguiça et al., "Dotted version
vectors", 2010). A merge keeps a value if both servers have it, or if one has it and the other has never seen it.
Clients here never overwrite values, so the store acts as a grow-only set with `add` and `read`.
"""

from collections.abc import Mapping
from typing import cast

from ..node import Context, Message, Node
from ..replicated import Data
from .messages import Answer, Ask

COMPARE_INTERVAL = 100_000_000
"""How often a server sends its state to a random peer (nanoseconds)."""

type Dot = tuple[str, int]
"""(server, n): identifies the n-th value that a server accepted."""


class Siblings(Message):
    """A server's values as (server, n, value), and its version vector."""

    values: tuple[tuple[str, int, Data], ...]
    vector: tuple[tuple[str, int], ...]


class SiblingStore(Node):
    """A server, which persists each value before acknowledging it."""

    def __init__(self, servers: tuple[str, ...]) -> None:
        self.servers = servers
        self.values: dict[Dot, Data] = {}
        self.vector: dict[str, int] = {}

    def start(self, ctx: Context) -> None:
        values, vector = cast(
            "tuple[tuple[tuple[str, int, Data], ...], tuple[tuple[str, int], ...]]", ctx.storage.get("state", ((), ()))
        )
        self.values = {(server, number): value for server, number, value in values}
        self.vector = dict(vector)
        ctx.set_timer("compare", COMPARE_INTERVAL)

    def role(self) -> str:
        return "server"

    def on_Ask(self, ctx: Context, src: str, msg: Ask) -> None:
        if msg.f == "read":
            ctx.send(src, Answer(msg.number, cast("Data", tuple(dict.fromkeys(self.values.values())))))
            return
        if msg.value not in self.values.values():
            number = self.vector.get(ctx.id, 0) + 1
            self.vector[ctx.id] = number
            self.values[ctx.id, number] = msg.value
            self.keep(ctx)
        ctx.send(src, Answer(msg.number, None))

    def keep(self, ctx: Context) -> None:
        """Persist the state. This handler's messages are held until the sync completes."""
        ctx.storage.put("state", (self.packed(), tuple(self.vector.items())))
        ctx.storage.sync()

    def packed(self) -> tuple[tuple[str, int, Data], ...]:
        """Return the values as (server, n, value) tuples."""
        return tuple((server, number, value) for (server, number), value in self.values.items())

    def on_timer_compare(self, ctx: Context) -> None:
        others = [server for server in self.servers if server != ctx.id]
        if others:
            ctx.send(ctx.random.choice(others), Siblings(self.packed(), tuple(self.vector.items())))
        ctx.set_timer("compare", COMPARE_INTERVAL)

    def on_Siblings(self, ctx: Context, src: str, msg: Siblings) -> None:
        theirs = {(server, number): value for server, number, value in msg.values}
        self.merge(theirs, dict(msg.vector))
        self.keep(ctx)

    def merge(self, theirs: Mapping[Dot, Data], vector: Mapping[str, int]) -> None:
        """Merge a peer's state. Drop a value only if one side has seen its dot but no longer holds it."""
        mine = {dot: value for dot, value in self.values.items() if dot in theirs or dot[1] > vector.get(dot[0], 0)}
        news = {dot: value for dot, value in theirs.items() if dot in mine or dot[1] > self.vector.get(dot[0], 0)}
        self.values = mine | news
        for server, count in vector.items():
            self.vector[server] = max(self.vector.get(server, 0), count)
