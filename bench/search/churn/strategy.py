"""Quorum churn: the majority keeps changing in the middle of a protocol. `Plan.walk` has its steps."""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from splitbrain.nemesis import search_tuning
from splitbrain.reports.metrics.search_cost import SearchCost

from ...definition.test import Test
from .. import sizes
from ..crash_points.planning import is_traced
from ..search_strategy import PlannedRun, SearchState, SearchStrategy
from .planning import can_walk, walking
from .run import WalkRun


class QuorumChurn(SearchStrategy):
    search_run = WalkRun

    def applies(self, test: Test) -> bool:
        return can_walk(test)

    def next_turn(self, test: Test, state: SearchState) -> PlannedRun:
        chosen = sizes.of_walk(test, state.earlier, state.fixed)
        scenes = min(search_tuning.MOST_SCENES, search_tuning.FIRST_SCENES * (state.earlier + 1))
        has_triggers = _is_triggered_turn(test, state.earlier)
        if has_triggers and "timeout" not in state.fixed:
            chosen["timeout"] = search_tuning.TRIGGERED_TIMEOUT * test.timeout
        test = walking(replace(test, **chosen), scenes, has_triggers=has_triggers)
        return PlannedRun(
            test, SearchCost("walk", tuple(chosen.items())), tuple(sorted(state.ledger.failures_of_walks))
        )

    def renewed(self, test: Test, stored_plan: Mapping[str, Any]) -> Test:
        has_triggers = is_traced(test) and any("ends_at" in scene for scene in stored_plan["walk"])
        if has_triggers and "timeout" not in sizes.given(test):
            test = replace(test, timeout=search_tuning.TRIGGERED_TIMEOUT * test.timeout)
        return walking(test, search_tuning.MOST_SCENES, has_triggers=has_triggers)


def _is_triggered_turn(test: Test, earlier_runs: int) -> bool:
    offset = earlier_runs - search_tuning.FIRST_TRIGGERED
    return (
        test.rules.has_walk_triggers and is_traced(test) and offset >= 0 and offset % search_tuning.TRIGGERED_EVERY == 0
    )
