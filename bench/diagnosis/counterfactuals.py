"""Repeats a failed run with other faults or other delays, to see whether it still fails."""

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

from ..checking.guarded_checker import Guarded
from ..runner.preparation import PreparedRun
from .rerun import Noise, varied

DRAWS: Final = 16
"""With how much different noise a run is tried."""

NEARLY_ALL: Final = 15
"""In how many draws a run has to fail to be called lost."""

AFTER: Final = 100_000_000
"""For how long after the violation a run goes on, in nanoseconds: all may come a little later in it."""

SECONDS: Final = 10.0
"""How long the judgement of one such run may take."""


class Counterfactuals:
    """Repeats a run up to a little after what is told of it happened.

    `verdicts` are those that were invalid, `keys` the keys that they are about, all if there are none. `told` is from
    when to when the story goes (nanoseconds), `culprit` the operation with the wrong answer, if one is known. `wait` is
    called before each run, and may raise to end it all. `until` is when time is over, by the monotonic clock.
    """

    def __init__(
        self,
        prepared: PreparedRun,
        record: RunRecord,
        verdicts: Sequence[Verdict],
        keys: Collection[Value],
        told: tuple[int, int],
        culprit: Operation | None,
        until: float,
        wait: Callable[[], None],
    ) -> None:
        self._prepared = prepared
        self._record = record
        self._wrong = {verdict.checker for verdict in verdicts}
        self._keys = keys
        self._first, self._last = told
        self._culprit = culprit
        self._until = until
        self._wait = wait

    def fails(self, faults: Sequence[Fault], noise: Noise | None = None) -> bool:
        """Whether the run goes wrong in the same way."""
        self._wait()
        events, summary = varied(self._prepared, faults, noise, self._last + AFTER)
        if not self._wrong:
            failure = next(inner_failures(self._record.crashes, self._record.findings), None)
            return failure is not None and any(map(failure.is_same, inner_failures(summary.crashes, summary.findings)))
        history = History.from_events(_about(events, self._keys))
        if noise is None and self._culprit is not None and not _answers_again(history, self._culprit):
            return False
        budget = Budget(max(0.1, min(SECONDS, self._until - monotonic())))
        checkers = (Guarded(checker) for checker in self._prepared.workload.checkers if checker.name in self._wrong)
        return any(next(stages(checker, history, budget)).validity is Validity.INVALID for checker in checkers)

    def at_least(self, most: int, faults: Sequence[Fault], since: int) -> bool:
        """Whether so many of the runs fail in which chance decides anew from a time on."""
        failed = 0
        for draw in range(DRAWS):
            failed += self.fails(faults, Noise(since, draw + 1))
            if failed >= most or failed + DRAWS - draw - 1 < most:
                break
        return failed >= most

    def takes(self, effect: Effect) -> bool | None:
        """Whether a run takes a fault to fail. None if only this very run does: with other noise it fails seldom."""
        faults, since = self._prepared.plan.faults, max(effect.started or 0, self._first)
        without = tuple(fault for fault in faults if fault.unit != effect.unit)
        half = DRAWS // 2
        if self.at_least(half, without, since):
            return False
        if self.at_least(half, faults, since):
            return True
        return False if self.fails(without) else None

    def lost_since(self, moments: Sequence[int]) -> int | None:
        """The first of these moments after which nearly every run fails.

        None if chance decides up to the last one, or if nearly every run fails from its start.
        """
        first, end = 0, len(moments)
        while first < end:
            middle = (first + end) // 2
            if self.at_least(NEARLY_ALL, self._prepared.plan.faults, moments[middle] + 1):
                end = middle
            else:
                first = middle + 1
        if first == len(moments) or (first == 0 and self.at_least(NEARLY_ALL, self._prepared.plan.faults, 0)):
            return None
        return moments[first]


def _answers_again(history: History, culprit: Operation) -> bool:
    """Whether the same operation has got the same answer."""
    return any(
        (each.index, each.f, each.key, each.output) == (culprit.index, culprit.f, culprit.key, culprit.output)
        for each in history.operations
    )


def _about(events: Sequence[Event], keys: Collection[Value]) -> Sequence[Event]:
    """The operations on these keys; all where there are none."""
    chosen = {each.operation for each in events if isinstance(each, Invocation) and each.key in keys}
    return [
        each for each in events if not keys or not isinstance(each, Invocation | Completion) or each.operation in chosen
    ]
