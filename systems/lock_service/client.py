"""The client, which acquires the lock, increments the resource, and releases the lock.

The lock is a key in a versioned store. Its value is None or a *claim*, which names the holder and the lease's expiry on
the holder's clock. A client that finds the lock free or expired writes a claim with a conditional put, and uses the new
version as its fencing token. If the put's outcome is unknown, the client reads the lock again.
"""

from typing import Final

from splitbrain.histories.event import Invocation

from ..node import ClientNode, Context, Message
from ..replicated import Data
from ..versioned.messages import Done, Get, Got, Mismatch, Put
from .messages import Count, Read, Stale, Write, Written

LOCKS: Final = "locks"
RESOURCE: Final = "resource"
LOCK: Final = "lock"
"""The key of the lock."""

LEASE: Final = 400_000_000
"""The lease duration (nanoseconds). It is longer than an operation takes without faults."""

RETRY_INTERVAL: Final = 50_000_000
"""How long a client waits for a response before it retries (nanoseconds)."""

PATIENCE: Final = 10_000_000, 40_000_000
"""The range of the random delay before a client checks a held lock again (nanoseconds)."""


class Client(ClientNode):
    """Performs `increment` under the lock, and returns the new count.

    An operation takes five sequential requests: read the lock, claim it, read the count, write it, and release the
    lock.
    """

    def __init__(self) -> None:
        self.op: Invocation | None = None
        self.number = 0
        """The number of the newest request."""
        self.open: tuple[str, Message] | None = None
        """The destination and message of the pending request."""
        self.claim: Data = None
        self.token = 0
        self.count = 0

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op = op
        self.look(ctx)

    # The lock

    def look(self, ctx: Context) -> None:
        self.ask(ctx, LOCKS, Get(self.next(ctx), LOCK))

    def on_Got(self, ctx: Context, src: str, msg: Got) -> None:
        if not self.answered(ctx, msg.number):
            return
        if msg.value is not None and msg.value == self.claim:
            self.enter(ctx, msg.version)  # the put with an unknown outcome took effect
        elif self.free(ctx, msg.value):
            self.claim = (ctx.id, ctx.epoch, msg.number, ctx.now + LEASE)
            self.ask(ctx, LOCKS, Put(self.next(ctx), LOCK, self.claim, msg.version))
        else:
            ctx.set_timer("look", ctx.random.randrange(*PATIENCE))

    def free(self, ctx: Context, claim: Data) -> bool:
        """Return whether the lock is released or its lease has expired."""
        if claim is None:
            return True
        assert isinstance(claim, tuple)
        until = claim[3]
        assert isinstance(until, int)
        return until < ctx.now

    def on_timer_look(self, ctx: Context) -> None:
        if self.op is not None:
            self.look(ctx)

    def on_Done(self, ctx: Context, src: str, msg: Done) -> None:
        request = self.open
        if not self.answered(ctx, msg.number):
            return
        assert request is not None
        put = request[1]
        assert isinstance(put, Put)
        if put.value is None:
            self.finish(ctx)
        else:
            self.enter(ctx, put.version + 1)

    def on_Mismatch(self, ctx: Context, src: str, msg: Mismatch) -> None:
        request = self.open
        if not self.answered(ctx, msg.number):
            return
        assert request is not None
        put = request[1]
        assert isinstance(put, Put)
        if put.value is None:
            self.finish(ctx)  # another client holds the lock, or a duplicate of this release came first
        else:
            self.refused(ctx, put)

    def refused(self, ctx: Context, put: Put) -> None:
        """Reread the lock after a version mismatch, because an earlier copy of the claim may have succeeded."""
        self.look(ctx)

    # The critical section

    def enter(self, ctx: Context, token: int) -> None:
        self.token = token
        self.ask(ctx, RESOURCE, Read(self.next(ctx), token))

    def on_Count(self, ctx: Context, src: str, msg: Count) -> None:
        if self.answered(ctx, msg.number):
            self.count = msg.count + 1
            self.write(ctx, Write(self.next(ctx), self.token, self.count))

    def write(self, ctx: Context, request: Write) -> None:
        self.ask(ctx, RESOURCE, request)

    def on_Written(self, ctx: Context, src: str, msg: Written) -> None:
        if self.answered(ctx, msg.number):
            self.ask(ctx, LOCKS, Put(self.next(ctx), LOCK, None, self.token))

    def on_Stale(self, ctx: Context, src: str, msg: Stale) -> None:
        request = self.open
        if self.op is None or request is None or not self.answered(ctx, msg.number):
            return
        if isinstance(request[1], Read):
            self.look(ctx)  # nothing was written: take the lock anew
        else:
            # A copy of the write may have come before the other holder's token.
            ctx.complete(self.op, "info", error="the lease ran out before the answer to the write came")
            self.op = None

    # Requests

    def next(self, ctx: Context) -> int:
        """Return the next request number, which is unique across restarts."""
        self.number = max(self.number, ctx.epoch << 32) + 1
        return self.number

    def ask(self, ctx: Context, server: str, request: Message) -> None:
        """Send the request, and retry until a response arrives."""
        self.open = server, request
        self.on_timer_retry(ctx)

    def on_timer_retry(self, ctx: Context) -> None:
        if self.open is not None:
            ctx.send(*self.open)
            ctx.set_timer("retry", RETRY_INTERVAL)

    def answered(self, ctx: Context, number: int) -> bool:
        """If `number` matches the pending request, stop retrying it and return True."""
        if self.open is None or self.number != number:
            return False
        self.open = None
        ctx.cancel_timer("retry")
        return True

    def finish(self, ctx: Context) -> None:
        """Complete the operation with the new count."""
        if self.op is not None:
            ctx.complete(self.op, "ok", self.count)
            self.op = None
