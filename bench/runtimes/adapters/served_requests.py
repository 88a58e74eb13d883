"""Tracks which servers receive the clients' reads and writes, if the backend can see their connections.

Reads are tracked to warn about servers that were never read. Writes are tracked for crash-point injection, which
guesses the leader from them if no server has a leading role.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from splitbrain.histories.event import Invocation
from splitbrain.nemesis.injection.point_selector import PointSelector
from splitbrain.systems.database import READS

MIN_READS: Final = 20
"""With fewer reads, chance may leave a server out."""


class ServedRequests:
    """`partners` returns the servers that a client contacted during an operation, most recent last.

    A server that rejects or redirects a read counts as contacted: it had its chance to return a stale value.
    """

    def __init__(self, servers: Iterable[str], partners: Callable[[Invocation], Sequence[str]]) -> None:
        self.crash_point_selector: PointSelector | None = None
        """Receives the invocation time of each server's last acknowledged write."""
        self.contacts: dict[int, Sequence[str]] | None = None
        """Once it is set, receives the servers that each successful read has contacted, by operation."""
        self._partners = partners
        self._unread_servers = list(servers)
        self._read_count = 0

    def record_completion(self, op: Invocation, *, is_ok: bool) -> None:
        if op.f in READS:
            if is_ok and self.contacts is not None:
                self.contacts[op.operation] = self._partners(op)
            if self._unread_servers and (contacted := self._partners(op)):
                self._read_count += 1
                self._unread_servers = [name for name in self._unread_servers if name not in contacted]
        elif is_ok and self.crash_point_selector is not None and (contacted := self._partners(op)):
            self.crash_point_selector.last_writes[contacted[-1]] = op.time

    @property
    def warning(self) -> str:
        """Names the servers that no read has reached; "" if there are none."""
        if not self._unread_servers or self._read_count < MIN_READS:
            return ""
        servers = ", ".join(self._unread_servers)
        return (
            f"none of {self._read_count:,} reads went to {servers}, so stale data there went unchecked; "
            "unless a client library chooses the server, start each read at the client's own server, and use at "
            "least one client per server"
        )
