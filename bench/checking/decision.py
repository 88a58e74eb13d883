"""Decides the outcome of a run. Runtimes, checkers and control runs only record; `decide` is the whole rule.

For example, a server exits while its sync hangs. That may be a disk watchdog or a failed assertion, and neither its
exit code nor its log tells which. So the exit is `Observed` with the watchdog as a possible `Explanation`. With
`watchdog=True` it is ignored, with `watchdog=False` it is a crash, and without a declaration it is *unconfirmed*.
"""

from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.reports.model.pass_rule import TOLERATED, UNTESTED_FAULTS
from splitbrain.reports.model.reason_codes import InconclusiveReason
lazy from splitbrain.reports.model.record import Grade, RunRecord


class Explanation(Struct, frozen=True):
    """A limit of a correct system that may have caused a failure, and all that is known about it.

    Attributes:
        code: The reason code of a run in which the failure stays unconfirmed.
        question: The verdict of such a run. It states the failure, and the declaration that decides it.
        remark: The message if the failure is ignored.
        is_declared: Whether the user declares that the system has this limit. None if there is no declaration.
        is_refusal: Whether the system cleanly refused a setting that the search chose, which needs no declaration.
        is_required: False if control runs have shown that the failure does not depend on this limit.
        covers_bug_signals: Whether it can explain a signal such as SIGSEGV. Only corrupted files can.
    """

    code: str = ""
    question: str = ""
    remark: str = ""
    is_declared: bool | None = None
    is_refusal: bool = False
    is_required: bool = True
    covers_bug_signals: bool = False

    @property
    def is_ruled_out(self) -> bool:
        return self.is_declared is False or not self.is_required


class Observed(Struct, frozen=True):
    """A crash, a violation, a broken invariant or a missed recovery."""

    sentence: str
    name: str = ""
    is_crash: bool = False
    is_bug_signal: bool = False
    explanations: tuple[Explanation, ...] = ()

    @property
    def possible_explanations(self) -> list[Explanation]:
        """The explanations that neither a declaration, a control run nor the signal rules out."""
        remaining = [each for each in self.explanations if not each.is_ruled_out]
        return [each for each in remaining if each.covers_bug_signals or not self.is_bug_signal]

    @property
    def permission(self) -> Explanation | None:
        """The explanation because of which the failure is ignored, if any."""
        return next((each for each in self.possible_explanations if each.is_declared or each.is_refusal), None)


class Decision(Struct, frozen=True):
    """The outcome of a run. `unconfirmed_failure` names the failure that keeps an inconclusive run from passing."""

    grade: "Grade"  # noqa: UP037
    sentence: str = ""
    code: str = ""
    unconfirmed_failure: str = ""

    def applied_to(self, record: RunRecord) -> RunRecord:
        """Return the record of a run that further runs have made inconclusive."""
        return replace(
            record,
            grade=self.grade,
            sentence=self.sentence,
            objection=(self.grade, self.sentence),
            reason_code=self.code,
            unconfirmed_failure=self.unconfirmed_failure,
            caveats=(),
            summary="",
            notes=(),
        )


def decide(observed: Sequence[Observed], reasons: Sequence[InconclusiveReason] = (), interrupted: str = "") -> Decision:
    """Return the outcome of a run from its failures, and the reasons why it is inconclusive or was interrupted."""
    # 1. A failure that nothing can explain fails the run.
    if failures := [each for each in observed if not each.possible_explanations]:
        has_crashed = any(failure.is_crash for failure in failures)
        return Decision("crashed" if has_crashed else "invalid", _summary(failures))

    # 2. An interrupted run has no other outcome.
    if interrupted:
        return Decision("interrupted", interrupted)

    # 3. A failure is unconfirmed unless a declaration or a clean refusal permits it.
    for failure in observed:
        if failure.permission is None:
            explanation = failure.possible_explanations[0]
            return Decision("unknown", explanation.question, explanation.code, failure.name)

    # 4. The run tested too little, or could not be checked.
    if reason := least_tolerated(reasons):
        return Decision(reason.grade, reason.sentence, reason.code)

    # 5. It passes. Any failure that it had is ignored.
    return Decision("valid")


def least_tolerated(reasons: Sequence[InconclusiveReason]) -> InconclusiveReason | None:
    """Return the first reason that no command tolerates. Otherwise prefer one about the system to one about faults."""
    return min(reasons, key=lambda reason: (reason.code in TOLERATED, reason.code in UNTESTED_FAULTS), default=None)


def _summary(failures: Sequence[Observed]) -> str:
    more = len(failures) - 1
    others = f" (and {more} more violation{'s' if more > 1 else ''})" if more else ""
    return failures[0].sentence + others
