"""Chooses the operations of a walk. Its writes form a *chain*, in which each value depends on all earlier ones.

A plain write repairs a replica that has missed an update. After `cas(1, 2)` is lost, `cas(2, 3)` fails instead, and
after `append("2 ")` is lost, every later read lacks it. A workload with neither must overwrite, so each step first
reads the key. One without reads and plain writes of single keys sends its own requests.
"""

from collections.abc import Sequence
from random import Random
from typing import Final

from splitbrain.histories.operation import Value

from ..definition.generators import Request, Update
from ..definition.workload import Calls
from ..runner.requests.scenario import plain_writes, write_to

OVERWRITES: Final = 0.2
"""The share of plain writes beside `cas`. A compare-and-set that is applied twice changes nothing."""


class Operations:
    """`reads` has a read for each key."""

    def __init__(self, calls: Calls, reads: Sequence[Request], random: Random) -> None:
        writes = sorted(plain_writes(calls), key=lambda write: write().f == "append")
        self.reads = {read.key: read for read in reads} if writes else {}
        self.keys = [*self.reads]
        self._write = writes[-1] if writes else None
        self._appends = self._write is not None and self._write().f == "append"
        self._has_cas = not self._appends and any(probe().f == "cas" for probe in calls.probes)
        self.has_chains = self._appends or self._has_cas
        self._random = random
        self._latest: dict[Value, Value] = {}
        self._unread_keys: set[Value] = set()
        """The keys that must be read before their next write."""

    def begin_step(self) -> None:
        if not self.has_chains:
            self._unread_keys = {*self._latest}

    def read(self, key: Value) -> Request | None:
        return self.reads.get(key)

    def is_read(self, request: Request) -> bool:
        read = self.read(request.key)
        return read is not None and read.f == request.f

    def write(self, key: Value) -> Request | None:
        """Return a write, or the read that must precede it."""
        if key in self._unread_keys:
            return self.read(key)
        write = write_to(key, self._write, len(self.keys)) if self._write and self.keys else None
        if write is None or not self._has_cas or key not in self._latest or self._random.random() < OVERWRITES:
            return write
        return Request("cas", key, (self._latest[key], write.input))

    def update(self, update: Update) -> None:
        """Follow each key's value. If a compare-and-set of that value fails, the key must be read again."""
        op, completion = update.op, update.completion
        if completion is None or completion.outcome != "ok":
            return
        value = completion.output if op.input is None else op.input
        if op.f == "cas" and isinstance(op.input, tuple):
            expected, value = op.input
            if not completion.output:
                if expected == self._latest.get(op.key):
                    self._unread_keys.add(op.key)
                return
        self._unread_keys.discard(op.key)
        if value is not None:
            self._latest[op.key] = value
