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
        self._owed_since: dict[str, dict[Value, int]] = {server: {} for server in contacts}
        self._seen: dict[Value, list[Value]] = {}
        """The values that each key was read with since its last acknowledged write."""

    def owed_by(self, server: str) -> list[Value]:
        return [*self._owed_since.get(server, ())]

    def latest_owed_by(self, server: str, count: int) -> list[Value]:
        pending = self._owed_since[server]
        return sorted(pending, key=pending.__getitem__)[-count:]

    def is_owed(self, key: Value) -> bool:
        return any(key in keys for keys in self._owed_since.values())

    def is_read(self, op: Invocation) -> bool:
        return op.key in self.reads and op.f == self.reads[op.key].f

    def owe(self, servers: Iterable[str], keys: Sequence[Value], now: int) -> None:
        for server in filter(self._owed_since.__contains__, servers):
            self._owed_since[server] |= dict.fromkeys(keys, now)

    def forgive(self, server: str) -> None:
        self._owed_since[server].clear()

    def update(self, update: Update) -> None:
        op, completion = update.op, update.completion
        if op.key not in self.reads:
            return
        is_ok = completion is not None and completion.outcome == "ok"
        if not self.is_read(op):
            self.written = [*(key for key in self.written if key != op.key), op.key]
            self.owe(self._owed_since, [op.key], (completion or op).time)
            if is_ok:
                self._seen.pop(op.key, None)
        elif completion is not None and is_ok:
            self._has_read(self.contacts[update.thread], op, completion.output, completion.time)

    def _has_read(self, server: str, read: Invocation, value: Value, now: int) -> None:
        """Record a successful read. If its value is new, the other servers must be read again.

        A new value may correctly come from a write with an unknown outcome, but then the others must have it too. A
        value seen before triggers no reads, or two servers that differ would be read forever.
        """
        pending = self._owed_since[server]
        if read.key in pending and pending[read.key] <= read.time:
            del pending[read.key]
        seen = self._seen.setdefault(read.key, [])
        if value not in seen:
            if seen:
                self.owe((other for other in self._owed_since if other != server), [read.key], now)
            seen.append(value)
