"""The client, which retries until it gets a response, and reports an unknown outcome for an ambiguous put."""

from typing import Final

from splitbrain.histories.event import Invocation

from ..key_value import scalar
from ..node import ClientNode, Context
from .messages import Done, Get, Got, Mismatch, Put

SERVER: Final = "s1"
RETRY_INTERVAL: Final = 50_000_000
"""How long a client waits for a response before it retries (nanoseconds)."""


class Client(ClientNode):
    """Has one pending request at a time. A put takes (value, version), and returns whether it took effect."""

    def __init__(self) -> None:
        self.op: Invocation | None = None
        self.request: Get | Put | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op, self.request = op, request_of(op)
        self.on_timer_retry(ctx)

    def on_timer_retry(self, ctx: Context) -> None:
        if self.request is not None:
            ctx.send(SERVER, self.request)
            ctx.set_timer("retry", RETRY_INTERVAL)

    def on_Got(self, ctx: Context, src: str, msg: Got) -> None:
        if self.op is not None and isinstance(self.request, Get) and msg.number == self.request.number:
            ctx.complete(self.op, "ok", (msg.value, msg.version))
            self.finish(ctx)

    def on_Done(self, ctx: Context, src: str, msg: Done) -> None:
        if self.op is not None and isinstance(self.request, Put) and msg.number == self.request.number:
            ctx.complete(self.op, "ok", True)
            self.finish(ctx)

    def on_Mismatch(self, ctx: Context, src: str, msg: Mismatch) -> None:
        if self.op is not None and isinstance(self.request, Put) and msg.number == self.request.number:
            self.mismatch(ctx, self.op, self.request, msg)
            self.finish(ctx)

    def mismatch(self, ctx: Context, op: Invocation, put: Put, msg: Mismatch) -> None:
        """Complete a put that the server rejected with a version mismatch.

        If another put wrote exactly the next version, no copy of this put took effect or ever will, because versions
        only increase. Otherwise an earlier copy may have succeeded, so the outcome is unknown.
        """
        if msg.version == put.version + 1:
            ctx.complete(op, "ok", False)
        else:
            ctx.complete(op, "info", error="maybe: another version was current when the answer was given")

    def finish(self, ctx: Context) -> None:
        """Clear the pending request and stop retrying."""
        ctx.cancel_timer("retry")
        self.op = self.request = None


def request_of(op: Invocation) -> Get | Put:
    """The operation as a message."""
    if op.f == "get":
        return Get(op.operation, scalar(op.key))
    assert isinstance(op.input, tuple)
    value, version = op.input
    assert isinstance(version, int)
    return Put(op.operation, scalar(op.key), scalar(value), version)
