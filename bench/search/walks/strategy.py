"""Walks: runs of many short steps. `Plan.narrow` or `Plan.combined` has them."""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.walk_steps import pair_name
from splitbrain.reports.metrics.search_cost import SearchCost

from ...definition.test import Test
from .. import sizes
from ..churn.planning import supports_churn
from ..crash_points.planning import is_traced
from ..search_strategy import PlannedRun, SearchState, SearchStrategy
from .grammar import grammars_of, supports_walks
from .planning import THEMES, with_combined_walk, with_narrow_walk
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

    def replan(self, test: Test, stored_plan: Mapping[str, Any]) -> Test:
        """Prefer the pairs of the stored walk."""
        pairs = (pair_name(step["activity"], step["fault"]) for step in stored_plan["combined"])
        return with_combined_walk(test, dict.fromkeys(pairs, -search_tuning.COMBINED_STEPS))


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

    def replan(self, test: Test, stored_plan: Mapping[str, Any]) -> Test:
        return with_narrow_walk(test, [*THEMES][test.seed % len(THEMES)])
