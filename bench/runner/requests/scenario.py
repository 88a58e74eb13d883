"""The few operations with which clients test a scenario (controllers/scenario.py).

Operations cost CPU time, and most random ones show nothing: a write replaces a lost value before it is read, or no
client contacts the old leader at the right time. Clients therefore work in *rounds*:

    read x     The key was written before the last faults. It is not overwritten until this read succeeds.
    write x    The same client writes, because it has found a working server.
    read x     Several other clients (*witnesses*) read at once. Some may still contact a deposed leader.

If a workload has no single-key reads and plain writes, its own requests serve as the writes and witnesses.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import islice
from random import Random
from typing import Final, Literal

from splitbrain.histories.event import Completion, Invocation
from splitbrain.histories.operation import Value

from ...definition.generators import Context, Generator, Request, Step, Update, Wait
from ...definition.workload import Calls
from ...setup.setup import Setup

Task = Literal["rest", "workload", "flood", "read all", "round", "write"]

PLAIN_WRITES: Final = ("write", "put", "set", "append")
WITNESSES: Final = 3
BACKOFF_FACTOR: Final = 4
"""Each further try of a request waits this many times longer."""


def plain_writes(calls: Calls) -> tuple[Callable[[], Request], ...]:
    """Return the workload's unconditional write probes. A compare-and-set would usually write nothing."""
    return tuple(probe for probe in calls.probes if probe().f in PLAIN_WRITES)


def write_to(key: Value, make_write: Callable[[], Request], key_count: int) -> Request | None:
    """Call a probe until it writes to this key. It makes the whole request, because a value may fit only its key."""
    candidates = islice(iter(make_write, None), 4 * key_count)
    return next((write for write in candidates if write.key == key), None)


def calls_after(setup: Setup, requests: Sequence[Request]) -> Calls:
    """Return new calls whose values follow those of a walk's requests. Its recording thus gets the same ending."""
    calls = setup.workload.calls_of(setup.test)
    for write in plain_writes(calls)[-1:]:
        for _ in range(setup.test.keys * len(requests)):  # `write_to` draws up to one value for each key.
            write()
    return calls


