"""Lists what a history's checkers observed, decides on a checked file, and finds its weaker guarantees.

Each checker's `Verdict` is valid, invalid or unknown. The overall verdict (*grade*) may also be "crashed",
"interrupted", "vacuous" (too few operations succeeded) or "inert" (the faults tested nothing). A *finding* is a
violated invariant, assertion or check.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.checkers.checker import Budget, Checker, model_in
from splitbrain.checkers.models.model import Model
from splitbrain.checkers.stats import inconclusive_reason
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.reports.model.reason_codes import CHECKER_ERROR, InconclusiveReason
lazy from splitbrain.checkers.consistency import grading
lazy from splitbrain.checkers.consistency.grading import Graded
lazy from splitbrain.reports.model.failure import FailureSource
lazy from splitbrain.reports.model.record import Crash, Finding, Grade, Liveness, RunRecord

from .decision import Observed, decide

CHECK_INTERRUPTED: Final = "the check was interrupted; the history is complete"
UNFINISHED: Final = "no violation in the recorded history, but the run saved no results"
"""The verdict of a run that was killed, is still running, or had no disk space for its results."""


class CheckerError(Verdict):
    """The unknown verdict of a checker that raised or broke its contract. `details` may have a `traceback`."""


def grade_of(
    history: History,
    verdicts: Sequence[Verdict],
    record: RunRecord | None = None,
    *,
    has_other_checkers: bool = False,
    interrupted: str = "",
) -> tuple[Grade, str]:
    """Return the overall verdict of a checked file, and its reason.

    `record` is that of the file's run. If the run's own checkers are not loaded, their stored verdict counts too.
    """
    reasons = history_reasons(history, verdicts)
    violations = [sentence for _, sentence in failure_sentences(verdicts)]
    observed = [Observed("; ".join(violations))] if violations else []
    if record is not None:
        of_own_checkers = f"according to the run's own checkers: {record.sentence}"
        if record.grade in ("invalid", "crashed"):
            observed = _stored_failures(record, verdicts)
        if is_cut_short(record):
            interrupted = f"no violation before the run was cut short ({record.sentence})"
        elif record.grade in ("vacuous", "inert") or "overloaded" in record.doubts:
            reasons.append(InconclusiveReason(record.sentence, record.reason_code, record.grade))
        elif has_other_checkers and record.grade == "invalid":
            observed = observed or [Observed(of_own_checkers)]
        elif has_other_checkers and record.grade == "unknown":
            reasons.append(InconclusiveReason(of_own_checkers, record.reason_code))
        elif record.objection:
            grade, sentence = record.objection
            reasons.append(InconclusiveReason(sentence, record.reason_code, grade))
    decision = decide(observed, reasons, interrupted)
    return decision.grade, decision.sentence or pass_reason(verdicts)


def failure_sentences(
    verdicts: Sequence[Verdict],
    crashes: Sequence[Crash] = (),
    findings: Sequence[Finding] = (),
    liveness: Liveness | None = None,
    *,
    had_faults: bool = True,
) -> Iterator[tuple[FailureSource, str]]:
    """Yield the record of each failure with its message. The history shows only the violations in `verdicts`."""
    yield from ((crash, crash.sentence) for crash in crashes)
    yield from ((verdict, verdict.reason) for verdict in verdicts if verdict.validity is Validity.INVALID)
    for finding in findings:
        location = "" if finding.is_check else f" at {finding.node}"
        yield finding, f"{finding.title}{location}: {finding.sentence}"
    if liveness is not None and liveness.is_violated:
        problem = "no recovery after the faults" if had_faults else "no service, even without faults"
        yield liveness, f"{liveness.problem or problem}: {liveness.sentence}"


def history_reasons(history: History, verdicts: Sequence[Verdict]) -> list[InconclusiveReason]:
    """Return the reasons why the history does not pass even if it has no violation, the most precise first."""
    reasons = [InconclusiveReason(each.reason, CHECKER_ERROR) for each in verdicts if isinstance(each, CheckerError)]
    undecided = [verdict for verdict in verdicts if verdict.validity is Validity.UNKNOWN]
    why_undecided = "; ".join(verdict.reason for verdict in undecided)
    if any(verdict.judged != 0 for verdict in undecided):
        reasons.append(InconclusiveReason(why_undecided, "checker-limit"))
    if why_vacuous := inconclusive_reason(history):
        has_success = any(outcome == "ok" for _, outcome in history.counts)
        code = "operation-never-succeeded" if has_success else "no-success"
        reasons.append(InconclusiveReason(why_vacuous, code, "vacuous"))
    if undecided:
        reasons.append(InconclusiveReason(why_undecided, "nothing-to-check"))
    return reasons


def pass_reason(verdicts: Sequence[Verdict]) -> str:
    return "; ".join(verdict.reason for verdict in verdicts)


def is_cut_short(record: RunRecord) -> bool:
    """Whether the run itself was interrupted, and not only the check of its history."""
    return record.grade == "interrupted" and "unchecked" not in record.doubts


def weaker_guarantees(history: History, model: Model, verdict: Verdict, budget: Budget) -> Graded | None:
    """Find the weaker guarantees that a nonlinearizable history still meets.

    Return None if the verdict is not invalid, or if the model does not know all operations.
    """
    if verdict.validity is not Validity.INVALID or any(f not in model.functions for f, _ in history.counts):
        return None  # The model covers only some of the operations.
    return grading.grade(history, model, budget, grading.suspect_keys(verdict))


def first_weaker_guarantees(
    history: History, checkers: Sequence[Checker], verdicts: Sequence[Verdict], budget: Budget
) -> Graded | None:
    """Find the weaker guarantees for the first linearizability violation, or return None.

    `checkers` and `verdicts` correspond by position.
    """
    for checker, verdict in zip(checkers, verdicts, strict=True):
        model = model_in(checker)
        if verdict.checker == "linearizable" and model is not None:
            graded = weaker_guarantees(history, model, verdict, budget)
            if graded is not None:
                return graded
    return None


def format_guarantees(graded: Graded | None) -> tuple[str, ...]:
    """Format the weaker guarantees for display."""
    if graded is None:
        return ()
    return grading.lines(graded)


def _stored_failures(record: RunRecord, verdicts: Sequence[Verdict]) -> list[Observed]:
    crashes = [crash for crash in record.crashes if not crash.excuse]
    had_faults = bool(record.faults_begun)
    sentences = failure_sentences(verdicts, crashes, record.findings, record.liveness, had_faults=had_faults)
    return [Observed(sentence, is_crash=source in crashes) for source, sentence in sentences]
