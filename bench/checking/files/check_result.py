"""The result of checking one history: the checkers' verdicts, the overall verdict, and warnings.

`verdicts` has one result per checker. `grade` is the overall verdict, which also reflects a run's crashes and invariant
violations (its *findings*). It is "vacuous" if the history has no violation but tested too little.
"""

from collections.abc import Sequence
from functools import cached_property
from typing import Any, Final

from msgspec import Struct

from splitbrain.checkers.advice.lints import lints
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.transactions import EVERY
from splitbrain.checkers.verdict import Validity, Verdict, caveats_in
from splitbrain.histories.field_mapping import COUNT, FieldMapping
from splitbrain.histories.history import History
from splitbrain.reports.formatting.labels import verdict_name
from splitbrain.support.advice import TIME_OPTION, spelled
lazy from splitbrain.checkers.advice.alternative_model import find_accepting_model
lazy from splitbrain.checkers.consistency.causal import causal
lazy from splitbrain.reports.model.record import Grade, RunRecord

from ..grades import UNFINISHED, grade_of, is_cut_short
from ..stages import Verdicts
from .checker_choice import CheckerChoice
from .unchecked_responses import NOTHING_CHECKED, accepts_anything, has_only_writes
lazy from .ambiguous_input import Alternative

CUT_SHORT_NOTE: Final = f"the time limit cut the explanation short, but the verdict holds: increase {TIME_OPTION}"


