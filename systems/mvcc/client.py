"""The client reads key by key and buffers its writes. Its isolation decides the snapshot and the guarded keys."""

from collections.abc import Iterable
from functools import reduce
from typing import Any, Final, cast

from splitbrain.histories.event import Invocation
from splitbrain.support.units import MILLISECOND

from ..node import ClientNode, Context
from .messages import Commit, Content, Decided, Found, Read, Rows, Scan, Scanned, Write, applied

SERVER: Final = "s1"
RETRY_INTERVAL: Final = 50 * MILLISECOND


class Client(ClientNode):
    """Runs one `txn` at a time, and retries each request until it gets a response."""

    def __init__(self, isolation: str = "serializable") -> None:
        self.isolation = isolation
        self.op: Invocation | None = None
        self.request: Read | Scan | Commit | None = None
        self.snapshot: int | None = None
        self.done: list[tuple[str, Any, Any]] = []
        self.writes: list[Write] = []

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op, self.done, self.writes = op, [], []
        self.begin()
        self.proceed(ctx, op)

    def begin(self) -> None:
        """Forget the last snapshot. The first read takes a new one."""
        self.snapshot = None

    def guarded(self) -> tuple[int, ...]:
        """The keys that must not have changed since the snapshot."""
        if self.isolation == "serializable":
            scanned = (key for f, bounds, rows in self.done if f == "scan" for key in self.covered(bounds, rows))
            return (*(key for f, key, _ in self.done if f in ("r", "delete")), *scanned)
        if self.isolation == "read_committed":
            # A read after an own append showed the position of the element, so the list must not change any more.
            steps = [step[:2] for step in self.done]
            return tuple(key for at, (f, key) in enumerate(steps) if f == "r" and ("append", key) in steps[:at])
        return () if self.snapshot is None else tuple(key for _, key, _ in self.writes)

    def covered(self, bounds: tuple[int, int], rows: Rows) -> Iterable[int]:
        """The keys that a scan has read. The absent ones count too, because an insert would change its result."""
        return range(*bounds)

    def proceed(self, ctx: Context, op: Invocation) -> None:
        """Run steps until the server is needed, or the transaction pauses."""
        for f, key, value in cast("tuple[tuple[str, Any, int], ...]", op.input)[len(self.done) :]:
            snapshot = None if self.isolation == "read_committed" else self.snapshot
            if f in ("r", "delete"):
                self.send(ctx, Read(op.operation, len(self.done), key, snapshot))
                return
            if f == "scan":
                self.send(ctx, Scan(op.operation, len(self.done), key[0], key[1], snapshot))
                return
            if f != "w-if-empty" or not [rows for name, _, rows in self.done if name == "scan"][-1]:
                self.writes.append((f, key, value))
            self.done.append((f, key, value))
            if self.pause_if_due(ctx, op):
                return
        if self.writes:
            self.send(ctx, Commit(op.operation, self.snapshot or 0, self.guarded(), tuple(self.writes)))
        else:
            self.finish(ctx, op, committed=True)

    def pause_if_due(self, ctx: Context, op: Invocation) -> bool:
        """Pause if a slow transaction has just completed its first step. Return whether it did."""
        if not op.pause or len(self.done) != 1:
            return False
        self.request = None  # Ends the retries, and ignores duplicate responses.
        ctx.set_timer("resume", op.pause)
        return True

    def on_timer_resume(self, ctx: Context) -> None:
        if self.op:
            self.proceed(ctx, self.op)

    def send(self, ctx: Context, request: Read | Scan | Commit) -> None:
        """Send a request, now and after each retry interval."""
        self.request = request
        ctx.send(SERVER, request)
        ctx.set_timer("retry", RETRY_INTERVAL)

    def on_timer_retry(self, ctx: Context) -> None:
        if self.request is not None:
            self.send(ctx, self.request)

    def on_Found(self, ctx: Context, src: str, msg: Found) -> None:
        read = self.request
        if self.op and isinstance(read, Read) and (msg.transaction, msg.step) == (read.transaction, read.step):
            self.snapshot = msg.snapshot if self.snapshot is None else self.snapshot
            content = self.with_own_writes(read.key, msg.content)
            if cast("tuple[Write, ...]", self.op.input)[msg.step][0] == "r":
                self.done.append(("r", read.key, content))
            else:  # a delete writes only if there is a row
                self.done.append(("delete", read.key, content is not None))
                self.writes += [("delete", read.key, 0)] * (content is not None)
            if not self.pause_if_due(ctx, self.op):
                self.proceed(ctx, self.op)

    def on_Scanned(self, ctx: Context, src: str, msg: Scanned) -> None:
        scan = self.request
        if self.op and isinstance(scan, Scan) and (msg.transaction, msg.step) == (scan.transaction, scan.step):
            self.snapshot = msg.snapshot if self.snapshot is None else self.snapshot
            found = dict(msg.rows)
            rows = ((key, self.with_own_writes(key, found.get(key))) for key in range(scan.low, scan.high))
            self.done.append(("scan", (scan.low, scan.high), tuple(row for row in rows if row[1] is not None)))
            if not self.pause_if_due(ctx, self.op):
                self.proceed(ctx, self.op)

    def with_own_writes(self, key: int, content: Content) -> Content:
        """The content of a key after the buffered writes."""
        return reduce(applied, (write for write in self.writes if write[1] == key), content)

    def on_Decided(self, ctx: Context, src: str, msg: Decided) -> None:
        if self.op and msg.transaction == self.op.operation:
            self.finish(ctx, self.op, committed=msg.committed)

    def finish(self, ctx: Context, op: Invocation, *, committed: bool) -> None:
        """Complete the operation."""
        if committed:
            ctx.complete(op, "ok", tuple(self.done))
        else:
            ctx.complete(op, "fail", error="conflict")
        ctx.cancel_timer("retry")
        self.op = self.request = None
