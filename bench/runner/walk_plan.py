"""Validates and describes a plan with a walk. Its controller is in a higher layer: see bench/walks/runners.py."""

from collections.abc import Sequence

from splitbrain.errors import UsageError
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.formatting.text import pluralize

from .plan_kind import PlanKind
from .prepared_run import PreparedRun


class WalkPlan(PlanKind):
    guards_keys = False  # The walker reads each key before it is overwritten.

    def validate(self, prepared: PreparedRun) -> None:
        if not prepared.kind.is_deterministic:
            raise UsageError("a walk requires simulated mode: use --mode simulated")
        if any(fault.outage for fault in prepared.plan.faults):
            raise UsageError("a walk cannot have an outage: remove `outage` from the plan's faults")

    def describe(self, plan: Plan, scheduled: str) -> str:
        return f"a walk of {pluralize(_length(plan), 'step')}"

    def relative_length(self, plan: Plan, original: Plan, effects: Sequence[Effect]) -> float:
        return _length(plan) / _length(original)


def _length(plan: Plan) -> int:
    return max(1, len(plan.steps or plan.hint or plan.walk or plan.narrow or plan.combined))
