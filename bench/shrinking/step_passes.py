"""Proposes shorter versions of a failing narrow or combined walk.

This comes before the passes that pin each fault's time and server, for the reason given in churn_passes.py.
"""

from collections.abc import Iterator, Sequence
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.reports.model.failure import failure_of

from ..definition.test import Test
from ..pipeline.run import RunResult

TAILS: Final = (1, 2, 4, 8)
"""The numbers of last steps that are tried alone. Damage mostly shows within a few steps."""
MAX_SHORT_STEPS: Final = 8
"""A walk of up to this many steps is short enough to try removing each one."""


def shorter_walks(result: RunResult) -> Iterator[Test]:
    """Yield tests with fewer steps than the run, the greatest gain first."""
    failure = failure_of(result)
    if failure is None or len(result.plan.steps) <= 1:
        return
    steps = _steps_until(result, failure.time)
    # A write may be lost many steps before a read shows it.
    suspects = [_steps_until(result, op.completed or op.invoked) for op in failure.operations[:1]]
    for length in TAILS:
        for prefix in (steps, *suspects):
            if length < len(steps):
                yield _with_steps(result, prefix[-length:])
    if len(steps) < len(result.plan.steps):
        yield _with_steps(result, steps)  # A prefix repeats the run exactly.

    size = 1 if len(steps) <= MAX_SHORT_STEPS else len(steps) // 4
    if len(steps) > 1:
        for start in reversed(range(0, len(steps), size)):
            yield _with_steps(result, (*steps[:start], *steps[start + size :]))


def _steps_until(result: RunResult, time: int) -> Sequence[Any]:
    """The steps that had begun by then, and at least the first."""
    return result.plan.steps[: max(1, sum(step.started <= time for step in result.timing.steps))]


def _with_steps(result: RunResult, steps: Sequence[Any]) -> Test:
    field = "narrow" if result.plan.narrow else "combined"
    return replace(result.test, plan=replace(result.plan, **{field: tuple(steps)}))
