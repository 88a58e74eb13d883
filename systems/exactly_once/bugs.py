"""Planted bugs: common mistakes in this lab, each a small change to the correct nodes."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, cast

from splitbrain.histories.event import Invocation

from ..key_value import Command, Reply, Request
from ..node import Context
from ..replicated import Scalar
from ..system import Bug
from .client import Client
from .server import Server

FLUSH: Final = 20_000_000
"""How long AnswersUnlogged leaves its log in memory (nanoseconds)."""


@dataclass(frozen=True)
class Nodes:
    """The classes that make up a deployment."""

    server: Callable[[], Server] = Server
    client: Callable[[], Client] = Client


class NoTable(Server):
    """Executes every request, including duplicates."""

    def newest(self, client: str) -> int:
        return -1

    def execute(self, ctx: Context, command: Command) -> None:
        self.store.replies.pop(command[0], None)
        super().execute(ctx, command)


class RepeatsOnly(Server):
    """Treats only the latest request as a duplicate, so it re-executes a delayed older one."""

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        if msg.number < self.newest(src):
            self.store.replies.pop(src)
        super().on_Request(ctx, src, msg)


class SmallTable(Server):
    """Keeps the replies to the two clients that asked last, and forgets the others."""

    def execute(self, ctx: Context, command: Command) -> None:
        super().execute(ctx, command)
        replies = self.store.replies
        replies[command[0]] = replies.pop(command[0])
        while len(replies) > 2:
            del replies[next(iter(replies))]


class VolatileTable(Server):
    """Loses its duplicate table in a restart."""

    def start(self, ctx: Context) -> None:
        super().start(ctx)
        self.store.replies.clear()


class AnswersUnlogged(Server):
    """Responds immediately, and syncs its log later."""

    def secure(self, ctx: Context) -> None:
        ctx.set_timer("flush", FLUSH)

    def on_timer_flush(self, ctx: Context) -> None:
        ctx.storage.sync()


class TwoWrites(Server):
    """Stores the value and the reply in separate writes, so a kill may keep only the value."""

    def start(self, ctx: Context) -> None:
        for key in ctx.storage.keys("value/"):
            name, value = cast("tuple[Scalar, Scalar]", ctx.storage.get(key))
            self.store.data[name] = value
        for key in ctx.storage.keys("reply/"):
            self.store.replies[key.removeprefix("reply/")] = cast("Reply", ctx.storage.get(key))

    def execute(self, ctx: Context, command: Command) -> None:
        client, _number, _f, key, _value, _expected = command
        self.store.apply(command)
        if key in self.store.data:
            ctx.storage.put(f"value/{key}", (key, self.store.data[key]))
        ctx.storage.put(f"reply/{client}", self.store.replies[client])
        ctx.storage.sync()


class AnyReply(Client):
    """Accepts any reply as the response to its pending request."""

    def answers(self, reply: Reply, op: Invocation) -> bool:
        return True


PLANTED: dict[str, tuple[Nodes, Bug]] = {
    bug.name: (nodes, bug)
    for nodes, bug in (
        (
            Nodes(server=NoTable),
            Bug(
                "no-table",
                "Requests are not deduplicated, so retries take effect again (UW dslabs lab 1: at-least-once instead "
                "of exactly-once).",
            ),
        ),
        (
            Nodes(server=RepeatsOnly),
            Bug(
                "only-the-newest",
                "Only the latest sequence number counts as a duplicate, so a delayed copy of an older request takes "
                "effect again (UW dslabs lab 1, reordered duplicates).",
            ),
        ),
        (
            Nodes(server=SmallTable),
            Bug(
                "small-table",
                "The duplicate table holds only the two most recent clients, so a third client's retry takes effect "
                "again (RIFL, SOSP 2015, section 4.3: garbage collection of completion records).",
            ),
        ),
        (
            Nodes(server=VolatileTable),
            Bug(
                "volatile-table",
                "The duplicate table is not persisted with the data, so a retry is executed again after a restart "
                "(RIFL, SOSP 2015, section 3: the record must be as durable as the effect).",
            ),
        ),
        (
            Nodes(server=AnswersUnlogged),
            Bug(
                "answers-unlogged",
                "The server responds before syncing, so a kill loses acknowledged writes (Redis with appendfsync "
                "everysec).",
            ),
        ),
        (
            Nodes(server=TwoWrites),
            Bug(
                "two-writes",
                "The value and the reply are not stored atomically, so after a kill between the two writes a retry "
                "takes effect again (the classic reason for write-ahead logs).",
            ),
        ),
        (
            Nodes(client=AnyReply),
            Bug(
                "any-reply",
                "The client does not match replies to requests, so a late or duplicated reply completes the next "
                "request (UW dslabs lab 1, unmatched sequence numbers).",
            ),
        ),
    )
}