class Rounds:
    """A request generator that works on one task at a time. The controller sets the task, for example with `round`.

    A finished task becomes "rest", which sends any remaining witness reads and then nothing.

    `reads` has a read for each key, and `writes` are factories for plain writes. A request that must succeed is retried
    by another client after `pace`, and then at growing intervals up to `max_gap`. Times are in nanoseconds.
    """

    def __init__(
        self,
        workload: Generator,
        reads: Sequence[Request],
        writes: Sequence[Callable[[], Request]],
        *,
        pace: int,
        max_gap: int,
        random: Random,
    ) -> None:
        self.latency = 0
        """How long the write of the last round took, and at most `pace`."""
        self._workload = workload
        self._reads = {read.key: read for read in reads} if writes else {}
        self._writes = writes if reads else ()
        self._pace = pace
        self._max_gap = max_gap
        self._random = random
        self._written: dict[Value, Request] = {}
        """The reads of the keys that were written."""
        self._last_key: Value = None
        self._next_write: Request | None = None
        self._workload_threads: set[int] = set()
        """The threads whose open request came from the workload."""
        self._task: Task = "rest"
        self._since = 0
        """When the task began."""
        self._due, self._gap = 0, pace
        """The time of the next request, and the time from that one to a further try."""
        self._unread: dict[Value, Request] = {}
        """The reads of the written keys that have not succeeded in this task."""
        self._writes_left = self._witnesses = 0
        self._reader: int | None = None
        """The thread whose read has just succeeded."""

    @property
    def is_done(self) -> bool:
        """Whether the task is done. Witnesses are not waited for."""
        return self._task == "rest"

    def rest(self, now: int) -> None:
        """Send no requests."""
        self._begin("rest", now)

    def run_workload(self, now: int) -> None:
        """Send the workload's own requests, at its pace."""
        self._begin("workload", now)

    def read_all(self, now: int) -> None:
        """Read each key that was written."""
        self._begin("read all" if self._written else "rest", now)

    def round(self, now: int, *, witnesses: int = WITNESSES) -> None:
        """Read a key, write it, and then let witnesses read it."""
        self._begin("round", now)
        self._witnesses = witnesses

    def write(self, now: int, *, writes: int = 1, witnesses: int = 0) -> None:
        """Send writes without retries. Shortly afterward, witnesses read the last key, regardless of the outcome."""
        self._begin("write", now)
        self._writes_left = writes
        self._witnesses = witnesses

    def flood(self, now: int) -> None:
        """Send one write every `pace` nanoseconds."""
        self._begin("flood", now)

    def next(self, context: Context) -> Step:
        if context.now < self._due:
            return Wait(self._due)
        match self._task:
            case "workload":
                return self._from_workload(context)
            case "flood":
                self._due = context.now + self._pace
                return self._write(context)
            case "write":
                self._writes_left -= 1
                if not self._writes_left:
                    self._task, self._due = "rest", context.now + self.latency
                return self._write(context)
            case "rest":
                return self._witness(context)
        step = self._required_request(context)  # The task is "read all" or "round".
        if isinstance(step, Request):
            # Schedule the retry now, because a response may never come. A success resets both values.
            self._due, self._gap = context.now + self._gap, min(BACKOFF_FACTOR * self._gap, self._max_gap)
        return step

    def update(self, update: Update) -> None:
        op, completion = update.op, update.completion
        if update.thread in self._workload_threads:
            self._workload.update(update)
        if completion is None:
            if op.key in self._reads and not self._is_read(op):
                self._written[op.key] = self._reads[op.key]
                self._last_key = op.key
            return
        self._workload_threads.discard(update.thread)
        # A late response to an earlier task's request does not advance this task.
        if completion.outcome == "ok" and op.time >= self._since and self._task in ("read all", "round"):
            self._succeeded(update.thread, op, completion)

    def _begin(self, task: Task, now: int) -> None:
        self._task = task
        self._since = self._due = now
        self._gap = self._pace
        self._unread = dict(self._written)
        self._writes_left = self._witnesses = 0
        self._reader = None

    def _required_request(self, context: Context) -> Step:
        """Return the request that must succeed next. In a round, that is the key's read if needed, then its write."""
        if self._task == "read all":
            return next(iter(self._unread.values()))
        if self._writes and (read := self._unread.get(self._planned_write().key)):
            return read
        return self._write(context)

    def _succeeded(self, thread: int, op: Invocation, completion: Completion) -> None:
        if self._is_read(op):
            if self._unread.pop(op.key, None) is None:
                return  # Another try was quicker.
            self._reader = thread
            if self._task == "read all" and not self._unread:
                self._task = "rest"
        elif self._task == "round":  # Its write has succeeded, so only the witnesses remain.
            self._task = "rest"
            self._last_key = op.key
            self.latency = min(completion.time - op.time, self._pace)
        self._due, self._gap = completion.time, self._pace

    def _is_read(self, op: Invocation) -> bool:
        return op.key in self._reads and op.f == self._reads[op.key].f

    def _planned_write(self) -> Request:
        """The next write. It is chosen in advance, so that a round can read its key first."""
        self._next_write = self._next_write or self._random.choice(self._writes)()
        return self._next_write

    def _write(self, context: Context) -> Step:
        if not self._writes:
            return self._from_workload(context)
        write = replace(self._planned_write(), thread=self._reader if self._reader in context.free else None)
        self._next_write = self._reader = None
        return write

    def _witness(self, context: Context) -> Step:
        if not self._witnesses:
            return Wait()
        step = self._reads.get(self._last_key) or self._from_workload(context)
        if isinstance(step, Request):
            self._witnesses -= 1
        return step

    def _from_workload(self, context: Context) -> Step:
        step = self._workload.next(context)
        if isinstance(step, Request):
            self._workload_threads.add(context.free[0] if step.thread is None else step.thread)
        return step
