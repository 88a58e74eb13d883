"""Unique IDs without coordination, made of the server's name, its restart count and a counter."""

from ..node import Context, Node
from ..own_server import Answer, Ask


class Generator(Node):
    """Needs no disk, because `ctx.epoch` provides the restart count."""

    def __init__(self) -> None:
        self.count = 0

    def role(self) -> str:
        return "server"

    def on_Ask(self, ctx: Context, src: str, msg: Ask) -> None:
        self.count += 1
        ctx.send(src, Answer(msg.number, self.id(ctx)))

    def id(self, ctx: Context) -> str:
        """Return the globally unique ID for the current counter value."""
        return f"{ctx.id}.{ctx.epoch}.{self.count}"
