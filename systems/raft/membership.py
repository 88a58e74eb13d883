"""Single-server membership changes (thesis, chapter 4)."""

from ..node import Context
from ..replicated import Data
from .messages import Entry
from .transfer import Transfer


class Membership(Transfer):
    """Changes the membership with a log entry, which takes effect as soon as it is appended."""

    def reconfigure(self, ctx: Context, command: Data, members: tuple[str, ...]) -> bool:
        """Propose a command that changes the membership to `members`, which must add or remove exactly one server.

        Return False without proposing it if this replica is not the leader, or is not ready for a change.
        """
        assert len(set(members) ^ set(self.log.members)) == 1, f"from {self.log.members} to {members} at once"
        if self.state != "leader" or self.successor is not None or not self.is_settled():
            return False
        self.append(ctx, Entry(self.term, command, members))
        return True

    def is_settled(self) -> bool:
        """Return whether both the current configuration and an entry of this term are committed.

        Without the latter, a change could overlap an earlier leader's uncommitted change (Ongaro, "bug in single-server
        membership changes", Raft mailing list, 2015).
        """
        return self.log.changed <= self.commit and self.first <= self.commit

    def retire(self, ctx: Context) -> None:
        """Step down once this leader's own removal is committed."""
        if self.log.changed <= self.commit:
            self.follow(ctx, None)
