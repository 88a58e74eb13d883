"""The server keeps every version of every key, and a log of commits on its disk."""

from typing import cast

from ..node import Context, Node
from .messages import Commit, Content, Decided, Found, Read, Rows, Scan, Scanned, applied


class Server(Node):
    """Validates commits optimistically, so it has no locks and no state for open transactions."""

    def __init__(self) -> None:
        self.commits = 0
        self.committed: set[int] = set()
        self.versions: dict[int, list[tuple[int, Content]]] = {}
        """The contents of each key, with the number of the commit that wrote them."""

    def start(self, ctx: Context) -> None:
        for number in range(len(ctx.storage.keys("log/"))):
            self.apply(cast("Commit", ctx.storage.get(f"log/{number}")))

    def role(self) -> str:
        return "server"

    def on_Read(self, ctx: Context, src: str, msg: Read) -> None:
        snapshot = self.commits if msg.snapshot is None else msg.snapshot
        ctx.send(src, Found(msg.transaction, msg.step, self.content(msg.key, snapshot), snapshot))

    def on_Scan(self, ctx: Context, src: str, msg: Scan) -> None:
        snapshot = self.commits if msg.snapshot is None else msg.snapshot
        ctx.send(src, Scanned(msg.transaction, msg.step, self.rows(range(msg.low, msg.high), snapshot), snapshot))

    def on_Commit(self, ctx: Context, src: str, msg: Commit) -> None:
        # An abort needs no record, because a repeated request has the same conflict.
        if msg.transaction not in self.committed and not self.conflicts(msg):
            self.persist(ctx, msg)
            self.apply(msg)
        ctx.send(src, Decided(msg.transaction, msg.transaction in self.committed))

    def content(self, key: int, snapshot: int) -> Content:
        """The content of a key after this number of commits."""
        return next((content for at, content in reversed(self.versions.get(key, [])) if at <= snapshot), None)

    def rows(self, keys: range, snapshot: int) -> Rows:
        """The keys that existed after this number of commits, with their contents."""
        return tuple((key, content) for key in keys if (content := self.content(key, snapshot)) is not None)

    def conflicts(self, commit: Commit) -> bool:
        """Whether a guarded key has a version that is newer than the snapshot."""
        return any(self.versions[key][-1][0] > commit.snapshot for key in commit.guarded if key in self.versions)

    def persist(self, ctx: Context, commit: Commit) -> None:
        """Append a commit to the log. The response is held until the sync completes."""
        ctx.storage.put(f"log/{self.commits}", commit)
        ctx.storage.sync()

    def apply(self, commit: Commit) -> None:
        """Make all writes of a commit visible at once."""
        self.commits += 1
        self.committed.add(commit.transaction)
        for write in commit.writes:
            content = applied(self.content(write[1], self.commits), write)
            self.versions.setdefault(write[1], []).append((self.commits, content))
