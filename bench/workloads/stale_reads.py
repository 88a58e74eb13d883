"""Writes and reads for stores whose replicas may lag. At the end, every server must have every acknowledged write.

Each write uses a new key. Otherwise a later write would repair a replica that missed an earlier one.
"""

import random
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from splitbrain.checkers.data_types.durability import SETTLE_NS, durable_writes
from splitbrain.histories.operation import Value
from splitbrain.support.units import SECOND

from ..definition import catalogue
from ..definition.client_servers import client_servers
from ..definition.generators import DONE, Context, Request, Step, Update, Wait
from ..definition.test import Test
from ..definition.workload import Calls, Workload

RECENT_KEYS: Final = 10
"""During fault injection, reads choose among this many recent keys."""
MAX_FAILURES: Final = 5
"""A client abandons its final reads after this many consecutive failures, one second apart."""


def calls(test: Test, random: random.Random) -> Calls:
    """Build the requests. Clients are assigned to servers round-robin, so the first ones do the final reads."""
    system = catalogue.system(test.system, test.mode, test.workload, test.options)
    servers = len(client_servers(system, test.servers))
    served = catalogue.supported_workloads(system)
    # Use `get` and `put` of strings if the system offers those instead of `read` and `write`.
    requests = _NewKeys(random, has_strings="kv" in served and "read_write" not in served)
    return Calls(
        faults=requests,
        probes=(requests.probe, lambda: replace(requests.read, key="unwritten")),
        final=_FinalReads(requests.read, requests.keys, readers=min(servers or 1, test.clients)),
        settle=max(SETTLE_NS, system.fault_model.liveness or 0),
        write_to=requests.write_to,
    )


class _NewKeys:
    """As many writes as reads. `keys` are those whose writes may have been acknowledged."""

    def __init__(self, random: random.Random, *, has_strings: bool) -> None:
        self.keys: list[Value] = []
        self.read = Request("get" if has_strings else "read")
        self._random = random
        self._has_strings = has_strings
        self._count = 0

    def probe(self) -> Request:
        """Return a probe write. Its key is recorded now, because `update` is not called for probes."""
        request = self._write()
        self.keys.append(request.key)
        return request

    def next(self, context: Context) -> Step:
        if self.keys and self._random.random() < 0.5:
            return replace(self.read, key=self._random.choice(self.keys[-RECENT_KEYS:]))
        return self._write()

    def update(self, update: Update) -> None:
        if update.op.f != self.read.f and update.completion is not None and update.completion.outcome == "ok":
            self.keys.append(update.op.key)

    def write_to(self, key: Value) -> Request:
        self._count += 1
        return Request("put", key, str(self._count)) if self._has_strings else Request("write", key, self._count)

    def _write(self) -> Request:
        return self.write_to(f"k{self._count + 1}")


class _FinalReads:
    """Each of the first `readers` threads reads all keys."""

    def __init__(self, read: Request, keys: Sequence[Value], readers: int) -> None:
        self._read = read
        self._keys = keys  # Shared with `_NewKeys`, which fills it during the run.
        self._next_try = dict.fromkeys(range(readers), 0)
        self._done: Counter[int] = Counter()  # the number of keys that each thread has read
        self._failures: Counter[int] = Counter()

    def next(self, context: Context) -> Step:
        unfinished = [thread for thread in self._next_try if self._done[thread] < len(self._keys)]
        readers = [thread for thread in unfinished if self._failures[thread] < MAX_FAILURES]
        free = [thread for thread in readers if thread in context.free]
        if not free:
            return Wait() if readers else DONE
        thread = min(free, key=self._next_try.__getitem__)
        if context.now < self._next_try[thread]:
            return Wait(self._next_try[thread])
        return replace(self._read, key=self._keys[self._done[thread]], thread=thread)

    def update(self, update: Update) -> None:
        if update.completion is None:
            return
        if update.completion.outcome == "ok":
            self._done[update.thread] += 1
            self._failures[update.thread] = 0
        else:
            self._failures[update.thread] += 1
            self._next_try[update.thread] = update.completion.time + SECOND


WORKLOAD = Workload(
    name=catalogue.STALE_READS,
    summary="reads may be stale, but every acknowledged write must eventually reach every server",
    calls=calls,
    checkers=(durable_writes,),
)
