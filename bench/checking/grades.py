"""Computes the verdict (*grade*) of a history or run, and the weaker guarantees of a nonlinearizable history.

Each checker's `Verdict` is valid, invalid or unknown. The grade may also be "crashed", "interrupted", "vacuous" (too
few operations succeeded) or "inert" (the faults tested nothing). A *finding* is a violated invariant, assertion or
check.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from msgspec import Struct

from splitbrain.checkers.checker import Budget, Checker, model_in
from splitbrain.checkers.models.model import Model
from splitbrain.checkers.stats import inconclusive_reason
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History

if TYPE_CHECKING:
    from splitbrain.checkers.consistency.grading import Graded
    from splitbrain.reports.model.record import Crash, Finding, Grade, Liveness, RunRecord

CHECK_INTERRUPTED: Final = "the check was interrupted; the history is complete"


class RuntimeFindings(Struct, frozen=True):
    """The observations of a run that its history does not show.

    Attributes:
        inconclusive_reason: The grade and reason that apply even if every response was correct, such as `inert` if no
            fault had an effect.
        runtime_reason: A similar result from the runtime, whose fault injection may have failed. It takes precedence
            over a vacuous history.
        interrupted: The reason why the run ended before it could be checked.
    """

    findings: "Sequence[Finding]" = ()
    liveness: "Liveness | None" = None
    crashes: "Sequence[Crash]" = ()
    inconclusive_reason: "tuple[Grade, str] | None" = None
    runtime_reason: "tuple[Grade, str] | None" = None
    interrupted: str = ""
    is_overloaded: bool = False
    had_faults: bool = True


UNFINISHED: Final = RuntimeFindings(
    inconclusive_reason=("interrupted", "no violation in the recorded history, but the run saved no results")
)
"""The findings of a run that was killed, is still running, or had no disk space for its results."""


def grade_of(history: History, verdicts: Sequence[Verdict], run: RuntimeFindings | None = None) -> "tuple[Grade, str]":
    """Return the overall verdict and its reason. The first of these that applies decides:

    1. A crash or violation.
    2. An interruption of the run.
    3. A checker's unknown verdict.
    4. `run.runtime_reason`.
    5. A vacuous history.
    6. `run.inconclusive_reason`. Without one, the run is valid.
    """
    if run is None:
        return grade_history(history, verdicts)
    failure = _grade_failure(verdicts, run)
    if failure is not None:
        grade, sentence = failure
        return grade, "; ".join(filter(None, (sentence, run.interrupted)))
    if run.interrupted:
        return "unknown" if run.is_overloaded else "interrupted", run.interrupted
    grade, sentence = grade_history(history, verdicts)
    if run.runtime_reason is not None and grade != "unknown":
        return run.runtime_reason
    if run.inconclusive_reason is None:
        return grade, sentence
    # A stored run that was interrupted, or that its own checkers found invalid (`findings_in`), also overrules 3 and 5.
    is_overruled = grade == "valid" or run.inconclusive_reason[0] in ("invalid", "interrupted")
    return run.inconclusive_reason if is_overruled else (grade, sentence)


def findings_in(record: "RunRecord", *, has_other_checkers: bool) -> RuntimeFindings:
    """The findings of a stored run. If the run's own checkers are not loaded, their stored grade counts too."""
    reason = record.objection  # the stored `inconclusive_reason`
    if is_cut_short(record):
        reason = "interrupted", f"no violation before the run was cut short ({record.sentence})"
    elif record.grade in ("vacuous", "inert") or "overloaded" in record.doubts:
        reason = record.grade, record.sentence
    elif has_other_checkers and record.grade in ("invalid", "unknown"):
        reason = record.grade, f"according to the run's own checkers: {record.sentence}"
    return RuntimeFindings(
        record.findings, record.liveness, record.crashes, reason, had_faults=bool(record.faults_begun)
    )


def is_cut_short(record: "RunRecord") -> bool:
    """Whether the run itself was interrupted, and not only the check of its history."""
    return record.grade == "interrupted" and "unchecked" not in record.doubts


def grade_history(history: History, verdicts: Sequence[Verdict]) -> "tuple[Grade, str]":
    """Return the verdict and its reason from the history alone, without a run's observations."""
    if violations := [verdict.reason for verdict in verdicts if verdict.validity is Validity.INVALID]:
        return "invalid", "; ".join(violations)
    vacuous_reason = inconclusive_reason(history)
    undecided = [verdict for verdict in verdicts if verdict.validity is Validity.UNKNOWN]
    # If the checkers are undecided only because they had no operation to check, "vacuous" is more precise.
    if undecided and (vacuous_reason is None or any(verdict.judged != 0 for verdict in undecided)):
        return "unknown", "; ".join(verdict.reason for verdict in undecided)
    if vacuous_reason is not None:
        return "vacuous", vacuous_reason
    return "valid", "; ".join(verdict.reason for verdict in verdicts)


def _grade_failure(verdicts: Sequence[Verdict], run: RuntimeFindings) -> "tuple[Grade, str] | None":
    """Return the verdict and reason of a failed run, or None if it did not fail.

    Crashes, invariant violations and liveness failures are observed during the run. The history does not show them.
    """
    # A crash with an `excuse` is ignored, for example after a fault outside the fault model.
    crashed = [crash.sentence for crash in run.crashes if not crash.excuse]
    violations = crashed + [verdict.reason for verdict in verdicts if verdict.validity is Validity.INVALID]
    for finding in run.findings:
        location = "" if finding.is_check else f" at {finding.node}"
        violations.append(f"{finding.title}{location}: {finding.sentence}")
    if run.liveness is not None and run.liveness.promised and not run.liveness.met:
        failure = "no recovery after the faults" if run.had_faults else "no service, even without faults"
        violations.append(f"{failure}: {run.liveness.sentence}")
    if not violations:
        return None
    more = len(violations) - 1
    others = f" (and {more} more violation{'s' if more > 1 else ''})" if more else ""
    return ("crashed" if crashed else "invalid"), violations[0] + others


def weaker_guarantees(history: History, model: Model, verdict: Verdict, budget: Budget) -> "Graded | None":
    """Find the weaker guarantees that a nonlinearizable history still meets.

    Return None if the verdict is not invalid, or if the model does not know all operations.
    """
    if verdict.validity is not Validity.INVALID or any(f not in model.functions for f, _ in history.counts):
        return None  # The model covers only some of the operations.
    from splitbrain.checkers.consistency import grading

    return grading.grade(history, model, budget, grading.suspect_keys(verdict))


def first_weaker_guarantees(
    history: History, checkers: Sequence[Checker], verdicts: Sequence[Verdict], budget: Budget
) -> "Graded | None":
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


def format_guarantees(graded: "Graded | None") -> tuple[str, ...]:
    """Format the weaker guarantees for display."""
    if graded is None:
        return ()
    from splitbrain.checkers.consistency import grading

    return grading.lines(graded)
