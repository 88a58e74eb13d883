"""Adds the line number of the invalid response to each violation in a history file."""

from dataclasses import replace
from typing import Any

from msgspec import structs

from splitbrain.checkers.input_validation import RESPONSE_CHECKER
from splitbrain.checkers.verdict import Evidence, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.line_numbers import response_line

from .check_result import CheckResult


def with_culprit_lines(result: CheckResult, loaded: History) -> CheckResult:
    if not any(verdict.evidence or verdict.checker == RESPONSE_CHECKER for verdict in result.stage.verdicts):
        return result

    def located(evidence: Evidence) -> Evidence:
        if _has_culprit(loaded, evidence):
            return replace(evidence, line=response_line(loaded, evidence.culprit))
        return evidence

    def with_lines(verdict: Verdict) -> Verdict:
        if verdict.checker == RESPONSE_CHECKER:
            findings: Any = verdict.details["findings"]
            line = response_line(loaded, findings[0]["operations"][0])
            return replace(verdict, reason=f"line {line}, {verdict.reason}") if line else verdict
        if verdict.checker != "linearizable":
            return verdict
        return replace(verdict, evidence=tuple(map(located, verdict.evidence)))

    stage = structs.replace(result.stage, verdicts=tuple(map(with_lines, result.stage.verdicts)))
    return structs.replace(result, stage=stage)


def _has_culprit(loaded: History, evidence: Evidence) -> bool:
    """A model may split or drop operations, which changes their indexes."""
    if evidence.culprit >= len(loaded):
        return False
    (recorded,) = loaded.at([evidence.culprit])
    identity = recorded.index, recorded.process, recorded.invoked
    return any((op.index, op.process, op.invoked) == identity for op in evidence.operations)
