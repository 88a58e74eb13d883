"""Thread suspension: one thread of a server is suspended while the others keep running."""

from splitbrain.nemesis import search_tuning
from splitbrain.reports.metrics.search_cost import SearchCost

from ...setup.setup import Setup
from .. import sizes
from ..search_strategy import PlannedRun, SearchState, SearchStrategy
from .planning import can_stall, with_suspension_plan
from .run import SuspensionRun


class ThreadSuspension(SearchStrategy):
    label = "thread suspension"
    search_run = SuspensionRun

    def applies(self, setup: Setup) -> bool:
        return can_stall(setup)

    def plan_run(self, setup: Setup, state: SearchState) -> PlannedRun:
        chosen = sizes.for_random_run(setup, state.earlier_runs, state.fixed)
        points = state.ledger.stalls
        # A kill after a suspension (*stall*) can expose damage only if servers write files (`has_sites`). It erases
        # damage in memory, so one run in WITHOUT_KILLS kills only after checkpoints.
        ends_with_kills = state.ledger.has_sites and state.earlier_runs % search_tuning.WITHOUT_KILLS > 0
        test = with_suspension_plan(setup.with_changes(**chosen), points, ends_with_kills=ends_with_kills)
        return PlannedRun(test, SearchCost("stall", tuple(chosen.items())), tuple(sorted(points.unlocalized)))
