"""Quorum churn: the majority keeps changing in the middle of a protocol. Its plan is a *walk* of *scenes*."""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from splitbrain.nemesis.aiming import tuning
from splitbrain.reports.effort import Effort

from ..definition.test import Test
from . import sizes
from .aims import is_traced
from .search_strategy import SearchState, SearchStrategy, Turn
from .walk_run import WalkRun
from .walks import can_walk, walking


class QuorumChurn(SearchStrategy):
    search_run = WalkRun

    def applies(self, test: Test) -> bool:
        return can_walk(test)

    def next_turn(self, test: Test, state: SearchState) -> Turn:
        chosen = sizes.of_walk(test, state.earlier, state.fixed)
        scenes = min(tuning.MOST_SCENES, tuning.FIRST_SCENES * (state.earlier + 1))
        has_triggers = _is_triggered_turn(test, state.earlier)
        if has_triggers and "timeout" not in state.fixed:
            chosen["timeout"] = tuning.TRIGGERED_TIMEOUT * test.timeout
        test = walking(replace(test, **chosen), scenes, has_triggers=has_triggers)
        return Turn(test, Effort("walk", tuple(chosen.items())), tuple(sorted(state.ledger.failures_of_walks)))

    def renewed(self, test: Test, stored_plan: Mapping[str, Any]) -> Test:
        has_triggers = is_traced(test) and any("ends_at" in scene for scene in stored_plan["walk"])
        if has_triggers and "timeout" not in sizes.given(test):
            test = replace(test, timeout=tuning.TRIGGERED_TIMEOUT * test.timeout)
        return walking(test, tuning.MOST_SCENES, has_triggers=has_triggers)


def _is_triggered_turn(test: Test, earlier: int) -> bool:
    offset = earlier - tuning.FIRST_TRIGGERED
    return test.rules.has_walk_triggers and is_traced(test) and offset >= 0 and offset % tuning.TRIGGERED_EVERY == 0
