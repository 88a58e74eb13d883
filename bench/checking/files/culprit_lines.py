"""Adds the line number of the invalid response to each violation in a history file."""

from dataclasses import replace
from typing import Any, Final

from msgspec import structs

from splitbrain.checkers.input_validation import RESPONSE_CHECKER
from splitbrain.checkers.verdict import Evidence, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.line_numbers import LineNumbers

from .check_result import CheckResult

MAX_REREAD_OPERATIONS: Final = 50_000
"""Some readers record no lines. A longer file is then read again only if its violation has no short proof."""


def with_culprit_lines(result: CheckResult, lines: LineNumbers) -> CheckResult:
    if not any(verdict.evidence or verdict.checker == RESPONSE_CHECKER for verdict in result.stage.verdicts):
        return result
    loaded = lines.history

    def located(evidence: Evidence) -> Evidence:
        is_cheap = len(loaded) <= MAX_REREAD_OPERATIONS or loaded.columns.lines is not None
        if (is_cheap or evidence.stuck) and _has_culprit(loaded, evidence):
            return replace(evidence, line=lines.of_response(evidence.culprit))
        return evidence

    def with_lines(verdict: Verdict) -> Verdict:
        if verdict.checker == RESPONSE_CHECKER:
            findings: Any = verdict.details["findings"]
            line = lines.of_response(findings[0]["operations"][0])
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
