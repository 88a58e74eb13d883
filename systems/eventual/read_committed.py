"""Highly available read-committed transactions on the last-writer-wins store.

Bailis et al., "Highly available transactions: virtues and limitations" (VLDB 2014), section 5.1.1. Clients buffer
writes until the commit, which prevents aborted and intermediate reads. A transaction's writes share one timestamp, so
any two transactions have the same order on all keys. A client makes progress as long as it can reach its server.
"""

from typing import Final, cast

from splitbrain.histories.event import Invocation

from ..node import ClientNode, Context
from ..replicated import Data, Scalar
from .client import RETRY_INTERVAL
from .last_writer import LastWriter
from .messages import Answer, Ask, Commit

REQUESTS: Final = 1000
"""The request numbers reserved per transaction. It must exceed the number of requests in any transaction."""

type Step = tuple[str, Scalar, Data]
"""(f, key, value), where f is `read`, `write` or `abort`. A read's value is None or the server to read from."""


class ReadCommitted(LastWriter):
    """A server that also accepts commits."""

    def on_Commit(self, ctx: Context, src: str, msg: Commit) -> None:
        self.write(ctx, src, msg.number, msg.writes)
        ctx.send(src, Answer(msg.number, None))


class Transactions(ClientNode):
    """The client, which executes the steps of a `txn` in order and returns them with the values read.

    An aborted transaction fails. A read-only transaction sends no commit.
    """

    def __init__(self, servers: tuple[str, ...], *, roams: bool = False) -> None:
        self.servers = servers
        self.number = 0
        """The latest request number. Servers deduplicate by it, so it must increase across restarts too."""
        self.op: Invocation | None = None
        self.rest: tuple[Step, ...] = ()
        self.done: tuple[Step, ...] = ()
        self.buffer: dict[Scalar, Data] = {}
        """The writes to send with the commit."""
        self.request: tuple[str, Ask | Commit] | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op, self.rest, self.done, self.buffer = op, cast("tuple[Step, ...]", op.input), (), {}
        self.number = op.operation * REQUESTS
        self.go_on(ctx)

    def go_on(self, ctx: Context) -> None:
        """Execute steps until one needs a server."""
        while self.rest:
            f, key, value = self.rest[0]
            if f == "abort":
                self.finish(ctx, aborted=True)
                return
            if f in ("write", "w"):
                self.write(ctx, key, value)
                self.step(value)
            elif key in self.buffer:
                self.step(self.buffer[key])
            else:
                self.ask(ctx, Ask(self.number + 1, "read", key, None), value)
                return
        if self.buffer:
            self.ask(ctx, Commit(self.number + 1, tuple(self.buffer.items())))
        else:
            self.finish(ctx)

    def write(self, ctx: Context, key: Scalar, value: Data) -> None:
        """Keep the value until the commit."""
        self.buffer[key] = value

    def step(self, value: Data) -> None:
        """Complete the next step with this value."""
        (f, key, _), self.rest = self.rest[0], self.rest[1:]
        self.done = (*self.done, (f, key, value))

    def ask(self, ctx: Context, request: Ask | Commit, server: Data = None) -> None:
        """Send a request with retries, by default to the client's assigned server."""
        self.number += 1
        own = self.servers[int(ctx.id[1:]) % len(self.servers)]
        self.request = (own if server is None else str(server)), request
        self.on_timer_retry(ctx)

    def on_timer_retry(self, ctx: Context) -> None:
        if self.request is not None:
            ctx.send(*self.request)
            ctx.set_timer("retry", RETRY_INTERVAL)

    def on_Answer(self, ctx: Context, src: str, msg: Answer) -> None:
        if self.op is None or self.request is None or msg.number != self.request[1].number:
            return
        self.request = None
        ctx.cancel_timer("retry")
        if self.rest:
            self.step(msg.output)
            self.go_on(ctx)
        else:
            self.finish(ctx)

    def finish(self, ctx: Context, *, aborted: bool = False) -> None:
        """Complete the operation."""
        assert self.op is not None
        if aborted:
            ctx.complete(self.op, "fail", error="aborted")
        else:
            ctx.complete(self.op, "ok", self.done)
        self.op = None
