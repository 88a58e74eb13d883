"""The client, which sends a transaction to the owner of its smallest key, and retries after a conflict."""

from typing import cast

from splitbrain.histories.event import Invocation

from ..node import Context, Message
from ..replicated import Scalar
from ..sharded.client import ShardClient
from .messages import BACKOFF, Begin, Conflict
from .operations import FUNCTIONS, Argument, home_of


class TransactionClient(ShardClient):
    """Extends `ShardClient` with `txn` on integers, and with the `FUNCTIONS` of operations.py."""

    def request_for(self, op: Invocation) -> Message:
        if op.f in FUNCTIONS:
            return Begin(op.operation, op.f, cast("Argument", op.input))
        if op.f == "txn":
            argument = tuple(str(key) if f == "r" else (str(key), value) for f, key, value in _steps(op))
            appends = any(f == "append" for f, _, _ in _steps(op))
            return Begin(op.operation, "read_append" if appends else "read_write", argument)
        return super().request_for(op)

    def finish(self, ctx: Context, number: int, output: object) -> None:
        if self.op is not None and self.op.f == "txn" and self.is_open(number):
            results = zip(_steps(self.op), cast("tuple[Scalar, ...]", output), strict=True)
            output = tuple((f, key, _decoded(stored) if f == "r" else value) for (f, key, value), stored in results)
        super().finish(ctx, number, output)

    def servers(self) -> tuple[str, ...]:
        if isinstance(self.request, Begin):
            return self.configuration.servers(self.configuration.owners[home_of(self.request.argument)])
        return super().servers()

    def on_Conflict(self, ctx: Context, src: str, msg: Conflict) -> None:
        """Retry after a random backoff, so that conflicting clients do not livelock."""
        if self.is_open(msg.number):
            ctx.set_timer("moved", ctx.random.randint(*BACKOFF))


def _steps(op: Invocation) -> tuple[tuple[str, Scalar, Scalar], ...]:
    return cast("tuple[tuple[str, Scalar, Scalar], ...]", op.input)


def _decoded(stored: Scalar) -> Scalar | tuple[int, ...]:
    """The value of a register or the elements of a list; None for a key that was not written."""
    return (tuple(map(int, stored.split())) or None) if isinstance(stored, str) else stored
