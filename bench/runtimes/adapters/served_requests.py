"""Tracks which servers receive the clients' reads and writes, if the backend can see their connections."""

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from splitbrain.histories.event import Invocation
from splitbrain.nemesis.injection.crash_point_selector import CrashPointSelector
from splitbrain.systems.database import READS

ENOUGH_READS: Final = 20
"""With fewer reads, chance may leave a server out."""


class ServedRequests:
    """`partners` returns the servers that a client contacted during an operation, most recent last.

    A server that rejects or redirects a read counts as contacted: it had its chance to return a stale value.
    """

    def __init__(self, servers: Iterable[str], partners: Callable[[Invocation], Sequence[str]]) -> None:
        self.aimer: CrashPointSelector | None = None
        """Receives the invocation time of each server's last acknowledged write."""
        self._servers = list(servers)
        self._partners = partners
        self.forget_reads()

    def forget_reads(self) -> None:
        self._unread = self._servers
        self._reads = 0

    def completed(self, op: Invocation, *, is_ok: bool) -> None:
        if op.f in READS:
            if self._unread and (contacted := self._partners(op)):
                self._reads += 1
                self._unread = [name for name in self._unread if name not in contacted]
        elif is_ok and self.aimer is not None and (contacted := self._partners(op)):
            self.aimer.last_writes[contacted[-1]] = op.time

    @property
    def warning(self) -> str:
        """Names the servers that no read has reached; "" if there are none."""
        if not self._unread or self._reads < ENOUGH_READS:
            return ""
        return (
            f"none of {self._reads:,} reads went to {', '.join(self._unread)}, so stale data there went unchecked; "
            "unless a client library chooses the server, start each read at the client's own server, and use at "
            "least one client per server"
        )
