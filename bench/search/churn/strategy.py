"""Quorum churn: the majority keeps changing in the middle of a protocol. `Plan.walk` has its steps."""

from msgspec.structs import replace

from splitbrain.nemesis import search_tuning
from splitbrain.reports.metrics.search_cost import SearchCost

from ...definition.test import Test
from .. import sizes
from ..search_strategy import PlannedRun, SearchState, SearchStrategy
from .planning import supports_churn, with_churn_plan
from .run import ChurnRun


class QuorumChurn(SearchStrategy):
    label = "quorum churn"
    search_run = ChurnRun

    def applies(self, test: Test) -> bool:
        return supports_churn(test)

    def plan_run(self, test: Test, state: SearchState) -> PlannedRun:
        chosen = sizes.for_churn(test, state.variant.servers, state.fixed)
        scenes = min(search_tuning.MAX_SCENES, search_tuning.FIRST_SCENES * (state.earlier_runs + 1))
        has_triggers = state.variant.triggers
        if has_triggers and "timeout" not in state.fixed:
            # A write to an isolated leader can be acknowledged only two elections later.
            chosen["timeout"] = search_tuning.TRIGGERED_TIMEOUT * test.timeout
        test = with_churn_plan(
            replace(test, **chosen), scenes, has_triggers=has_triggers, diverges=state.variant.diverges
        )
        return PlannedRun(test, SearchCost("walk", tuple(chosen.items())), tuple(sorted(state.ledger.churn_failures)))
