"""Runs one crash-point test, checks whether a risky move explains its failure, and localizes the crash point.

A *risky move* (`Risk`) is a time skip or the use of large values. Either can break a correct server, so control runs
decide whether the failure counts, is ignored ("excused") or is unknown. The `witness` is the run that shows which.
"""

from collections.abc import Collection
from dataclasses import replace as changed

from msgspec.structs import replace

from splitbrain.errors import ContractError, UsageError
from splitbrain.reports.formatting.text import truncate_text
from splitbrain.reports.model.failure import failure_of
from splitbrain.reports.model.setup_codes import SETUP_CODES

from ...definition.test import Test
from ...run import RunResult
from ...runner.replay_command import command
from ..risky_settings import LARGE_VALUES, RISKS, SKIPPED_TIME, Risk, aim_of, assess_risk
from ..search_run import MAX_QUOTED_CHARS, SearchRun
from .localization import family_of_last_move, localize_crash_point


class CrashPointRun(SearchRun):
    """Its `coverage` also reports the failure's crash point and the risky moves that the search should avoid."""

    def execute(self, test: Test) -> None:
        result = self._record_coverage(self._first_run(test))
        # The run itself may have ignored a crash that followed a time skip ("idle").
        crash = next((crash for crash in result.record.crashes if crash.excuse == "idle"), None)
        if crash is not None:
            self._ignore_risk(SKIPPED_TIME, crash.sentence, self._save_control(result))  # No other fault had begun.
        unknown: RunResult | None = None
        for risk in RISKS:
            if not (result.found_by and risk.came_before_failure(result)):
                continue
            self._set_provisional_result(result)
            assessment = assess_risk(result, risk, self._investigation.control)
            if assessment.outcome == "failure":
                self._investigation.record(assessment.without_move)
            elif assessment.outcome == "excused":
                self._ignore_risk(risk, result.record.sentence, self._save_control(assessment.witness))
            elif assessment.outcome == "unknown":
                unknown = self._as_unknown(risk, result, assessment.witness)
            # The run without this move may have another failure, which the next risk must assess.
            result = assessment.witness if assessment.outcome == "failure" else assessment.without_move
        if unknown is not None and result.found_by:  # A definite failure takes precedence.
            self._notes.append(f"{unknown.record.sentence}: {unknown.record.command}")
        self._set_result(result if unknown is None or result.found_by else unknown)

    def localize(self, skip_localization: Collection[str]) -> None:
        failure = failure_of(self.result)
        if failure is None:
            return
        if failure.key not in skip_localization:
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

    def _first_run(self, test: Test) -> RunResult:
        """Run the test, falling back to small values if the system does not work with large ones."""
        if not aim_of(test).enlarges_values:
            return self._run(test)
        try:
            result = self._run(test)
        except (ContractError, UsageError) as error:  # Both come before any fault.
            self._ignore_risk(LARGE_VALUES, str(error), command(replace(test, plan=None, faults="none")))
        else:
            if result.found_by or result.grade in ("valid", "interrupted") or result.record.reason_code in SETUP_CODES:
                return result
            self._avoid(LARGE_VALUES.name)
            self._notes.append("a run with large values was inconclusive, so the search continues with small values")
        return self._run(LARGE_VALUES.without(test))

    def _ignore_risk(self, risk: Risk, sentence: str, replay_command: str) -> None:
        self._avoid(risk.name)
        self._ignore(
            f"{truncate_text(sentence, MAX_QUOTED_CHARS)}. This also happens with {risk.label} alone, so {risk.limit}. "
            f"The search continues without {risk.label}. Run again: {replay_command}"
        )

    def _as_unknown(self, risk: Risk, result: RunResult, witness: RunResult) -> RunResult:
        self._avoid(risk.name)
        failure = truncate_text(result.record.sentence, MAX_QUOTED_CHARS)
        sentence = f"the run fails only with {risk.label}, so {risk.limit} ({risk.advice}): {failure}"
        record = replace(
            result.record,
            grade="unknown",
            sentence=sentence,
            command=self._save_control(witness),
            doubts=("risky-move",),
        )
        return changed(result, record=record)
