"""Crash-point injection: servers are stopped at the file system calls that were tried least."""

from splitbrain.nemesis.search_tuning import BRIEF_FAULTS, BRIEF_MOVES
from splitbrain.reports.metrics.search_cost import SearchCost

from ...setup.setup import Setup
from ..risky_settings import TIME_SKIPS, aim_of, with_aim
from ..search_strategy import PlannedRun, SearchState, SearchStrategy
from .planning import first_aim, with_crash_point_plan, with_only_skips
from .run import CrashPointRun


class CrashPointInjection(SearchStrategy):
    label = "crash-point injection"
    search_run = CrashPointRun

    def applies(self, setup: Setup) -> bool:
        return first_aim(setup) is not None

    def plan_run(self, setup: Setup, state: SearchState) -> PlannedRun:
        aim = first_aim(setup)
        assert aim is not None
        test = with_crash_point_plan(setup.test, aim, state.crash_points, enlarges_values=state.variant.large_values)
        if state.variant.is_brief and aim_of(test).enlarges_values:
            moves = tuple(move for move in aim_of(test).moves if move in BRIEF_MOVES)
            test = with_aim(test, moves=("fill", *moves), most=BRIEF_FAULTS)
        if state.variant.clock_fault and TIME_SKIPS not in state.crash_points.avoided:
            test = with_only_skips(test, setup)
        return PlannedRun(test, SearchCost("aimed"), tuple(sorted(state.crash_points.unlocalized)))
