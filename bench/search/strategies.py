"""The table of search strategies. A search starts them in this order."""

from typing import Final

from splitbrain.reports.metrics.search_cost import RunKind

from .churn.strategy import QuorumChurn
from .crash_points.strategy import CrashPointInjection
from .random_strategy import RandomFaults
from .search_strategy import SearchStrategy
from .suspension.strategy import ThreadSuspension

STRATEGIES: Final[dict[RunKind, SearchStrategy]] = {
    "aimed": CrashPointInjection(),
    "drawn": RandomFaults(),
    "walk": QuorumChurn(),
    "stall": ThreadSuspension(),
}
