"""Runs one walk, and decides whether its failure needs a jump of a clock that the system may rely on."""

from collections.abc import Iterator

from msgspec.structs import replace

from splitbrain.reports.model import reason_codes

from ...definition.test import Test
from ...pipeline.run import RunResult
from ...runner.walks.faults import CLOCK_JUMP, NO_JUMP
from ...shrinking.step_passes import shorter_walks
from ..churn.run import ChurnRun


class WalkRun(ChurnRun):
    label = "walks"

    def _shorter_tests(self, result: RunResult) -> Iterator[Test]:
        return shorter_walks(result)

    def _record_coverage(self, first: RunResult) -> RunResult:
        self.effort = replace(self.effort, steps=len(first.timing.steps))
        return super()._record_coverage(first)

    def _decide(self, result: RunResult) -> None:
        if result.record.reason_code != reason_codes.CLOCK_JUMP:
            super()._decide(result)
            return
        self._set_result(result)
        control = self._investigation.control(_without_jumps(result.test))
        if control.found_by:
            super()._decide(control)
        else:
            self._avoid(CLOCK_JUMP)
            self._conclude(result)


def _without_jumps(test: Test) -> Test:
    assert test.plan is not None
    steps = []
    for step in test.plan.combined:
        fault, *also = (NO_JUMP if name == CLOCK_JUMP else name for name in step.faults)
        steps.append(replace(step, fault=fault, also=tuple(also)))
    return replace(test, plan=replace(test.plan, combined=tuple(steps)))
