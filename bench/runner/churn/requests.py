"""The requests of quorum churn (churn/controller.py). There are few, and each targets a specific server.

Each batch of writes uses the least recently written key, so an incorrect value survives until each server is read. If a
workload has no single-key reads and plain writes, its own requests are used instead.
"""

from collections import defaultdict, deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from itertools import cycle
from statistics import median_low
from typing import Final

from splitbrain.histories.operation import Value
from splitbrain.support.units import MILLISECOND

from ...definition.generators import Context, Generator, Request, Step, Update, Wait, soonest
from ..requests.pending_reads import PendingReads
from ..requests.scenario import write_to

LATENCY_SAMPLES: Final = 9
"""An operation type's latency is the median of this many recent samples."""


@dataclass(eq=False)
class TargetedRequest:
    """One request for a client of `server`. Without a `request`, the workload makes one.

    `timeout` is in nanoseconds; with None it is that of the test.
    """

    server: str
    request: Request | None
    timeout: int | None
    is_over: bool = False
    has_succeeded: bool = False


class ChurnRequests:
    """A generator that sends queued `TargetedRequest`s. `writes` are factories for plain writes to each key in turn."""

    def __init__(
        self,
        workload: Generator,
        pending_reads: PendingReads,
        writes: Sequence[Callable[[], Request]],
        reconfigure: Callable[[], Request] | None,
    ) -> None:
        self.pending_reads = pending_reads  # Also has a read per key (`reads`) and each thread's server (`contacts`).
        self.served_at: dict[str, int] = {}
        """For each server whose last operation has succeeded, when that operation began."""
        self.success_count = 0
        self._workload = workload
        self._reconfigure = reconfigure
        self._writes = cycle(writes) if writes and pending_reads.reads else None
        self._key: Value = next(iter(pending_reads.reads), None)  # the key of the next write
        self._last_acknowledged_key = self._key
        self._waiting: list[TargetedRequest] = []
        self._open: dict[int, TargetedRequest] = {}  # each thread's latest request, even if it is over
        self._latencies: defaultdict[str, deque[int]] = defaultdict(lambda: deque(maxlen=LATENCY_SAMPLES))

    @property
    def latency(self) -> int:
        """How long the slowest kind of operation usually takes (nanoseconds); 0 if none has succeeded."""
        return max(map(median_low, self._latencies.values()), default=0)

    @property
    def in_flight(self) -> int:
        """The number of requests that were invoked and have not completed."""
        return sum(not targeted.is_over for targeted in self._open.values())

    @property
    def idle_contacts(self) -> list[str]:
        """The contact of each thread that has no request in flight."""
        busy = {thread for thread, targeted in self._open.items() if not targeted.is_over}
        return [contact for thread, contact in enumerate(self.pending_reads.contacts) if thread not in busy]

    def route_to(self, server: str) -> None:
        """For clients that choose a server themselves: attribute all further requests to this one."""
        self.pending_reads.contacts = [server] * len(self.pending_reads.contacts)

    def read(self, server: str, timeout: int | None) -> TargetedRequest:
        """Read the key of the write that was acknowledged last. A server that is behind lacks that write."""
        return self.read_key(server, self._last_acknowledged_key, timeout)

    def read_key(self, server: str, key: Value, timeout: int | None) -> TargetedRequest:
        return self._add(server, self.pending_reads.reads.get(key), timeout)

    def read_pending(self, server: str, timeout: int | None) -> list[TargetedRequest]:
        return [self.read_key(server, key, timeout) for key in self.pending_reads.keys_for(server)]

    def write(self, server: str, timeout: int | None) -> TargetedRequest:
        return self._add(server, self._plain_write(), timeout)

    def send_workload_request(self, server: str, timeout: int | None) -> TargetedRequest:
        """Any request of the workload, such as a compare-and-set."""
        return self._add(server, None, timeout)

    def reconfigure(self, server: str) -> None:
        """Move data between servers, if the workload can."""
        if self._reconfigure is not None:
            self._add(server, self._reconfigure(), None)

    def change_key(self) -> None:
        """Direct later writes to the oldest key without pending reads, or else to the oldest of all."""
        written = self.pending_reads.written
        by_age = [*(key for key in self.pending_reads.reads if key not in written), *written]
        self._key = min(by_age, key=self.pending_reads.is_pending, default=None)

    def skip_key(self) -> None:
        """Further writes take the next key in turn, so writes that start together have different keys."""
        if keys := [*self.pending_reads.reads]:
            self._key = keys[(keys.index(self._key) + 1) % len(keys)]

    def drop_unsent(self, server: str | None = None) -> None:
        """Drop the unsent requests for one server, or for all servers."""
        for targeted in self._waiting:
            targeted.is_over = server in (None, targeted.server)
        self._waiting = [targeted for targeted in self._waiting if not targeted.is_over]

    def next(self, context: Context) -> Step:
        waits = [Wait()]
        for thread in context.free:
            targeted = next(
                (queued for queued in self._waiting if queued.server == self.pending_reads.contacts[thread]), None
            )
            if targeted is None:
                continue
            step = targeted.request or self._workload.next(
                Context(context.now, (thread,), context.threads, context.stable_since)
            )
            if isinstance(step, Request):
                self._waiting.remove(targeted)
                self._open[thread] = targeted
                timeout = targeted.timeout and _whole_milliseconds(targeted.timeout)
                # These timeouts follow the usual latency, so a wait for a slow transaction's locks would exceed them.
                return replace(step, thread=thread, timeout=timeout, pause=0)
            if isinstance(step, Wait):
                waits.append(step)
        return soonest(waits)

    def update(self, update: Update) -> None:
        op = update.op
        completion = update.completion
        targeted = self._open[update.thread]
        self.pending_reads.update(update)
        if targeted.request is None:
            self._workload.update(update)
        if completion is None:
            return
        targeted.is_over = True
        targeted.has_succeeded = completion.outcome == "ok" or not completion.error  # A `cas` may fail.
        if not targeted.has_succeeded:
            self.served_at.pop(targeted.server, None)
            return
        self.success_count += 1
        self.served_at[targeted.server] = op.time
        self._latencies[op.f].append(completion.time - op.time)
        if targeted.request is not None and op.key in self.pending_reads.reads and not self.pending_reads.is_read(op):
            self._last_acknowledged_key = op.key

    def _plain_write(self) -> Request | None:
        """With None, the workload's next request is sent instead."""
        if self._writes is None:
            return None
        return write_to(self._key, next(self._writes), len(self.pending_reads.reads))

    def _add(self, server: str, request: Request | None, timeout: int | None) -> TargetedRequest:
        self._waiting.append(TargetedRequest(server, request, timeout))
        return self._waiting[-1]


def _whole_milliseconds(time: int) -> int:
    """Round up to whole milliseconds, because timeouts appear in histories and regression tests."""
    return time + -time % MILLISECOND
