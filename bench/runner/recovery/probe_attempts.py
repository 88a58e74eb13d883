"""Chooses the request for each attempt at a liveness probe.

A probe must not overwrite a key that has not been read since the last fault:

    write x 1 ─ ok    kill (x is lost)    heal    probe: write x 2    final read x → 2       the loss is hidden
    write x 1 ─ ok    kill (x is lost)    heal    read x → null       probe: write x 2       the loss is found

A retry must keep its key:

    write y ─ fail    write z ─ ok        a read-only shard is hidden
    write y ─ fail    write y ─ fail      the shard is found
"""

from collections.abc import Callable, Sequence

from splitbrain.histories.operation import Outcome

from ...definition.generators import Request, Update
from .keyed_probes import KeyedProbes


class ProbeAttempts:
    """Inserts a read before a probe that would change an unread key. `reads` has one read for each key.

    If the inserted read fails, the caller counts that as a failed attempt. `keyed` builds the retries. Without it, the
    probe's factory chooses their keys. With `is_shared`, all threads work on the same probe, and so on the same key.
    """

    def __init__(self, reads: Sequence[Request], keyed: KeyedProbes | None, *, is_shared: bool = False) -> None:
        self._unread = list(reads)
        self._keyed = keyed
        self._is_shared = is_shared
        self._postponed: dict[int, Request] = {}
        """The probe that each thread sends after its inserted read."""
        self._unserved: dict[int, tuple[Request, Outcome]] = {}
        """Each thread's latest attempt and its outcome, which is unknown while it is open, until it succeeds."""

    def request(self, thread: int, probe: Callable[[], Request]) -> Request:
        """Return the thread's next request: its probe, or the read that must precede it."""
        request = self._postponed.pop(thread, None) or self._attempt(thread, probe)
        self._unserved[thread] = request, "info"
        read = next((read for read in self._unread if read.key == request.key), None)
        if read is None or read.f == request.f:  # The key was read already, or the probe is itself that read.
            return request
        self._postponed[thread] = request
        return read

    def update(self, update: Update) -> None:
        """Record the completion of a request."""
        assert update.completion is not None
        op = update.op
        attempt, _ = self._unserved.pop(update.thread)
        if update.completion.outcome == "ok":
            self._unread = [read for read in self._unread if (read.f, read.key) != (op.f, op.key)]
        else:
            self._postponed.pop(update.thread, None)
            self._unserved[update.thread] = attempt, update.completion.outcome

    def has_postponed(self, thread: int) -> bool:
        return thread in self._postponed

    def start_next_probe(self) -> None:
        """Forget all attempts at a shared probe."""
        self._postponed.clear()
        self._unserved.clear()

    def give_up(self, thread: int) -> None:
        """End the thread's probe. Stop inserting reads, to show whether writes are served although reads are not."""
        self._unserved.pop(thread, None)
        self._unread.clear()

    def _attempt(self, thread: int, probe: Callable[[], Request]) -> Request:
        previous = self._unserved.get(thread)
        if previous is None and self._is_shared:
            previous = next(iter(self._unserved.values()), None)
        if previous is None or self._keyed is None:
            return probe()
        return self._keyed.retry(probe, *previous)
