"""Log compaction (section 7)."""

from ..node import Context
from .messages import COMPACT, Appended, InstallSnapshot, Snapshot
from .state import State


class Snapshots(State):
    """Takes snapshots of the state machine, and installs snapshots from the leader."""

    compact_after = COMPACT  # A knob.

    def commit_upto(self, ctx: Context, index: int) -> None:
        super().commit_upto(ctx, index)
        if self.applied - self.snapshot.index >= self.compact_after:
            self.compact(ctx)

    def compact(self, ctx: Context) -> None:
        """Take a snapshot. Discard the log only up to the previous snapshot, because followers may lag slightly.

        No sync is needed. Writes reach the disk in order, so an entry is never deleted before its snapshot is stored.
        """
        previous_index, term = self.snapshot.index, self.log.term(self.applied)
        self.snapshot = Snapshot(self.applied, term, self.log.members_at(self.applied), self.machine.snapshot())
        ctx.storage.put("snapshot", self.snapshot)
        self.log.forget(ctx.storage, previous_index)

    def on_InstallSnapshot(self, ctx: Context, src: str, msg: InstallSnapshot) -> None:
        if not self.in_term(ctx, src, msg.term):
            return
        self.follow(ctx, src)
        if msg.snapshot.index > self.commit:
            self.install(ctx, msg.snapshot)
        ctx.send(src, Appended(self.term, msg.snapshot.index, msg.number))

    def install(self, ctx: Context, snapshot: Snapshot) -> None:
        """Persist and restore a snapshot that is ahead of this replica's commit index."""
        ctx.storage.put("snapshot", snapshot)
        self.log.install(ctx.storage, snapshot)
        self.restore(snapshot)
        self.save_log(ctx)
