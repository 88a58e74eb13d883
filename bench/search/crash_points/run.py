"""Runs one crash-point test, checks whether a risky move explains its failure, and localizes the crash point.

A *risky move* (`Risk`) is a time skip or the use of large values. Either can break a correct server, so control runs
decide whether the failure counts, is ignored or is unknown. The `witness` is the run that shows which.
"""

from collections.abc import Collection

from msgspec.structs import replace

from splitbrain.errors import ContractError, UsageError
from splitbrain.reports.model.failure import failure_of, faults_before_failure
from splitbrain.reports.model.pass_rule import permits_pass

from ...checking.decision import Explanation
from ...definition.choices import with_choices
from ...definition.test import Test
from ...pipeline.run import RunResult
from ..refusals import refuses_to_start, refuses_warm_up
from ..risky_settings import (
    LARGE_VALUES,
    RISKS,
    SKIPPED_TIME,
    Risk,
    aim_of,
    assess_risk,
    with_skip_counted,
)
from ..search_run import SearchRun, Witness
from .localization import family_of_last_move, localize_crash_point


class CrashPointRun(SearchRun):
    """Its `coverage` also reports the failure's crash point and the risky moves that the search should avoid."""

    def execute(self, test: Test) -> None:
        result = self._record_coverage(self._first_run(with_choices(test)))
        # The run itself has decided on an exit at a time skip ("idle"). The server would exit at every later skip.
        if not result.found_by and any(crash.excuse == "idle" for crash in result.record.crashes):
            self._avoid(SKIPPED_TIME.name)
        # A stored test may have only time skips left. The run itself then cannot ignore the declared expiry.
        elif _is_unconfirmed_after_chosen_skip(result) and SKIPPED_TIME.permits(result):
            result = with_skip_counted(result)
        for risk in RISKS:
            if result.found_by and risk.code in result.test.chosen and risk.came_before_failure(result):
                result = self._assess(result, risk)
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
        if LARGE_VALUES.code not in test.chosen:
            return self._run(test)
        try:
            result = self._run(test)
        except (ContractError, UsageError) as error:  # Both come before any fault.
            result = self._run(LARGE_VALUES.without(test))
            is_refusal = refuses_to_start(error) or refuses_warm_up(error)
            self._abandon(LARGE_VALUES, result, Witness.at_startup(error, test), Explanation(is_refusal=is_refusal))
            return result
        if result.grade == "valid" or test.requests or not permits_pass(result.record):
            return result
        self._avoid(LARGE_VALUES.name)
        self._notes.append("a run with large values was inconclusive, so the search continues with small values")
        return self._run(LARGE_VALUES.without(test))

    def _assess(self, result: RunResult, risk: Risk) -> RunResult:
        """Return a run that shows the failure if it counts. Otherwise return a run without the move, which may fail."""
        self._set_provisional_result(result)
        controls = assess_risk(result, risk, self._investigation.control)
        if controls.limit.is_ruled_out:
            self._investigation.record(controls.without_move)
            return controls.witness
        self._abandon(risk, result, self._witness(result, controls.witness), controls.limit)
        return controls.without_move

    def _abandon(self, risk: Risk, result: RunResult, witness: Witness, limit: Explanation) -> None:
        self._avoid(risk.name)
        question = f"the run fails only with {risk.label}: {witness.sentence}; {risk.advice(result.test)}"
        remark = f"This happens only with {risk.label}, and {risk.limit}. The search continues without {risk.label}"
        self._decide_limit(result, witness, replace(limit, code=risk.code, question=question, remark=remark))


def _is_unconfirmed_after_chosen_skip(result: RunResult) -> bool:
    return result.record.reason_code == SKIPPED_TIME.code and SKIPPED_TIME.code in result.test.chosen
