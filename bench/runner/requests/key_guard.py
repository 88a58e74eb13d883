"""Keeps writes from hiding a fault's damage until each server has been read.

A replica that applied an incorrect entry keeps that value only until the key's next write. While catching up, it
applies all the writes that it missed, and so repairs itself before any client can notice. Therefore:

- When a fault starts, the last written key is *held*: the workload's requests go to other keys.
- During the fault, each other key is held after its first write.
- When it ends, each written key is read at each server, and then released.

The first key is never held, so that the workload continues at full pace.
"""

from collections import Counter
from dataclasses import replace
from typing import Final

from splitbrain.histories.operation import Value
from splitbrain.nemesis.fault import Unit
from splitbrain.nemesis.search_tuning import READ_GAP_NS, READ_TRIES

from ...definition.generators import Context, Generator, Request, Step, Update, Wait, soonest
from .pending_reads import PendingReads

MAX_ATTEMPTS: Final = 50
"""The maximum number of workload requests to generate in search of one for a free key."""


class KeyGuard:
    """Decides which keys are held, and which reads are due. `FreeKeys` and `GuardReads` follow it."""

    def __init__(self, pending_reads: PendingReads) -> None:
        self._pending_reads = pending_reads  # Also has a read per key (`reads`) and each thread's server (`contacts`).
        self._free_key = next(iter(pending_reads.reads))
        self._active: dict[int, Unit] = {}
        self._held: list[Value] = []
        self._to_read: list[Value] = []
        """The keys that are read now, because a fault has ended. They are held too."""
        self._failures: Counter[str] = Counter()
        self._retry_at: dict[str, int] = {}
        self._server_by_reader: dict[int, str] = {}
        """The server of each thread that works on one of these reads."""

    def holds(self, key: Value) -> bool:
        return key in self._held or key in self._to_read

    def began(self, unit: Unit) -> None:
        if unit.nodes or unit.fault.family == "partition":  # Ignore faults that only affect messages or clients.
            self._active[unit.fault.unit] = unit
            self._held += self._written[-1:]

    def ended(self, unit_id: int, now: int) -> None:
        """Schedule reads of the held keys. A stopped server may also have lost older writes, so read all keys there."""
        if unit := self._active.pop(unit_id, None):
            self._pending_reads.add(self._pending_reads.contacts, self._held, now)
            self._pending_reads.add(unit.nodes, self._written, now)
            self._to_read = [*filter(self._pending_reads.is_pending, self._written)]
            self._held = []
            self._failures.clear()

    def next_read(self, context: Context) -> Request | Wait:
        """Each server gets one read at a time."""
        if not self._to_read:
            return Wait(None)
        waits = []
        for thread in context.free:
            server = self._pending_reads.contacts[thread]
            keys = [key for key in self._pending_reads.keys_for(server) if key in self._to_read]
            if not keys or server in self._server_by_reader.values() or self._is_away(server):
                continue
            if context.now >= self._retry_at.get(server, 0):
                self._server_by_reader[thread] = server
                return replace(self._pending_reads.reads[keys[0]], thread=thread)
            waits.append(self._retry_at[server])
        return Wait(min(waits, default=None))

    def is_reading(self, thread: int) -> bool:
        return thread in self._server_by_reader

    def update(self, update: Update) -> None:
        op, completion = update.op, update.completion
        self._pending_reads.update(update)
        if completion is None:
            if (
                self._active
                and op.key != self._free_key
                and op.key in self._pending_reads.reads
                and not self._pending_reads.is_read(op)
            ):
                self._held.append(op.key)
            return
        server = self._server_by_reader.pop(update.thread, None)
        if server is not None and completion.outcome != "ok":
            self._try_later(server, completion.time)
        self._to_read = [*filter(self._pending_reads.is_pending, self._to_read)]

    @property
    def _written(self) -> list[Value]:
        return [key for key in self._pending_reads.written if key != self._free_key]

    def _is_away(self, server: str) -> bool:
        """Return whether a fault targets the server. A read there would block a client until its timeout."""
        return any(server in unit.chosen for unit in self._active.values())

    def _try_later(self, server: str, now: int) -> None:
        """Back off exponentially. Finally give up on the server's reads, so that their keys are released."""
        self._retry_at[server] = now + READ_GAP_NS * 2 ** min(self._failures[server], READ_TRIES)
        self._failures[server] += 1
        if self._failures[server] >= READ_TRIES:
            self._pending_reads.clear(server)


class FreeKeys:
    """The requests of a workload for the keys that are not held. The workload must not mind requests being dropped."""

    def __init__(self, guard: KeyGuard, workload: Generator) -> None:
        self._guard = guard
        self._workload = workload

    def next(self, context: Context) -> Step:
        for _ in range(MAX_ATTEMPTS):
            step = self._workload.next(context)
            if not isinstance(step, Request) or not self._guard.holds(step.key):
                break
        return step

    def update(self, update: Update) -> None:
        self._workload.update(update)


class GuardReads:
    """Sends the guard's due reads without pacing, and otherwise the requests of a generator."""

    def __init__(self, guard: KeyGuard, generator: Generator) -> None:
        self._guard = guard
        self._generator = generator

    def next(self, context: Context) -> Step:
        read = self._guard.next_read(context)
        if isinstance(read, Request):
            return read
        step = self._generator.next(context)
        if isinstance(step, Wait):
            return soonest([step, read])
        # Even if the generator is done, wait for the guard's open reads and retries.
        has_more = read.until is not None or any(map(self._guard.is_reading, context.threads))
        return read if has_more and not isinstance(step, Request) else step

    def update(self, update: Update) -> None:
        if not self._guard.is_reading(update.thread):
            self._generator.update(update)
        self._guard.update(update)
