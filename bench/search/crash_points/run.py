"""Runs one crash-point test, checks whether large values explain its failure, and localizes the crash point.

Large values can break a correct server, so control runs decide whether the failure counts, is ignored or is unknown.
The `witness` is the run that shows which.
"""

from collections.abc import Collection
from dataclasses import replace as changed

from msgspec.structs import replace

from splitbrain.errors import ContractError, UsageError
from splitbrain.reports.model import reason_codes
from splitbrain.reports.model.failure import failure_of, failures_of, faults_before_failure
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.systems.large_values import OPTION

from ...checking.decision import Explanation
from ...checking.runs.expiry import ExpiryDeclarations
from ...definition.choices import with_choices
from ...definition.test import Test
from ...pipeline.run import RunResult
from ...setup.setup import setup_of
from ..refusals import refuses_to_start, refuses_warm_up
from ..risky_settings import LARGE_VALUES, TIME_SKIPS, aim_of, assess_large_values, with_small_values, without_skips
from ..search_run import SearchRun, Witness
from .localization import family_of_last_move, localize_crash_point


class CrashPointRun(SearchRun):
    """Its `coverage` also reports the failure's crash point and the risky moves that the search should avoid."""

    def execute(self, test: Test) -> None:
        result = self._record_coverage(self._first_run(with_choices(test)))
        if result.record.reason_code == reason_codes.SKIPPED_TIME:
            self.coverage = replace(self.coverage, tried=())  # Runs without skips may confirm the failure.
            result = self._without_declared_expiry(result)
        if result.found_by and reason_codes.LARGE_VALUES in result.test.chosen:
            result = self._assess(result)
        self._conclude(result)

    def localize(self, skip_localization: Collection[str]) -> None:
        failure = failure_of(self.result)
        if failure is None:
            return
        if failure.key not in skip_localization and aim_of(self.result.test).most:
            with self._localizing():
                self._set_result(localize_crash_point(self._investigation, self._set_result))
        # `blamed` has the crash points that the failure needs. `only` is set if faults at those points suffice.
        aim = aim_of(self.result.test)
        self.coverage = replace(
            self.coverage,
            blamed=aim.blamed,
            needs_earlier_faults=bool(aim.blamed) and not aim.only,
            unplaced="" if aim.only else failure.key,
            masked_by="" if aim.blamed else family_of_last_move(self.result),
        )

    def guess_location(self) -> None:
        faults = faults_before_failure(self.result)
        if not (self.result.found_by and faults):
            return
        point = next((effect.place for effect in reversed(faults) if effect.place), None)
        follows_move = max(faults, key=lambda effect: effect.started or 0).place is None
        self.coverage = replace(
            self.coverage,
            suspect=point.site if point else "",
            masked_by=family_of_last_move(self.result) if follows_move else "",
        )

    def _first_run(self, test: Test) -> RunResult:
        """Run the test, falling back to small values if the system does not work with large ones."""
        if reason_codes.LARGE_VALUES not in test.chosen:
            return self._run(test)
        try:
            result = self._run(test)
        except (ContractError, UsageError) as error:  # Both come before any fault.
            result = self._run(with_small_values(test))
            is_refusal = refuses_to_start(error) or refuses_warm_up(error)
            self._abandon(result, Witness.at_startup(error, test), Explanation(is_refusal=is_refusal))
            return result
        if result.grade == "valid" or test.requests or not permits_pass(result.record):
            return result
        self._avoid(LARGE_VALUES)
        self._notes.append("a run with large values was inconclusive, so the search continues with small values")
        return self._run(with_small_values(test))

    def _without_declared_expiry(self, result: RunResult) -> RunResult:
        """Ignore an unconfirmed failure that the declaration permits, and return a run without skips in its place.

        Only a stored test has crash points with such skips. It was kept for a failure that expiry did not explain.
        """
        test, record = result.test, result.record
        failed = changed(result, record=replace(record, grade="invalid", sentence=record.unconfirmed_failure))
        is_permitted = all(map(ExpiryDeclarations(setup_of(test)).permits, failures_of(failed)))
        has_crash_points = any(effect.place for effect in faults_before_failure(failed))
        if has_crash_points or not (is_permitted and reason_codes.SKIPPED_TIME in test.chosen):
            return result
        self._avoid(TIME_SKIPS)
        remark = "It follows skipped time, and the declared expiry allows that. The search continues without skips"
        self._decide_limit(result, self._witness(failed, result), Explanation(remark=remark, is_declared=True))
        return self._run(without_skips(test))

    def _assess(self, result: RunResult) -> RunResult:
        """Return a run that shows the failure if it counts. Otherwise return one with small values, which may fail."""
        self._set_provisional_result(result)
        controls = assess_large_values(result, self._investigation.control)
        if controls.limit.is_ruled_out:
            self._investigation.record(controls.small)
            return controls.witness
        self._abandon(result, self._witness(result, controls.witness), controls.limit)
        return controls.small

    def _abandon(self, result: RunResult, witness: Witness, limit: Explanation) -> None:
        self._avoid(LARGE_VALUES)
        question = (
            f"the run fails only with large values: {witness.sentence}; pass `-o {OPTION}=small` if the system need "
            f"not store them, or `-o {OPTION}=large` to examine the failure"
        )
        remark = (
            "This happens only with large values, and the server or its adapter refuses them. "
            "The search continues without large values"
        )
        limit = replace(limit, code=reason_codes.LARGE_VALUES, question=question, remark=remark)
        self._decide_limit(result, witness, limit)
