"""Dense walks: many short simulations of Python nodes, of which only a failing one becomes a run."""

from msgspec.structs import replace

from splitbrain.reports.metrics.search_cost import SearchCost

from ...definition.test import Test
from ...dense.planning import supports_walks
from .. import sizes
from ..churn.planning import supports_churn
from ..search_strategy import PlannedRun, SearchState, SearchStrategy
from .run import DenseRun


class DenseWalks(SearchStrategy):
    label = "dense walks"
    search_run = DenseRun

    def applies(self, test: Test) -> bool:
        return supports_churn(test) and supports_walks(test)

    def plan_run(self, test: Test, state: SearchState) -> PlannedRun:
        chosen = sizes.with_servers(test, state.variant.servers, state.fixed)
        return PlannedRun(replace(test, **chosen), SearchCost("dense", tuple(chosen.items())))
