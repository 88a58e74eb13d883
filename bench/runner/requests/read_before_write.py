"""Keeps liveness probes from overwriting a key that has not been read since the last fault.

write x 1 ─ ok    kill (x is lost)    heal    probe: write x 2    final read x → 2       the loss is hidden
write x 1 ─ ok    kill (x is lost)    heal    read x → null       probe: write x 2       the loss is found
"""

from collections.abc import Callable, Sequence

from ...definition.generators import Request, Update


class ReadBeforeWrite:
    """Inserts a read before a probe that would change an unread key. `reads` has one read for each key.

    If the inserted read fails, the probe is dropped, and the caller counts that as a failed attempt.
    """

    def __init__(self, reads: Sequence[Request]) -> None:
        self._unread = list(reads)
        self._postponed: dict[int, Request] = {}
        """The probe that each thread sends after its inserted read."""

    def request(self, thread: int, probe: Callable[[], Request]) -> Request:
        """Return the thread's next request: its probe, or the read that must precede it."""
        request = self._postponed.pop(thread, None) or probe()
        read = next((read for read in self._unread if read.key == request.key), None)
        if read is None or read.f == request.f:  # The key was read already, or the probe is itself that read.
            return request
        self._postponed[thread] = request
        return read

    def update(self, update: Update) -> None:
        """Record the completion of a request."""
        op = update.op
        if update.completion is not None and update.completion.outcome == "ok":
            self._unread = [read for read in self._unread if (read.f, read.key) != (op.f, op.key)]
        else:
            self._postponed.pop(update.thread, None)

    def has_postponed(self, thread: int) -> bool:
        return thread in self._postponed

    def drop_postponed(self) -> None:
        self._postponed.clear()

    def disable(self) -> None:
        """Insert no further reads."""
        self._unread.clear()
