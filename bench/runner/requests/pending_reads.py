"""Keeps track of the reads that would show a server with a wrong value, before a write replaces that value."""

from collections.abc import Iterable, Sequence

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...definition.generators import Request, Update


class PendingReads:
    """After a write, a read of its key is *pending* at each server until one succeeds there.

    `reads` has a read for each key. `contacts` has the server of each thread. Times are nanoseconds.
    """

    def __init__(self, reads: Sequence[Request], contacts: Sequence[str]) -> None:
        self.reads = {read.key: read for read in reads}
        self.contacts = contacts
        self.written: list[Value] = []
        """The keys that were written, the latest last."""
        self._pending_since: dict[str, dict[Value, int]] = {server: {} for server in contacts}
        self._seen: dict[Value, list[Value]] = {}
        """The values that each key was read with since its last acknowledged write."""

    def keys_for(self, server: str) -> list[Value]:
        return [*self._pending_since.get(server, ())]

    def latest_keys_for(self, server: str, count: int) -> list[Value]:
        pending = self._pending_since[server]
        return sorted(pending, key=pending.__getitem__)[-count:]

    def is_pending(self, key: Value) -> bool:
        return any(key in keys for keys in self._pending_since.values())

    def is_read(self, op: Invocation) -> bool:
        return op.key in self.reads and op.f == self.reads[op.key].f

    def add(self, servers: Iterable[str], keys: Sequence[Value], now: int) -> None:
        for server in filter(self._pending_since.__contains__, servers):
            self._pending_since[server] |= dict.fromkeys(keys, now)

    def clear(self, server: str) -> None:
        self._pending_since[server].clear()

    def update(self, update: Update) -> None:
        op, completion = update.op, update.completion
        if op.key not in self.reads:
            return
        is_ok = completion is not None and completion.outcome == "ok"
        if not self.is_read(op):
            # This runs at a write's invocation, and again at its completion with any outcome.
            self.written = [*(key for key in self.written if key != op.key), op.key]
            self.add(self._pending_since, [op.key], (completion or op).time)
            if is_ok:
                self._seen.pop(op.key, None)
        elif completion is not None and is_ok:
            self._record_read(self.contacts[update.thread], op, completion.output, completion.time)

    def _record_read(self, server: str, read: Invocation, value: Value, now: int) -> None:
        """Record a successful read. If its value is new, the other servers must be read again.

        A new value may correctly come from a write with an unknown outcome, but then the others must have it too. A
        value seen before triggers no reads, or two servers that differ would be read forever.
        """
        pending = self._pending_since[server]
        if read.key in pending and pending[read.key] <= read.time:  # An earlier read may have missed the write.
            del pending[read.key]
        seen = self._seen.setdefault(read.key, [])
        if value not in seen:
            if seen:
                self.add((other for other in self._pending_since if other != server), [read.key], now)
            seen.append(value)
