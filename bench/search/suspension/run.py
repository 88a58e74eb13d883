"""Runs one thread suspension test with its reruns. If it suspends no thread, a run with random faults replaces it."""

from collections.abc import Collection

from msgspec.structs import replace

from splitbrain.nemesis.cluster.suspension_points import STALL
from splitbrain.reports.model.failure import failure_of
from splitbrain.reports.model.pass_rule import permits_pass

from ...definition.test import Test
from ...pipeline.preparation import plan_of
from ...setup.setup import setup_of
from ..search_run import SearchRun
from .localization import likeliest_site, localize_race


class SuspensionRun(SearchRun):
    def execute(self, test: Test) -> None:
        result = self._record_coverage(self._run(test))
        random_test = replace(test, plan=None)
        # Fall back only if suspensions (`stalls`) were the only faults, and the random run would have none.
        has_only_stalls = all(fault.family == "upgrade" for fault in result.plan.faults)
        is_useless = has_only_stalls and not self.coverage.stalled and permits_pass(result.record)
        if is_useless and not plan_of(setup_of(random_test)).stalls:  # The servers have only one thread.
            self._avoid(STALL)
            self.effort = replace(self.effort, kind="drawn")
            result = self._record_coverage(self._run(random_test))
        self._set_result(result)

    def localize(self, skip_localization: Collection[str]) -> None:
        failure = failure_of(self.result)
        if failure is None or not self.result.plan.stalls:
            return
        if failure.key not in skip_localization:
            self._investigation.record(self.result)  # Localization may end with a different anomaly.
            with self._localizing():
                localize_race(self._investigation, self._set_result)
        required_sites = self.result.plan.blamed
        # Later runs skip the `blamed` point, and do not localize an `unplaced` failure again.
        self.coverage = replace(self.coverage, blamed=required_sites, unplaced="" if required_sites else failure.key)

    def guess_location(self) -> None:
        if self.result.found_by:
            self.coverage = replace(self.coverage, suspect=likeliest_site(self.result))
