"""The interface between a search and its strategies. strategies.py has their table."""

from abc import ABC, abstractmethod
from collections.abc import Collection
from dataclasses import dataclass

from splitbrain.reports.metrics.search_cost import SearchCost

from ..definition.test import Test
from ..setup.setup import Setup
from .cost_accounting import WorkLedger
from .coverage_table import CoverageTable
from .rotation import Variant
from .search_run import SearchRun


@dataclass(frozen=True)
class SearchState:
    """The knowledge from which a strategy plans its next run."""

    variant: Variant
    earlier_runs: int
    """The number of earlier runs of this strategy."""
    fixed: Collection[str]
    """The sizes of the test that must not change."""
    ledger: WorkLedger  # the work of each strategy so far, and the suspension points tried
    crash_points: CoverageTable


@dataclass(frozen=True)
class PlannedRun:
    """A planned run. Failures with the `skip_localization` keys are not localized, because an earlier one was."""

    test: Test
    effort: SearchCost  # the strategy's name, and the sizes that it chose
    skip_localization: tuple[str, ...] = ()

    @property
    def needs_search_run(self) -> bool:
        """Whether the strategy must execute it. A run that only has random faults is executed like any other."""
        return self.test.plan is not None or self.effort.kind != "drawn" or "servers" in dict(self.effort.sizes)


class SearchStrategy(ABC):
    label: str
    """Its name in messages."""
    search_run: type[SearchRun]
    """Runs a plan of this strategy, with the reruns that confirm and localize a failure."""

    @abstractmethod
    def applies(self, setup: Setup) -> bool:
        """Whether the system and the user's options allow this strategy."""

    @abstractmethod
    def plan_run(self, setup: Setup, state: SearchState) -> PlannedRun:
        """Plan a run from the test with its seed."""
