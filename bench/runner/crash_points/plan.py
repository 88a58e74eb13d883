"""Validates, runs and describes a plan with crash-point injection."""

from collections.abc import Sequence

from splitbrain.errors import UsageError
from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.plan import Plan
from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import System

from ...definition.test import Test
from ...definition.workload import Calls, Workload
from ..plan_kind import PlanKind, Steering
from ..prepared_run import PreparedRun
from ..requests.read_only import reads_of
from .controller import CrashPointController
from .requests import CrashPointRequests


class CrashPointPlan(PlanKind):
    def validate(self, prepared: PreparedRun) -> None:
        if not prepared.system.fault_model.traced:
            raise UsageError(
                "crash-point injection requires an external program in simulated mode: use --mode simulated"
            )

    def steering(self, test: Test, system: System, workload: Workload, calls: Calls, plan: Plan) -> Steering:
        assert plan.aim is not None
        pace = max(search_tuning.REQUEST_INTERVAL_NS, workload.pace(test))
        requests = CrashPointRequests(
            calls.faults, reads_of(workload, calls), pace, stream(test.seed, "workload", "pace")
        )
        controller = CrashPointController(test, plan.aim, system.fault_model, requests, first_unit=len(plan.faults))
        return Steering(controller, selector=controller.selector)

    def describe(self, plan: Plan, scheduled: str) -> str:
        return "crash-point injection"

    def relative_length(self, plan: Plan, original: Plan, effects: Sequence[Effect]) -> float:
        assert plan.aim is not None
        # The plan's limit on crash-point faults, relative to their number in the original run.
        return plan.aim.most / max(1, sum(effect.place is not None for effect in effects))
