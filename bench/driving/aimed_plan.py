"""Validates, runs and describes a plan with crash-point injection."""

from collections.abc import Sequence

from splitbrain.errors import UsageError
from splitbrain.nemesis.aiming import tuning
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.plan import Plan
from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import System

from ..definition.test import Test
from ..definition.workload import Calls, Workload
from .aimed_course import AimedCourse
from .aimed_requests import AimedRequests
from .only_reads import reads_of
from .plan_kind import PlanKind, Steering
from .preparation import Prepared


class AimedPlan(PlanKind):
    def validate(self, prepared: Prepared) -> None:
        if not prepared.system.fault_model.traced:
            raise UsageError(
                "crash-point injection requires an external program in simulated mode: use --mode simulated"
            )

    def steering(self, test: Test, system: System, workload: Workload, calls: Calls, plan: Plan) -> Steering:
        assert plan.aim is not None
        pace = max(tuning.SLOW, workload.pace(test))
        requests = AimedRequests(calls.faults, reads_of(workload, calls), pace, stream(test.seed, "workload", "pace"))
        course = AimedCourse(test, plan.aim, system.fault_model, requests, first=len(plan.faults))
        return Steering(course, aimer=course.aimer)

    def describe(self, plan: Plan, scheduled: str) -> str:
        return "crash-point injection"

    def relative_length(self, plan: Plan, original: Plan, effects: Sequence[Effect]) -> float:
        assert plan.aim is not None
        return plan.aim.most / max(1, sum(each.place is not None for each in effects))
