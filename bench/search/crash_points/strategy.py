"""Crash-point injection: servers are stopped at the file system calls that were tried least."""

from collections.abc import Mapping
from typing import Any

from splitbrain.nemesis.search_tuning import BRIEF_FAULTS, BRIEF_MOVES
from splitbrain.reports.metrics.search_cost import SearchCost

from ...definition.test import Test
from ..coverage_table import CoverageTable
from ..risky_settings import aim_of, with_aim
from ..search_strategy import PlannedRun, SearchState, SearchStrategy
from .planning import first_aim, with_crash_point_plan
from .run import CrashPointRun


class CrashPointInjection(SearchStrategy):
    label = "crash-point injection"
    search_run = CrashPointRun

    def applies(self, test: Test) -> bool:
        return first_aim(test) is not None

    def plan_run(self, test: Test, state: SearchState) -> PlannedRun:
        test = _planned(test, state.crash_points, enlarges_values=state.variant.large_values)
        if state.variant.is_brief and aim_of(test).enlarges_values:
            moves = tuple(move for move in aim_of(test).moves if move in BRIEF_MOVES)
            test = with_aim(test, moves=("fill", *moves), most=BRIEF_FAULTS)
        return PlannedRun(test, SearchCost("aimed"), tuple(sorted(state.crash_points.unlocalized)))

    def replan(self, test: Test, stored_plan: Mapping[str, Any]) -> Test:
        return _planned(test, CoverageTable(runs=1))  # A first run would omit the expensive moves.


def _planned(test: Test, table: CoverageTable, *, enlarges_values: bool = False) -> Test:
    aim = first_aim(test)
    assert aim is not None
    return with_crash_point_plan(test, aim, table, enlarges_values=enlarges_values)
