"""Ends the requests of a run whose only faults are thread suspensions, once no more can occur."""

from splitbrain.nemesis.injection.thread_suspender import ThreadSuspender
from splitbrain.nemesis.search_tuning import AFTER_LAST_STALL_NS, MAX_REQUESTS_WITHOUT_POINTS

from ...definition.generators import DONE, Context, Generator, Step, Update


class WhileSuspending:
    def __init__(self, suspender: ThreadSuspender, generator: Generator) -> None:
        self._suspender = suspender
        self._generator = generator
        self._completed_count = 0

    def next(self, context: Context) -> Step:
        done_at = self._suspender.done_at
        is_done = done_at is not None and context.now > done_at + AFTER_LAST_STALL_NS
        # A server that has reached no suspension point after this many requests is assumed to be single-threaded.
        has_one_thread = self._completed_count >= MAX_REQUESTS_WITHOUT_POINTS and not self._suspender.has_seen_points
        return DONE if is_done or has_one_thread else self._generator.next(context)

    def update(self, update: Update) -> None:
        self._completed_count += update.completion is not None
        self._generator.update(update)
