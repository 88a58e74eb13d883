"""Runs one crash-point test, checks whether a risky move explains its failure, and localizes the crash point."""

from collections.abc import Collection
from dataclasses import replace as changed

from msgspec.structs import replace

from splitbrain.errors import ContractError, UsageError
from splitbrain.reports.formatting.text import truncate_text
from splitbrain.reports.model.failure import failure_of

from ...definition.test import Test
from ...run import RunResult
from ...runner.replay_command import command
from ..risky_settings import LARGE_VALUES, RISKS, SKIPPED_TIME, Risk, aim_of, weigh
from ..search_run import QUOTED, SearchRun
from .localization import blame, family_of_last_move


class AimedRun(SearchRun):
    """Its `coverage` also reports the failure's crash point and the risky moves that the search should avoid."""

    def judge(self, test: Test) -> None:
        result = self._counted(self._first(test))
        crash = next((crash for crash in result.record.crashes if crash.excuse == "idle"), None)
        if crash is not None:
            self._excuse(SKIPPED_TIME, crash.sentence, self._shown(result))  # No other fault had begun.
        unknown: RunResult | None = None
        for risk in RISKS:
            if not (result.found_by and risk.came_before_failure(result)):
                continue
            self._hold_until_control(result)
            assessment = weigh(result, risk, self._investigation.control)
            if assessment.outcome == "failure":
                self._investigation.record(assessment.careful)
            elif assessment.outcome == "excused":
                self._excuse(risk, result.record.sentence, self._shown(assessment.shown_by))
            elif assessment.outcome == "unknown":
                unknown = self._doubted(risk, result, assessment.shown_by)
            result = assessment.shown_by if assessment.outcome == "failure" else assessment.careful
        if unknown is not None and result.found_by:
            self._notes.append(f"{unknown.record.sentence}: {unknown.record.command}")
        self._hold(result if unknown is None or result.found_by else unknown)

    def find_place(self, skip_localization: Collection[str]) -> None:
        failure = failure_of(self.result)
        if failure is None:
            return
        if failure.key not in skip_localization:
            with self._blaming():
                self._hold(blame(self._investigation, self._hold))
        aim = aim_of(self.result.test)
        self.sites = replace(
            self.sites,
            blamed=aim.blamed,
            needs_earlier_faults=bool(aim.blamed) and not aim.only,
            unplaced="" if aim.only else failure.key,
            masked_by="" if aim.blamed else family_of_last_move(self.result),
        )

    def _first(self, test: Test) -> RunResult:
        """Run the test, falling back to small values if the system does not work with large ones."""
        if not aim_of(test).enlarges_values:
            return self._run(test)
        try:
            result = self._run(test)
        except (ContractError, UsageError) as error:  # Both come before any fault.
            self._excuse(LARGE_VALUES, str(error), command(replace(test, plan=None, faults="none")))
        else:
            if result.found_by or result.grade in ("valid", "interrupted"):
                return result
            self._avoid(LARGE_VALUES.name)
            self._notes.append("a run with large values was inconclusive, so the search continues with small values")
        return self._run(LARGE_VALUES.without(test))

    def _excuse(self, risk: Risk, sentence: str, replay_command: str) -> None:
        self._avoid(risk.name)
        self._ignore(
            f"{truncate_text(sentence, QUOTED)}. This also happens with {risk.words} alone, so {risk.limit}. "
            f"The search continues without {risk.words}. Reproduce: {replay_command}"
        )

    def _doubted(self, risk: Risk, result: RunResult, witness: RunResult) -> RunResult:
        self._avoid(risk.name)
        failure = truncate_text(result.record.sentence, QUOTED)
        sentence = f"the run fails only with {risk.words}, so {risk.limit} ({risk.advice}): {failure}"
        record = replace(
            result.record, grade="unknown", sentence=sentence, command=self._shown(witness), doubts=("risky-move",)
        )
        return changed(result, record=record)
