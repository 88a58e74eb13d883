"""The table of search strategies. A search starts them in this order."""

from typing import Final

from splitbrain.reports.metrics.search_cost import RunKind, SearchCost

from ..definition.test import Test
from ..runner.plan_kind import strategy_name
from .churn.strategy import QuorumChurn
from .crash_points.strategy import CrashPointInjection
from .dense.strategy import DenseWalks
from .random_strategy import RandomFaults
from .search_run import SearchRun
from .search_strategy import SearchStrategy
from .suspension.strategy import ThreadSuspension

STRATEGIES: Final[dict[RunKind, SearchStrategy]] = {
    "aimed": CrashPointInjection(),
    "drawn": RandomFaults(),
    "walk": QuorumChurn(),
    "dense": DenseWalks(),
    "stall": ThreadSuspension(),
}


def search_run_of(test: Test, effort: SearchCost | None) -> type[SearchRun]:
    """Return the class that executes a planned run. Its plan shows the strategy, except for dense walks."""
    is_dense = effort is not None and effort.kind == "dense"
    return STRATEGIES["dense" if is_dense else strategy_name(test.plan)].search_run
