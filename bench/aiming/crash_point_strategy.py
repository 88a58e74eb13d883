"""Crash-point injection: servers are stopped at the file system calls that were tried least."""

from collections.abc import Mapping, Sequence
from typing import Any

from splitbrain.errors import UsageError
from splitbrain.nemesis.aiming import tuning
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.effort import Effort
from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import System

from ..definition.test import Test
from ..definition.workload import Calls, Workload
from ..driving.aimed_course import AimedCourse
from ..driving.aimed_requests import AimedRequests
from ..driving.only_reads import reads_of
from ..driving.preparation import Prepared
from ..driving.strategy import Steering
from .aimed_run import AimedRun
from .aims import aimed, first_aim
from .search_strategy import SearchState, SearchStrategy, Turn
from .site_table import SiteTable


class CrashPointInjection(SearchStrategy):
    search_run = AimedRun
    has_risky_moves = True

    def applies(self, test: Test) -> bool:
        return first_aim(test) is not None

    def next_turn(self, test: Test, state: SearchState) -> Turn:
        return Turn(_planned(test, state.crash_points), Effort("aimed"), tuple(sorted(state.crash_points.unplaced)))

    def renewed(self, test: Test, stored_plan: Mapping[str, Any]) -> Test:
        return _planned(test, SiteTable(runs=1))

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


def _planned(test: Test, table: SiteTable) -> Test:
    aim = first_aim(test)
    assert aim is not None
    return aimed(test, aim, table)
