"""Makes a client back off while its operations fail.

A run has a fixed number of operations. A client that is rejected immediately, for example by a server that is down,
would use them all up before a system with slow timers recovers.
"""

from dataclasses import replace
from typing import Final

from splitbrain.support.units import SECOND

from ...definition.generators import Context, Generator, Request, Step, Update, Wait, soonest

MAX_PAUSE_NS: Final = SECOND


class Backoff:
    """Wraps a generator. After a failure, a thread pauses for as long as it has been failing, up to a second."""

    def __init__(self, generator: Generator) -> None:
        self._generator = generator
        self._failing_since: dict[int, int] = {}
        self._paused_until: dict[int, int] = {}

    def next(self, context: Context) -> Step:
        ready = tuple(thread for thread in context.free if self._paused_until.get(thread, 0) <= context.now)
        pauses = [Wait(self._paused_until[thread]) for thread in context.free if thread not in ready]
        step = (
            self._generator.next(Context(context.now, ready, context.threads, context.stable_since))
            if ready
            else Wait()
        )
        if isinstance(step, Request) and step.thread is None:
            return replace(step, thread=ready[0])
        return soonest([step, *pauses]) if isinstance(step, Wait) else step

    def update(self, update: Update) -> None:
        self._generator.update(update)
        completion, thread = update.completion, update.thread
        if completion is None:
            return
        if completion.outcome == "ok" or not completion.error:  # A `cas` may fail without an error.
            self._failing_since.pop(thread, None)
        else:
            since = self._failing_since.setdefault(thread, completion.time)
            self._paused_until[thread] = completion.time + min(MAX_PAUSE_NS, completion.time - since)
