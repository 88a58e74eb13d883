"""Crash-point injection: servers are stopped at the file system calls that were tried least."""

from collections.abc import Mapping
from typing import Any

from splitbrain.reports.effort import Effort

from ..definition.test import Test
from .aimed_run import AimedRun
from .aims import aimed, first_aim
from .search_strategy import SearchState, SearchStrategy, Turn
from .site_table import SiteTable


class CrashPointInjection(SearchStrategy):
    search_run = AimedRun
    has_risky_moves = True

    def applies(self, test: Test) -> bool:
        return first_aim(test) is not None

    def next_turn(self, test: Test, state: SearchState) -> Turn:
        return Turn(_planned(test, state.crash_points), Effort("aimed"), tuple(sorted(state.crash_points.unplaced)))

    def renewed(self, test: Test, stored_plan: Mapping[str, Any]) -> Test:
        return _planned(test, SiteTable(runs=1))


def _planned(test: Test, table: SiteTable) -> Test:
    aim = first_aim(test)
    assert aim is not None
    return aimed(test, aim, table)
