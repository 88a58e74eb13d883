"""The final requests of a system that does not promise to recover. See also final_reads.py."""

from collections import deque
from collections.abc import Callable
from dataclasses import replace

from splitbrain.histories.event import Invocation

from ...checking.runs.writes import is_reading_transaction
from ...definition.generators import DONE, Context, Done, Generator, Request, Step, Update, Wait


class FinalRequests:
    """Sends the workload's final `requests`, and then retries each failed read.

    A client's server may be permanently down, or the reads may have conflicted. Retries are therefore sent one at a
    time, and a client whose retry fails gets no more. A request that names its client is not retried. Retries stop
    `timeout` nanoseconds after the first request.
    """

    def __init__(self, requests: Generator, is_read: Callable[[Invocation], bool], timeout: int) -> None:
        self._requests = requests
        self._is_read = is_read
        self._timeout = timeout
        self._deadline: int | None = None
        self._open: dict[int, Request] = {}
        """The request that each busy thread was given."""
        self._failed_reads: deque[Request] = deque()
        self._failed_threads: set[int] = set()
        """The threads whose retry failed."""
        self._is_retrying = False

    def next(self, context: Context) -> Step:
        if self._deadline is None:
            self._deadline = context.now + self._timeout
        step = DONE if self._is_retrying else self._requests.next(context)
        if isinstance(step, Request):
            # The runner gives a request without a thread to the first free one.
            self._open[context.free[0] if step.thread is None else step.thread] = step
        if not isinstance(step, Done):
            return step
        if self._open:
            return Wait()
        self._is_retrying = True
        thread = next((candidate for candidate in context.free if candidate not in self._failed_threads), None)
        if thread is None or not self._failed_reads or context.now > self._deadline:
            return DONE
        self._open[thread] = self._failed_reads.popleft()
        return replace(self._open[thread], thread=thread)

    def update(self, update: Update) -> None:
        if not self._is_retrying:
            self._requests.update(update)
        if update.completion is None:
            return
        request = self._open.pop(update.thread)
        if update.completion.outcome == "ok":
            return
        if self._is_retrying:
            self._failed_threads.add(update.thread)
        if request.thread is None and (self._is_read(update.op) or is_reading_transaction(update.op)):
            self._failed_reads.append(request)
