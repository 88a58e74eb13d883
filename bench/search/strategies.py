"""The table of search strategies. Of those that are equally far behind their share, the first runs next."""

from typing import Final

from splitbrain.nemesis.plan import Plan
from splitbrain.reports.metrics.search_cost import RunKind, SearchCost
from splitbrain.reports.model.reason_codes import LARGE_VALUES, SKIPPED_TIME

from ..definition.choices import chosen_sizes, stands_for_walks
from ..definition.test import Test
from .crash_points.strategy import CrashPointInjection
from .random_strategy import RandomFaults
from .resized_run import ResizedRun
from .search_run import SearchRun
from .search_strategy import SearchStrategy
from .suspension.strategy import ThreadSuspension
from .walks import Walks

STRATEGIES: Final[dict[RunKind, SearchStrategy]] = {
    "walk": Walks(),
    "aimed": CrashPointInjection(),
    "drawn": RandomFaults(),
    "stall": ThreadSuspension(),
}


def search_run_of(test: Test, effort: SearchCost | None) -> type[SearchRun]:
    """Return the class that executes a planned run. Its plan shows the strategy, but walks are drawn by their run."""
    draws_walks = effort is not None and effort.kind == "walk"
    return STRATEGIES["walk" if draws_walks else strategy_name(test.plan)].search_run


def strategy_name(plan: Plan | None) -> RunKind:
    """Return the stored name of a plan's strategy, such as "aimed" for crash-point injection."""
    if plan is None or not (plan.stalls or plan.chooses_faults):
        return "drawn"
    return "stall" if plan.stalls else "aimed" if plan.aim else "walk"


def controls_of(test: Test) -> type[SearchRun] | None:
    """Return the class that runs a stored test with its control runs, or None if it needs none."""
    if stands_for_walks(test):
        return STRATEGIES["walk"].search_run
    if LARGE_VALUES in test.chosen or SKIPPED_TIME in test.chosen:
        return STRATEGIES["aimed"].search_run
    return ResizedRun if chosen_sizes(test) else None
