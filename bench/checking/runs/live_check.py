"""Checks a run in progress, so that it can stop at the first violation."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from splitbrain.checkers.checker import Budget, Checker, StreamedChecker
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import SplitbrainError, UsageError
from splitbrain.histories.event import Event
from splitbrain.histories.history import History
from splitbrain.reports.formatting.text import format_value
lazy from splitbrain.checkers.linearizability.streaming import Streaming

from ...runtimes.actions import InvariantBroken, RuntimeEvent
from ..guarded_checker import GuardedChecker
from ..stages import Verdicts, check_in_stages

BUDGET_AFTER_INTERRUPT: Final = Budget(1.0)
"""Short, because the user waits for the command to end."""


def violations_so_far(history: History, checkers: Sequence[Checker]) -> Verdicts:
    """Return the invalid verdicts of an interrupted run. Only streaming checkers can check an incomplete history."""
    verdicts: tuple[Verdict, ...] = ()
    if streaming := [GuardedChecker(checker) for checker in checkers if isinstance(checker, StreamedChecker)]:
        with suppress(KeyboardInterrupt, SplitbrainError):  # The run cannot pass anyway, and its history is saved.
            # Each stage refines the previous one. `requested` means that the workload generated the operations.
            for stage in check_in_stages(history, streaming, BUDGET_AFTER_INTERRUPT, requested=True):
                verdicts = stage.verdicts
    return Verdicts(tuple(verdict for verdict in verdicts if verdict.validity is Validity.INVALID))


class LiveChecker:
    """Feeds a run's events to streaming checkers, and watches for invariant violations.

    `stopped` is a message with the time of the first violation, or "". Raises UsageError if there are neither streaming
    checkers nor monitors.
    """

    def __init__(self, checkers: Sequence[Checker], has_monitors: bool) -> None:
        self.stopped = ""
        self._checker_errors: tuple[str, ...] = ()
        self._streams = [checker.stream() for checker in checkers if isinstance(checker, StreamedChecker)]
        # Monitors check a system's internal invariants. Their violations arrive in `on_runtime_event`.
        if not self._streams and not has_monitors:
            names = ", ".join(checker.name for checker in checkers)
            raise UsageError(
                f"cannot stop at the first violation, because these checkers need the whole history: {names}"
            )

    @property
    def warnings(self) -> tuple[str, ...]:
        """Warnings about checkers and keys that the live check gave up on. They are still checked after the run."""
        keys = ", ".join(format_value(key, 40) for stream in self._streams for key in stream.given_up)
        too_many = (
            f"the live check gave up on {keys} because there were too many possible states; the check after "
            "the run is complete; to stop early, use more --keys or fewer --clients"
        )
        return (*self._checker_errors, *((too_many,) if keys else ()))

    def bound_work(self) -> None:
        """Leave a key to the final check as soon as it becomes expensive."""
        for stream in self._streams:
            if isinstance(stream, Streaming):
                stream.bound_work()

    def on_history_event(self, event: Event) -> None:
        """Feed a history event to the checkers."""
        for stream in tuple(self._streams):
            try:
                violation = stream.feed(event)
            except (Exception, SystemExit) as error:
                # A user's model may raise, or a response may be malformed. The check after the run covers both.
                self._streams.remove(stream)
                reason = f"{type(error).__name__}: {error}"
                self._checker_errors += (f"the live check ended early: {reason}; check the model and the responses",)
                continue
            if violation is not None:
                self.stop(event.time)

    def on_runtime_event(self, report: RuntimeEvent, now: int) -> None:
        """Stop the run if the mode reports an invariant violation."""
        if isinstance(report, InvariantBroken):
            self.stop(now)

    def stop(self, now: int) -> None:
        """A violation was seen at this time (nanoseconds)."""
        self.stopped = self.stopped or f"stopped at the first violation, at {now / 1e9:.3f} s"
