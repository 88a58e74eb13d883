"""The complete Raft replica. Each part of the protocol is a module, whose class extends that of the previous one:

state ◀ snapshots ◀ replication ◀ election ◀ transfer ◀ membership ◀ reads
"""

from ..node import Context
from .reads import Reads


class RaftReplica(Reads):
    """One replica of the state machine. `peers` names the initial members, which `reconfigure` can change."""

    def answered(self, ctx: Context) -> None:
        """Advance commits, leadership transfer, this leader's removal and reads after a follower's response."""
        super().answered(ctx)
        if self.successor is not None:
            self.hand_over(ctx)
        if self.me not in self.log.members:
            self.retire(ctx)
        if self.reads:
            self.serve(ctx)
