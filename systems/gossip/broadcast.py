"""Reliable broadcast by rumor mongering with acknowledgments (Demers et al., "Epidemic algorithms for replicated
database maintenance", PODC 1987).

A server forwards each new value to all neighbours except its source, and resends it until they acknowledge it. With
`batch`, it collects values before forwarding them, which saves messages but adds latency.
"""

from typing import cast

from ..node import Context, Message, Node
from ..own_server import Answer, Ask
from ..replicated import Data

RESEND = 500_000_000
"""How long a server waits for an acknowledgement before it passes values on again (nanoseconds)."""


class Spread(Message):
    """Forwards values to a neighbour."""

    values: tuple[Data, ...]


class Got(Message):
    """Acknowledges the values of a `Spread`."""

    values: tuple[Data, ...]


class Broadcast(Node):
    """A server, which persists every value before acknowledging it."""

    def __init__(self, neighbours: tuple[str, ...], batch: int = 0) -> None:
        self.neighbours = neighbours
        self.batch = batch
        """How long values are gathered before they are passed on (nanoseconds)."""
        self.gathering = False
        self.values: dict[Data, None] = {}
        """All known values, in arrival order."""
        self.unacknowledged: dict[str, dict[Data, int]] = {name: {} for name in neighbours}
        """Each neighbour's unacknowledged values, with the time that they were last sent."""

    def start(self, ctx: Context) -> None:
        for key in ctx.storage.keys("value/"):
            self.values[cast("Data", ctx.storage.get(key))] = None
        for pending in self.unacknowledged.values():
            pending.update(dict.fromkeys(self.values, -RESEND))
        self.on_timer_resend(ctx)

    def role(self) -> str:
        return "server"

    def on_Ask(self, ctx: Context, src: str, msg: Ask) -> None:
        if msg.f == "read":
            ctx.send(src, Answer(msg.number, cast("Data", self.known())))
            return
        self.learn(ctx, (msg.value,), "")
        ctx.send(src, Answer(msg.number, None))

    def known(self) -> tuple[Data, ...]:
        """Return the result of a read."""
        return tuple(self.values)

    def on_Spread(self, ctx: Context, src: str, msg: Spread) -> None:
        self.learn(ctx, msg.values, src)
        ctx.send(src, Got(msg.values))

    def on_Got(self, ctx: Context, src: str, msg: Got) -> None:
        for value in msg.values:
            self.unacknowledged[src].pop(value, None)

    def learn(self, ctx: Context, values: tuple[Data, ...], source: str) -> None:
        """Persist the new values, and forward them to all neighbours except `source`."""
        new = [value for value in values if value not in self.values]
        for value in new:
            ctx.storage.put(f"value/{len(self.values):08}", value)
            self.values[value] = None
        if not new:
            return
        ctx.storage.sync()
        for neighbour in self.receivers(source):
            self.unacknowledged[neighbour].update(dict.fromkeys(new, -RESEND))
        if not self.batch:
            self.flush(ctx)
        elif not self.gathering:
            self.gathering = True
            ctx.set_timer("flush", self.batch)

    def receivers(self, source: str) -> tuple[str, ...]:
        """The neighbours to which a value from this source is passed on."""
        return tuple(name for name in self.neighbours if name != source)

    def on_timer_flush(self, ctx: Context) -> None:
        self.gathering = False
        self.flush(ctx)

    def on_timer_resend(self, ctx: Context) -> None:
        self.flush(ctx)
        ctx.set_timer("resend", RESEND // 2)

    def flush(self, ctx: Context) -> None:
        """Send the unacknowledged values that are new or due for a resend."""
        for neighbour, pending in self.unacknowledged.items():
            due = tuple(value for value, sent in pending.items() if ctx.now - sent >= RESEND)
            if due:
                pending.update(dict.fromkeys(due, ctx.now))
                ctx.send(neighbour, Spread(due))
