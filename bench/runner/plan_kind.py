"""The interface through which the runner executes each search strategy's plan, and the table of implementations.

The stored strategy names are "aimed" (crash-point injection), "walk", "stall" (thread suspension) and "drawn" (random
faults).
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.injection.moments import Moments
from splitbrain.nemesis.injection.point_selector import PointSelector
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.metrics.search_cost import RunKind
from splitbrain.support.loading import resolve
from splitbrain.systems.system import System

from ..definition.test import Test
from ..definition.workload import Calls, Workload
from .controllers.stepped import SteppedController
lazy from .prepared_run import PreparedRun

PLAN_KINDS: Final[dict[RunKind, str]] = {
    "aimed": "splitbrain.bench.runner.crash_points.plan:CrashPointPlan",
    "walk": "splitbrain.bench.runner.walk_plan:WalkPlan",
    "stall": "splitbrain.bench.runner.suspension_plan:StallPlan",
}
"""The classes are loaded late, because a run with random faults needs none."""


class Steering(NamedTuple):
    """A controller that chooses faults and requests during the run, and the observers that the runtime must notify."""

    controller: SteppedController
    selector: PointSelector | None = None
    moments: Moments | None = None


class PlanKind:
    """How a plan is run. The defaults apply to a plain fault schedule."""

    guards_keys = True
    """Whether keys are protected from writes after a fault, until every server was read (requests/key_guard.py)."""

    def validate(self, prepared: PreparedRun) -> None:
        """Raises UsageError if the plan does not fit the test."""

    def steering(self, test: Test, system: System, workload: Workload, calls: Calls, plan: Plan) -> Steering | None:
        """None if the run follows the plan's fault schedule."""
        return None

    def describe(self, plan: Plan, scheduled: str) -> str:
        """The faults for the header of a run. `scheduled` describes the fault schedule."""
        return scheduled

    def relative_length(self, plan: Plan, original: Plan, effects: Sequence[Effect]) -> float | None:
        """The length of a shortened plan relative to the original run. None if the requests determine it."""
        return None


def plan_kind(plan: Plan) -> PlanKind:
    name = strategy_name(plan)
    return resolve(PLAN_KINDS[name])() if name in PLAN_KINDS else PlanKind()


def strategy_name(plan: Plan | None) -> RunKind:
    if plan is None or not (plan.stalls or plan.chooses_faults):
        return "drawn"
    return "stall" if plan.stalls else "aimed" if plan.aim else "walk"
