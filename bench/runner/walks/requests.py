"""The requests of a walk. They are those of quorum churn, on fewer keys and with far fewer reads."""

from collections.abc import Sequence
from random import Random
from typing import Final

from splitbrain.histories.operation import Value

from ...definition.workload import Calls
from ..churn.requests import ChurnRequests, TargetedRequest
from ..requests.pending_reads import PendingReads
from ..requests.scenario import plain_writes

APPEND_KEYS: Final = (1, 2, 3)
"""The choices for the number of keys with appends. With few keys, one read shows most of the damage."""
RECENT_KEYS: Final = 3


class WalkRequests(ChurnRequests):
    """`contacts` are the servers that have clients."""

    def __init__(self, calls: Calls, pending_reads: PendingReads, random: Random) -> None:
        writes = plain_writes(calls)
        appends = [write for write in writes if write().f == "append"]
        super().__init__(calls.faults, pending_reads, appends or writes, calls.reconfigure)
        self.contacts = [*dict.fromkeys(pending_reads.contacts)]
        self._overwrites = not appends
        self._keys = [*pending_reads.reads][: random.choice(APPEND_KEYS) if appends else None]
        self._write_count = 0

    @property
    def latency(self) -> int:
        """The least recent time of the slowest kind of operation. Many others have waited for an election."""
        return max(map(min, self._latencies.values()), default=0)

    @property
    def recent_keys(self) -> Sequence[Value]:
        return [key for key in self.pending_reads.written if key in self._keys][-RECENT_KEYS:]

    def write(self, server: str, timeout: int | None) -> TargetedRequest:
        """Write the keys in turn. A plain write could hide a lost one, so the key after it is read."""
        if self._keys:
            self._write_count += 1
            self._key = self._keys[self._write_count % len(self._keys)]
        request = super().write(server, timeout)
        if self._overwrites and len(self._keys) > 1:
            next_key = self._keys[(self._write_count + 1) % len(self._keys)]
            if next_key in self.pending_reads.written:
                self.read_key(server, next_key, timeout)
        return request

    def idle_clients(self, contact: str) -> int:
        return self.idle_contacts.count(contact) - sum(request.server == contact for request in self._waiting)

    def client_of(self, request: TargetedRequest) -> str:
        """The client that has sent a request and is still waiting for the response, or ""."""
        threads = (thread for thread, latest in self._open.items() if latest is request and not request.is_over)
        return next((f"c{thread}" for thread in threads), "")
