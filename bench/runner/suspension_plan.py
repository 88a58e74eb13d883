"""Validates, runs and describes a plan with thread suspension."""

from splitbrain.errors import UsageError
from splitbrain.nemesis.plan import Plan

from .plan_kind import PlanKind
from .prepared_run import PreparedRun


class StallPlan(PlanKind):
    def validate(self, prepared: PreparedRun) -> None:
        if not prepared.system.fault_model.traced:
            raise UsageError("thread suspension requires an external program in simulated mode: use --mode simulated")

    def describe(self, plan: Plan, scheduled: str) -> str:
        return f"{scheduled}, with thread suspension" if plan.faults else "thread suspension"
