"""Random faults: the seed determines the fault schedule (nemesis/planning/planner.py).

Some runs also get *stalls* (thread suspensions). Only the failures of those runs are *localized*: rerun with
fewer stalls, to find the code location at which a suspension causes the failure.
"""

from splitbrain.nemesis import search_tuning
from splitbrain.reports.metrics.search_cost import SearchCost

from ..definition.test import Test
from ..setup.setup import Setup
from . import sizes
from .resized_run import ResizedRun
from .search_strategy import PlannedRun, SearchState, SearchStrategy
from .suspension.planning import with_background_stalls


class RandomFaults(SearchStrategy):
    label = "random faults"
    search_run = ResizedRun

    def applies(self, setup: Setup) -> bool:
        return True

    def plan_run(self, setup: Setup, state: SearchState) -> PlannedRun:
        # Vary the sizes of the test, such as its client count, except those named in `state.fixed`.
        chosen = sizes.for_random_run(setup, state.earlier_runs, state.fixed, state.variant.servers)
        setup = setup.with_changes(**chosen)
        test = with_background_stalls(setup) if _adds_stalls(setup.test, state) else setup.test
        # Do not try again to localize the failures for which no location was found.
        skip_localization = tuple(sorted(state.ledger.stalls.unlocalized))
        return PlannedRun(test, SearchCost("drawn", tuple(chosen.items())), skip_localization)


def _adds_stalls(test: Test, state: SearchState) -> bool:
    """Always if the user asks for stalls. Otherwise in every second run, once thread suspension has worked."""
    # The ledger has the strategies of this search (`kinds`), those that proved unsuitable for the system (`avoided`),
    # and the results of thread suspension so far (`stalls`).
    ledger = state.ledger
    if "stall" in ledger.kinds and "stall" in test.faults:
        return True
    has_worked = ledger.stalls.runs > 0 and "stall" not in ledger.avoided
    is_past_stall_free_runs = state.earlier_runs >= search_tuning.PLAIN_RUNS
    return has_worked and is_past_stall_free_runs and state.earlier_runs % 2 == 0
