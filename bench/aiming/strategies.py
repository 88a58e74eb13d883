"""The table of search strategies. A search starts them in this order."""

from typing import Final

from splitbrain.reports.effort import RunKind

from .churn_strategy import QuorumChurn
from .crash_point_strategy import CrashPointInjection
from .random_strategy import RandomFaults
from .search_strategy import SearchStrategy
from .suspension_strategy import ThreadSuspension

STRATEGIES: Final[dict[RunKind, SearchStrategy]] = {
    "aimed": CrashPointInjection(),
    "drawn": RandomFaults(),
    "walk": QuorumChurn(),
    "stall": ThreadSuspension(),
}
