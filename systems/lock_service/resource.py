"""The guarded resource: a counter that checks fencing tokens.

A lease must expire because its holder may fail, but a slow holder or a delayed message can then arrive late. A lock
service cannot prevent that. The resource can, if tokens increase with each holder and it rejects any token below the
highest that it has seen (Burrows, "The Chubby lock service", OSDI 2006, section 2.4, sequencers; Kleppmann, "How to do
distributed locking", 2016, fencing tokens).
"""

from typing import cast

from ..node import Context, Node
from .messages import Count, Read, Stale, Write, Written


class Resource(Node):
    """Keeps the count and the greatest token on disk."""

    def __init__(self) -> None:
        self.count = 0
        self.newest = 0
        """The greatest token that was seen."""

    def start(self, ctx: Context) -> None:
        self.count, self.newest = cast("tuple[int, int]", ctx.storage.get("state", (0, 0)))

    def role(self) -> str:
        return "resource"

    def on_Read(self, ctx: Context, src: str, msg: Read) -> None:
        if not self.admits(msg.token):
            ctx.send(src, Stale(msg.number))
            return
        self.note(msg.token)
        self.keep(ctx)
        ctx.send(src, Count(msg.number, self.count))

    def on_Write(self, ctx: Context, src: str, msg: Write) -> None:
        if not self.admits(msg.token):
            ctx.send(src, Stale(msg.number))
            return
        self.newest, self.count = max(self.newest, msg.token), msg.count
        self.keep(ctx)
        ctx.send(src, Written(msg.number))

    def admits(self, token: int) -> bool:
        """Return whether the token is at least the highest one seen."""
        return token >= self.newest

    def note(self, token: int) -> None:
        """Remember the token of a reader."""
        self.newest = max(self.newest, token)

    def keep(self, ctx: Context) -> None:
        """Persist the count and token. This handler's messages are held until the sync completes."""
        ctx.storage.put("state", (self.count, self.newest))
        ctx.storage.sync()
