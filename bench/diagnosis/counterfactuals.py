"""Reruns a failed run with different faults or delays, to see whether it still fails.

Removing a fault also changes the timing, which alone can hide a failure. A conclusion therefore rests on a *sample* of
reruns. `Noise(since, seed)` reseeds the delays and random numbers from the time `since`, and leaves earlier ones alone.
"""

from collections.abc import Callable, Collection, Sequence
from time import monotonic
from typing import Final

from splitbrain.checkers.checker import Budget, stages
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.reports.model.failure import inner_failures
from splitbrain.reports.model.record import RunRecord

from ..checking.guarded_checker import GuardedChecker
from ..runner.prepared_run import PreparedRun
from .rerun import Noise, run_variant

SAMPLE_SIZE: Final = 16
"""The number of reruns in a sample, each with a different `Noise` seed."""

NEARLY_ALL: Final = 15
"""A failure counts as inevitable if at least this many reruns of a sample fail."""

OVERRUN_NS: Final = 100_000_000
"""How long a rerun continues past the original violation, in nanoseconds, because its events may come later."""

CHECK_TIMEOUT_SECONDS: Final = 10.0
"""The time limit for checking one rerun."""


class Counterfactuals:
    """Runs variants of a failed run until shortly after its violation.

    Args:
        verdicts: The invalid verdicts of the original run.
        keys: The keys to check. If it is empty, all keys are checked.
        period: The times of the first and last key events, in nanoseconds.
        culprit: The operation with the incorrect response, if known.
        deadline: The deadline on the monotonic clock.
        check_limits: Called before each rerun. It may raise to abort.
    """

    def __init__(
        self,
        prepared: PreparedRun,
        record: RunRecord,
        verdicts: Sequence[Verdict],
        keys: Collection[Value],
        period: tuple[int, int],
        culprit: Operation | None,
        deadline: float,
        check_limits: Callable[[], None],
    ) -> None:
        self._prepared = prepared
        self._record = record
        self._failed_checkers = {verdict.checker for verdict in verdicts}
        self._keys = keys
        self._first_event_at, self._last_event_at = period
        self._culprit = culprit
        self._deadline = deadline
        self._check_limits = check_limits

    def fails(self, faults: Sequence[Fault], noise: Noise | None = None) -> bool:
        """Return whether a rerun with these faults and this noise has the same failure."""
        self._check_limits()
        events, summary = run_variant(self._prepared, faults, noise, self._last_event_at + OVERRUN_NS)
        # No checker failed, so look for the same crash or broken invariant.
        if not self._failed_checkers:
            failure = next(inner_failures(self._record.crashes, self._record.findings), None)
            return failure is not None and any(map(failure.is_same, inner_failures(summary.crashes, summary.findings)))
        history = History.from_events(_events_on_keys(events, self._keys))
        # Without noise, require the same wrong response. With noise the operations differ, so any violation counts.
        if noise is None and self._culprit is not None and not _has_same_response(history, self._culprit):
            return False
        budget = Budget(max(0.1, min(CHECK_TIMEOUT_SECONDS, self._deadline - monotonic())))
        checkers = (
            GuardedChecker(checker)
            for checker in self._prepared.workload.checkers
            if checker.name in self._failed_checkers
        )
        return any(next(stages(checker, history, budget)).validity is Validity.INVALID for checker in checkers)

    def fails_at_least(self, count: int, faults: Sequence[Fault], since: int) -> bool:
        """Return whether at least `count` reruns of a sample fail when their randomness is reseeded at time `since`."""
        failures = 0
        for seed in range(1, SAMPLE_SIZE + 1):
            failures += self.fails(faults, Noise(since, seed))
            remaining = SAMPLE_SIZE - seed
            if failures >= count or failures + remaining < count:
                break
        return failures >= count

    def requires(self, effect: Effect) -> bool | None:
        """Return whether the failure requires a fault.

        False: it also fails without the fault. True: at least half of the reseeded reruns fail with it, but not without
        it. None: this exact run needs the fault, but reseeded reruns fail too rarely to tell.
        """
        faults = self._prepared.plan.faults
        since = max(effect.started or 0, self._first_event_at)
        without = tuple(fault for fault in faults if fault.unit != effect.unit)
        half = SAMPLE_SIZE // 2
        if self.fails_at_least(half, without, since):
            return False
        if self.fails_at_least(half, faults, since):
            return True
        return False if self.fails(without) else None

    def point_of_no_return(self, times: Sequence[int]) -> int | None:
        """Bisect for the first of these times after which nearly every reseeded rerun fails.

        Return None if there is no such time, or if nearly every rerun fails even when reseeded from the start.
        """
        first = 0
        end = len(times)
        while first < end:
            middle = (first + end) // 2
            # Reseed 1 ns later, so that the event at this time is unchanged.
            if self.fails_at_least(NEARLY_ALL, self._prepared.plan.faults, times[middle] + 1):
                end = middle
            else:
                first = middle + 1
        if first == len(times) or (first == 0 and self.fails_at_least(NEARLY_ALL, self._prepared.plan.faults, 0)):
            return None
        return times[first]


def _has_same_response(history: History, culprit: Operation) -> bool:
    """Return whether the same operation got the same response."""
    return any(
        (op.index, op.f, op.key, op.output) == (culprit.index, culprit.f, culprit.key, culprit.output)
        for op in history.operations
    )


def _events_on_keys(events: Sequence[Event], keys: Collection[Value]) -> Sequence[Event]:
    """Drop the events of operations on other keys. If `keys` is empty, keep all events."""
    chosen = {event.operation for event in events if isinstance(event, Invocation) and event.key in keys}
    return [
        event
        for event in events
        if not keys or not isinstance(event, Invocation | Completion) or event.operation in chosen
    ]