class CheckResult(Struct, frozen=True, dict=True):
    """The result of running the checkers of `choice` on one history, up to `stage`.

    `record` is the stored run record, if the history comes from a run.
    """

    path: str
    history: History
    choice: CheckerChoice
    stage: Verdicts  # the verdicts so far; later stages add a counterexample and weaker guarantees
    budget: Budget
    record: "RunRecord | None" = None  # noqa: UP037
    field_mapping: FieldMapping | None = None
    is_unfinished: bool = False
    """Whether it is from a run that has no results: one that was killed, or is still running."""
    alternatives: "tuple[Alternative, ...]" = ()  # noqa: UP037
    """The choices for an ambiguity that decides the verdict, if there is one."""
    agreement: str = ""
    """The note that all interpretations of the file give this verdict, if there are several."""
    is_cut_short: bool = False
    """Whether the time ran out after the verdict. The result then has no advice, and may lack a counterexample."""

    @cached_property
    def grade_and_reason(self) -> tuple[Grade, str]:
        """The overall verdict and its reason, shared by the terminal, JSON, the report and the Python API."""
        if self.alternatives:
            return "unknown", self.verdicts[0].reason
        grade, sentence = self._decision
        if grade == "vacuous" and self.record is None:
            sentence = "; ".join((sentence, *(verdict.reason for verdict in self.verdicts)))
        elif self.has_only_writes:
            grade = "vacuous"
            sentence = f"{NOTHING_CHECKED}, because only writes completed: record reads too"
        elif grade == "valid" and accepts_anything(self.choice):
            sentence += f", but {NOTHING_CHECKED}: the model allows any result"
        elif grade == "valid" and (caveats := self._caveats()):
            sentence += f", but {'; '.join(caveats)}"
        if self.record is not None and is_cut_short(self.record) and grade != "interrupted":
            sentence += "; the run was interrupted, so this history was cut short"
        return grade, sentence

    def _caveats(self) -> list[str]:
        caveats = caveats_in(self.verdicts)
        if (line := self.history.source.last_line) and line.is_ignored:
            caveats.append(f"{line.location} is truncated and was not checked")
        return caveats

    @property
    def has_model(self) -> bool:
        """Whether a model or a checker was found for the history."""
        return self.verdicts[0].details.get("model", "") is not None  # Checkers that need no model omit the key.

    @cached_property
    def has_only_writes(self) -> bool:
        """Whether a file passes only because none of its responses could have shown a violation."""
        is_write_only = self.record is None and has_only_writes(self.history, self.choice, self.field_mapping)
        return is_write_only and self._decision[0] == "valid"

    @cached_property
    def _decision(self) -> tuple[Grade, str]:
        """The observations of the run do not count if the user has named a model or a level."""
        if self._has_explicit_checkers:
            return grade_of(self.history, self.verdicts)
        interrupted = UNFINISHED if self.is_unfinished and self.record is None else ""
        return grade_of(
            self.history,
            self.verdicts,
            self.record,
            has_other_checkers=self.choice.is_inferred,
            interrupted=interrupted,
        )

    @property
    def _has_explicit_checkers(self) -> bool:
        """Whether the checkers were neither taken from a workload nor inferred."""
        return not self.choice.is_from_workload and not self.choice.is_inferred

    @property
    def grade(self) -> Grade:
        return self.grade_and_reason[0]

    @property
    def sentence(self) -> str:
        return self.grade_and_reason[1]

    @property
    def verdicts(self) -> Sequence[Verdict]:
        return self.stage.verdicts

    @property
    def operations_checked(self) -> int:
        """The largest number of completed operations that any one checker checked."""
        return max(verdict.judged or 0 for verdict in self.verdicts)

    @property
    def started_at(self) -> int | None:
        """The run's start time in nanoseconds, or None without a run record."""
        return None if self.record is None else self.record.started_at

    @cached_property
    def alternative_model(self) -> str | None:
        """The name of a model under which the history is valid, and which differs only in unrecorded assumptions."""
        if self.stage.interrupted or self.is_cut_short:
            return None
        if self.choice.model is None or self.verdicts[0].validity is not Validity.INVALID:
            return None
        if self.verdicts[0].checker != "linearizable" or self.choice.model.is_own:
            return None
        if self.field_mapping is not None and self.field_mapping.with_meaning(COUNT):  # No other model checks counts.
            return None
        return find_accepting_model(self.history, self.choice.model, self.verdicts[0], self.budget)

    @cached_property
    def warnings(self) -> tuple[str, ...]:
        """The remarks on how the history was read, followed by the signs of a bad recording."""
        # The loader warns of each ambiguity, but `alternatives` or `agreement` already reports on them.
        ambiguities = {*map(str, self.field_mapping.questions)} if self.field_mapping else ()
        of_history = (warning for warning in self.history.warnings if warning not in ambiguities)
        time_notes = (CUT_SHORT_NOTE,) if self.is_cut_short else ()
        return (*of_history, *self.notes, *self.stage.notes, *self._initial_value_hint, *time_notes, *self.lints)

    @property
    def has_unwritten_value(self) -> bool:
        """Whether a transaction read a value that none wrote, in a history without initial values."""
        verdict = self.verdicts[0]
        findings: Any = verdict.details.get("findings", ())
        # `EVERY` has the isolation levels, whose checkers are named after them. Registers have a `causal` checker too.
        if self.choice.history.initial is not None or verdict.checker not in EVERY or causal in self.choice.checkers:
            return False
        return any(finding["anomaly"] == "value nobody wrote" for finding in findings)

    @property
    def _initial_value_hint(self) -> tuple[str, ...]:
        is_relevant = self.record is None and self.has_unwritten_value
        return (f"if the keys start with values, pass {spelled('initial')}",) if is_relevant else ()

    @property
    def notes(self) -> tuple[str, ...]:
        """The checkers' assumptions, and the run's stored verdict if only its history was checked."""
        if self.record is None or not self._has_explicit_checkers or self.record.grade in ("valid", "unknown"):
            return self.choice.notes
        return (*self.choice.notes, f"the run was {verdict_name(self.record.grade)}: {self.record.sentence}")

    @cached_property
    def lints(self) -> tuple[str, ...]:
        """Signs that the history was recorded wrongly."""
        return () if self.is_cut_short else lints(self.history)
