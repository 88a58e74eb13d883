"""Quorum churn: the majority keeps changing in the middle of a protocol. `Plan.walk` has its steps."""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from splitbrain.nemesis import search_tuning
from splitbrain.reports.metrics.search_cost import SearchCost

from ...definition.test import Test
from ...runner.preparation import resolve
from .. import sizes
from ..crash_points.planning import is_traced
from ..search_strategy import PlannedRun, SearchState, SearchStrategy
from .planning import supports_churn, with_churn_plan
from .run import ChurnRun


class QuorumChurn(SearchStrategy):
    search_run = ChurnRun

    def applies(self, test: Test) -> bool:
        return supports_churn(test)

    def plan_run(self, test: Test, state: SearchState) -> PlannedRun:
        chosen = sizes.for_churn(test, state.earlier_runs, state.fixed)
        scenes = min(search_tuning.MAX_SCENES, search_tuning.FIRST_SCENES * (state.earlier_runs + 1))
        has_triggers = _uses_triggers(test, state.earlier_runs)
        if has_triggers and "timeout" not in state.fixed:
            # A write to an isolated leader can be acknowledged only two elections later.
            chosen["timeout"] = search_tuning.TRIGGERED_TIMEOUT * test.timeout
        test = with_churn_plan(replace(test, **chosen), scenes, has_triggers=has_triggers)
        return PlannedRun(test, SearchCost("walk", tuple(chosen.items())), tuple(sorted(state.ledger.churn_failures)))

    def replan(self, test: Test, stored_plan: Mapping[str, Any]) -> Test:
        # A stored step omits default values, so it has `ends_at` only if it uses a trigger.
        has_triggers = is_traced(test) and any("ends_at" in scene for scene in stored_plan["walk"])
        if has_triggers and "timeout" not in sizes.explicit_sizes(test):
            test = replace(test, timeout=search_tuning.TRIGGERED_TIMEOUT * test.timeout)
        return with_churn_plan(test, search_tuning.MAX_SCENES, has_triggers=has_triggers)


def _uses_triggers(test: Test, earlier_runs: int) -> bool:
    """Whether this run's steps wait for elections and commits, instead of a random number of packets."""
    if resolve(test)[0].lab:
        return False
    offset = earlier_runs - search_tuning.FIRST_TRIGGERED
    return (
        test.rules.has_walk_triggers and is_traced(test) and offset >= 0 and offset % search_tuning.TRIGGERED_EVERY == 0
    )
