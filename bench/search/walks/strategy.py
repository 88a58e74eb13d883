"""Walks: runs of many short steps. `Plan.narrow` or `Plan.combined` has them."""

from msgspec.structs import replace

from splitbrain.reports.metrics.search_cost import SearchCost

from ...definition.test import Test
from .. import sizes
from ..churn.planning import supports_churn
from ..crash_points.planning import is_traced
from ..search_strategy import PlannedRun, SearchState, SearchStrategy
from .grammar import grammars_of, supports_walks
from .planning import with_combined_walk, with_narrow_walk
from .run import WalkRun


class CombinedWalks(SearchStrategy):
    """Each step interrupts an activity with a fault. They find the bugs that sit where two things meet."""

    label = "combined walks"
    search_run = WalkRun

    def applies(self, test: Test) -> bool:
        return supports_walks(test) and bool(grammars_of(test))

    def plan_run(self, test: Test, state: SearchState) -> PlannedRun:
        ledger = state.ledger
        chosen = sizes.for_walk(test, state.variant.servers, state.fixed)
        test = with_combined_walk(replace(test, **chosen), ledger.pairs, ledger.avoided)
        return PlannedRun(test, SearchCost("combined", tuple(chosen.items())), tuple(sorted(ledger.churn_failures)))


class NarrowWalks(SearchStrategy):
    """The themes of dense walks for external servers. They find the bugs that need several similar elections."""

    label = "narrow walks"
    search_run = WalkRun

    def applies(self, test: Test) -> bool:
        return supports_walks(test) and is_traced(test) and supports_churn(test)

    def plan_run(self, test: Test, state: SearchState) -> PlannedRun:
        chosen = sizes.for_walk(test, state.variant.servers, state.fixed)
        test = with_narrow_walk(replace(test, **chosen), state.variant.theme)
        return PlannedRun(test, SearchCost("narrow", tuple(chosen.items())), tuple(sorted(state.ledger.churn_failures)))
