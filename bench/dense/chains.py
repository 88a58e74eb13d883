"""The requests of a dense walk. Its writes form a *chain*, in which each value depends on all earlier ones.

A plain write repairs a replica that has missed an update. After `cas(1, 2)` is lost, `cas(2, 3)` fails instead, and
after `append("2 ")` is lost, every later read lacks it. But a compare-and-set that is applied twice changes nothing, so
some walks use plain writes.
"""

from collections.abc import Sequence
from random import Random
from typing import Final

from splitbrain.histories.operation import Value

from ..definition.generators import Request, Update
from ..definition.workload import Calls
from ..runner.requests.scenario import plain_writes

READS_WITH_CAS, READS_WITHOUT_CAS = 0.15, 0.4
"""The share of reads. A compare-and-set also reads."""
OVERWRITES: Final = 0.5
"""The share of plain writes among the writes of a walk that has any."""
RECONFIGURATIONS: Final = 0.15
"""The share of requests that move data between groups, if the workload has any."""


class ChainRequests:
    """Generates requests on the keys of `reads`. A workload without `cas` or `append` always overwrites."""

    def __init__(self, calls: Calls, reads: Sequence[Request], *, overwrites: bool) -> None:
        self.successes = 0
        self._reads = reads
        self._reconfigure = calls.reconfigure
        self._overwrite_share = OVERWRITES if overwrites else 0
        writes = sorted(plain_writes(calls), key=lambda write: write().f == "append")
        self._overwrite, self._extend = writes[0], writes[-1]
        self._has_cas = any(probe().f == "cas" for probe in calls.probes)
        self._latest: dict[Value, Value] = {}
        self._outdated_keys: set[Value] = set()

    def next(self, random: Random) -> Request:
        if self._reconfigure is not None and random.random() < RECONFIGURATIONS:
            return self._reconfigure()
        read = random.choice(self._reads)
        read_share = READS_WITH_CAS if self._has_cas else READS_WITHOUT_CAS
        if random.random() < read_share or read.key in self._outdated_keys:
            return read
        overwrites = random.random() < self._overwrite_share
        write = self._overwrite() if overwrites else self._extend()
        if self._has_cas and not overwrites:
            return Request("cas", read.key, (self._latest.get(read.key), write.input))
        return Request(write.f, read.key, write.input)

    def update(self, update: Update) -> None:
        """Follow each key's value. If a compare-and-set of that value fails, the key must be read again."""
        op, completion = update.op, update.completion
        if completion is None or completion.outcome != "ok":
            return
        self.successes += 1
        value = completion.output if op.input is None else op.input
        if op.f == "cas" and isinstance(op.input, tuple):
            expected, value = op.input
            if not completion.output:
                if expected == self._latest.get(op.key):
                    self._outdated_keys.add(op.key)
                return
        self._outdated_keys.discard(op.key)
        self._latest[op.key] = value
