"""Retries the final reads. A read that fails for the whole bound is *missed*."""

from collections import Counter, deque
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Final

from splitbrain.histories.event import Completion, Invocation
from splitbrain.histories.operation import Value
from splitbrain.reports.formatting.normalize import normalize_message
from splitbrain.support.units import SECOND

from ...checking.runs.writes import is_reading_transaction
from ...definition.generators import DONE, Context, Done, Each, Generator, Request, Step, Update, Wait
from .liveness import retry_pause

BULK_READS: Final = ("multi_get", "poll", "drain")
"""Final reads of the bundled workloads that `Workload.changes_nothing` does not know. A drain reads a whole queue."""


class FinalReads:
    """Sends the workload's final `requests`, and then retries each failed read for `bound` nanoseconds.

    Retries come in rounds with growing pauses, because one shard may recover long after the others. A round sends each
    failed read once, one at a time in case they conflicted. A read moves from client to client, because a client's
    server may be permanently down. If the run `has_failed` already, there is only one round.

    `missed` is the first read that still failed a whole bound after its first failure. Only the attempts count for
    which `must_succeed(request, thread)` holds.
    """

    def __init__(
        self,
        requests: Generator,
        is_read: Callable[[Invocation], bool],
        bound: int,
        has_failed: Callable[[], bool],
        must_succeed: Callable[[Request, int], bool],
    ) -> None:
        self.missed: MissedRead | None = None
        self._must_succeed = must_succeed
        self._requests = requests
        self._is_read = is_read
        self._bound = bound
        self._has_failed = has_failed
        self._open: dict[int, _Attempts] = {}
        self._this_round: deque[_Attempts] = deque()
        self._next_round: list[_Attempts] = []
        self._failures_by_thread: Counter[int] = Counter()
        self._read_keys: set[Value] = set()
        self._retrying_since: int | None = None
        self._paused_until = 0

    def next(self, context: Context) -> Step:
        step = self._requests.next(context) if self._retrying_since is None else DONE
        if isinstance(step, Request):
            # The runner gives a request without a thread to the first free one.
            self._open[context.free[0] if step.thread is None else step.thread] = _Attempts(step)
        if not isinstance(step, Done):
            return step
        return Wait() if self._open else self._retry(context)

    def update(self, update: Update) -> None:
        if self._retrying_since is None:
            self._requests.update(update)
        if update.completion is None:
            return
        op = update.op
        attempts = self._open.pop(update.thread)
        if not (op.f in BULK_READS or self._is_read(op) or is_reading_transaction(op)):
            return
        if update.completion.outcome == "ok":
            self._read_keys.add(op.key)
            return
        attempts.key = op.key
        attempts.failures_by_thread[update.thread] += 1
        self._failures_by_thread[update.thread] += 1
        self._next_round.append(attempts)
        if self._must_succeed(attempts.request, update.thread):
            self._count_failure(attempts, op, update.completion)

    def _count_failure(self, attempts: _Attempts, op: Invocation, completion: Completion) -> None:
        if attempts.first_failure is None:
            attempts.first_failure = op.time, completion.time
        invoked_at, failed_at = attempts.first_failure
        if completion.time - failed_at >= self._bound and self.missed is None:
            rejection = completion.error if completion.outcome == "fail" else None
            self.missed = MissedRead(op, invoked_at, f": {rejection}" if rejection else "")

    def _retry(self, context: Context) -> Step:
        now = context.now
        if self._retrying_since is None:
            self._retrying_since = now
            self._start_round(now)
        elapsed = now - self._retrying_since
        if not self._this_round and not self._has_failed():
            self._start_round(now + retry_pause(elapsed, self._bound - elapsed))
        if elapsed > self._bound:  # Only the reads remain that may yet be missed.
            self._this_round = deque(each for each in self._this_round if self._may_be_missed(each, context))
        if not self._this_round or self.missed:
            return DONE
        if now < self._paused_until:
            return Wait(self._paused_until)
        attempts = self._this_round.popleft()
        thread = self._thread_for(attempts, context)
        self._open[thread] = attempts
        return replace(attempts.request, thread=thread)

    def _thread_for(self, attempts: _Attempts, context: Context) -> int:
        """Choose the client that has failed least, among those that must succeed if there are any."""

        def rank(thread: int) -> tuple[bool, int, int]:
            may_fail = not self._must_succeed(attempts.request, thread)
            return may_fail, attempts.failures_by_thread[thread], self._failures_by_thread[thread]

        return min(context.free, key=rank) if attempts.request.thread is None else attempts.request.thread

    def _may_be_missed(self, attempts: _Attempts, context: Context) -> bool:
        return self._must_succeed(attempts.request, self._thread_for(attempts, context))

    def _start_round(self, start: int) -> None:
        self._this_round.extend(filter(self._needs_retry, self._next_round))
        self._next_round.clear()
        self._paused_until = start

    def _needs_retry(self, attempts: _Attempts) -> bool:
        """A read that names its client is retried until any client has read the key. Generators retry their own."""
        if attempts.request.thread is None:
            return True
        # `Each` is a fixed list of requests, as opposed to a workload's own generator.
        return isinstance(self._requests, Each) and attempts.key not in self._read_keys


@dataclass(frozen=True)
class MissedRead:
    """`op` is the last attempt, and `since` the time of the first. `rejection` is its error as a suffix, or ""."""

    op: Invocation
    since: int
    rejection: str

    @property
    def reason(self) -> str:
        """As for a missed probe."""
        return self.op.f + normalize_message(self.rejection)

    def describe(self, bound: int) -> str:
        key = "" if self.op.key is None else f" on key {self.op.key}"
        server = f" at {self.op.input}" if self.op.key is None and isinstance(self.op.input, str) else ""
        return f"no final {self.op.f}{key}{server} succeeded within {bound / SECOND:g} s{self.rejection}"


@dataclass
class _Attempts:
    """A final request and its failures so far. `key` is its key as the history records it."""

    request: Request
    key: Value = None
    failures_by_thread: Counter[int] = field(default_factory=Counter)
    first_failure: tuple[int, int] | None = None
    """The invocation and completion times of the first failed attempt that had to succeed."""
