"""The planted bugs. Each causes a different anomaly."""

from collections.abc import Iterable, Mapping
from typing import Final

from ..node import Context
from ..system import Bug
from .client import Client
from .messages import Commit, Content, Rows
from .server import Server


class GuardsWritesOnly(Client):
    """Runs snapshot isolation under the name of serializability."""

    def __init__(self, isolation: str = "serializable") -> None:
        super().__init__("snapshot" if isolation == "serializable" else isolation)


class NoValidation(Server):
    """Commits every transaction."""

    def conflicts(self, commit: Commit) -> bool:
        return False


class ReadsLatest(Server):
    """Ignores the snapshot of a read."""

    def content(self, key: int, snapshot: int) -> Content:
        return super().content(key, self.commits)


class KeepsSnapshot(Client):
    """Takes a new snapshot only for every third operation."""

    def begin(self) -> None:
        if self.op and self.op.operation % 3 == 0:
            super().begin()


class IgnoresOwnWrites(Client):
    """Ignores its own buffered writes when it reads."""

    def with_own_writes(self, key: int, content: Content) -> Content:
        return content


class ForgetsCommits(Server):
    """Treats a repeated commit as a new one."""

    def on_Commit(self, ctx: Context, src: str, msg: Commit) -> None:
        self.committed.clear()
        super().on_Commit(ctx, src, msg)


class AnswersUnsynced(Server):
    """Never syncs its log."""

    def persist(self, ctx: Context, commit: Commit) -> None:
        ctx.storage.put(f"log/{self.commits}", commit)


class GuardsRowsOnly(Client):
    """Guards the rows that a scan returned, and not the gaps between them."""

    def covered(self, bounds: tuple[int, int], rows: Rows) -> Iterable[int]:
        return (key for key, _ in rows)


class ScansNewRows(Server):
    """Adds the rows that were inserted after the snapshot to a scan, as an index without versions does."""

    def rows(self, keys: range, snapshot: int) -> Rows:
        return tuple(sorted((dict(super().rows(keys, self.commits)) | dict(super().rows(keys, snapshot))).items()))


class DeletesAllVersions(Server):
    """Removes the old versions of a deleted key at once, although snapshots still need them."""

    def apply(self, commit: Commit) -> None:
        super().apply(commit)
        for f, key, _ in commit.writes:
            if f == "delete":
                del self.versions[key][:-1]


PLANTED: Final[Mapping[str, tuple[type[Server] | type[Client], Bug]]] = {
    name: (node, Bug(name, breaks))
    for name, node, breaks in (
        ("guards-writes-only", GuardsWritesOnly, "A commit does not validate its reads, which allows write skew."),
        ("no-validation", NoValidation, "A commit ignores conflicts, so updates are lost."),
        ("reads-latest", ReadsLatest, "Reads ignore the snapshot, so they are fractured or not repeatable."),
        ("keeps-snapshot", KeepsSnapshot, "A client reuses an old snapshot, so reads are stale."),
        ("ignores-own-writes", IgnoresOwnWrites, "Reads miss the buffered writes of their own transaction."),
        ("forgets-commits", ForgetsCommits, "A retried commit is applied twice or reported as aborted."),
        ("answers-unsynced", AnswersUnsynced, "Commits do not wait for the disk, so a kill loses them."),
        ("guards-rows-only", GuardsRowsOnly, "A commit ignores inserts into a range that it scanned: write skew."),
        ("scans-new-rows", ScansNewRows, "A scan finds rows that are newer than its snapshot: phantoms."),
        ("deletes-all-versions", DeletesAllVersions, "A delete also removes the row from older snapshots."),
    )
}
