"""Retries the final reads of a system that promises to recover. checking/runs/unread_keys.py checks the result."""

from collections import Counter, deque
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Final

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...checking.runs.writes import is_reading_transaction
from ...definition.generators import DONE, Context, Done, Each, Generator, Request, Step, Update, Wait
from .liveness import retry_pause

BULK_READS: Final = ("multi_get", "poll")
"""Reads of the bundled workloads that `Workload.changes_nothing` does not know."""


class FinalReads:
    """Sends the workload's final `requests`, and then retries each failed read for `bound` nanoseconds.

    Retries come in rounds with growing pauses, because one shard may recover long after the others. A round sends each
    failed read once, one at a time in case they conflicted. A read moves from client to client, because a client's
    server may be permanently down. If the run `has_failed` already, there is only one round.
    """

    def __init__(
        self, requests: Generator, is_read: Callable[[Invocation], bool], bound: int, has_failed: Callable[[], bool]
    ) -> None:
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

    def _retry(self, context: Context) -> Step:
        now = context.now
        if self._retrying_since is None:
            self._retrying_since = now
            self._start_round(now)
        elapsed = now - self._retrying_since
        if not self._this_round and not self._has_failed():
            self._start_round(now + retry_pause(elapsed, self._bound - elapsed))
        if not self._this_round or elapsed > self._bound:
            return DONE
        if now < self._paused_until:
            return Wait(self._paused_until)
        attempts = self._this_round.popleft()
        thread = attempts.request.thread
        if thread is None:
            thread = min(
                context.free,
                key=lambda candidate: (attempts.failures_by_thread[candidate], self._failures_by_thread[candidate]),
            )
        self._open[thread] = attempts
        return replace(attempts.request, thread=thread)

    def _start_round(self, start: int) -> None:
        self._this_round.extend(filter(self._needs_retry, self._next_round))
        self._next_round.clear()
        self._paused_until = start

    def _needs_retry(self, attempts: "_Attempts") -> bool:
        """A read that names its client is retried until any client has read the key. Generators retry their own."""
        if attempts.request.thread is None:
            return True
        # `Each` is a fixed list of requests, as opposed to a workload's own generator.
        return isinstance(self._requests, Each) and attempts.key not in self._read_keys


@dataclass
class _Attempts:
    """A final request and its failures so far. `key` is its key as the history records it."""

    request: Request
    key: Value = None
    failures_by_thread: Counter[int] = field(default_factory=Counter)
