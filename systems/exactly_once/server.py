"""The server, which executes each request at most once, and records executed requests on disk.

It follows Birrell & Nelson, "Implementing remote procedure calls" (ACM TOCS 1984). A client numbers its requests and
retries until it gets a response. The server stores the reply to each client's latest request, and resends it for
retries. A new request implicitly acknowledges the previous reply, so the table needs only one reply per client.
"""

from typing import Final, cast

from ..key_value import Command, Request, Snapshot, Store, command_of
from ..node import Context, Node

COMPACTION: Final = 64
"""The number of logged commands between checkpoints."""

type Checkpoint = tuple[int, Snapshot]
"""The number of commands executed, and the resulting state."""


class Server(Node):
    """A server that logs each command as one atomic record before it responds."""

    def __init__(self) -> None:
        self.store = Store()
        self.logged = 0
        """How many commands were ever logged."""

    def start(self, ctx: Context) -> None:
        """Recover: the last checkpoint, and the commands that were logged after it."""
        checkpoint = cast("Checkpoint | None", ctx.storage.get("checkpoint"))
        if checkpoint is not None:
            self.logged, snapshot = checkpoint
            self.store.restore(snapshot)
        while (command := cast("Command | None", ctx.storage.get(log_key(self.logged)))) is not None:
            self.store.apply(command)
            self.logged += 1

    def role(self) -> str:
        return "server"

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        newest = self.newest(src)
        if msg.number > newest:
            self.execute(ctx, command_of(src, msg))
        elif msg.number < newest:
            return  # outdated: the client has already sent a newer request
        ctx.send(src, self.store.replies[src])

    def newest(self, client: str) -> int:
        """Return the number of the client's latest executed request, or -1."""
        return self.store.newest(client)

    def execute(self, ctx: Context, command: Command) -> None:
        """Execute the command, log it, and sync the log."""
        self.store.apply(command)
        ctx.storage.put(log_key(self.logged), command)
        self.logged += 1
        if self.logged % COMPACTION == 0:
            self.compact(ctx)
        self.secure(ctx)

    def secure(self, ctx: Context) -> None:
        """Sync the log. This handler's messages are held until the sync completes."""
        ctx.storage.sync()

    def compact(self, ctx: Context) -> None:
        """Replace the log with a checkpoint. Any prefix of these writes leaves a recoverable state."""
        ctx.storage.put("checkpoint", (self.logged, self.store.snapshot()))
        for key in ctx.storage.keys("log/"):
            ctx.storage.delete(key)


def log_key(number: int) -> str:
    return f"log/{number:012}"
