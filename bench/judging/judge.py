"""Judges a file, a run directory or a `History`. The command line and `splitbrain.check` both call this module."""

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import chain
from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.checkers.advice.lints import lints
from splitbrain.checkers.checker import Budget, Checker, model_in
from splitbrain.checkers.gate import LEFT_OUT
from splitbrain.checkers.models import Model, NoModelError
from splitbrain.checkers.models.catalogue import ADVICE
from splitbrain.checkers.models.operation_names import renamed, with_usual_names
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import AnswerError, ContractError, HistoryError, OperationError
from splitbrain.histories import initial
from splitbrain.histories.history import History
from splitbrain.histories.jepsen_store import Store, file_of, store_of
from splitbrain.histories.reading import Options, Reading, parse, require_effect, word
from splitbrain.histories.store import load_with

from ..directories.names import HISTORY
from .checker_choice import (
    CheckerChoice,
    at_level,
    judges,
    judges_at_level,
    judges_of_run,
    judges_of_workload,
    maelstrom_workload,
    run_of,
    with_first_values,
)
from .grades import grade_broken, grade_history
from .stages import CHECK_INTERRUPTED, Verdicts, judging

if TYPE_CHECKING:
    from pathlib import Path

    from splitbrain.reports.record import Grade, RunRecord

    from ..definition.workload import Workload
    from .readings import Alternative


class Asked(Struct, frozen=True):
    """What the user says of a history: a model or a checker, or the workload whose checkers judge; what it is in and
    what its fields mean."""

    chosen: Model | Checker | None = None
    workload: "Workload | None" = None
    format: str | None = None
    engine: str | None = None
    names: Mapping[str, str] = {}
    fields: str = ""
    answers: str = ""
    is_shared: bool = False
    """Whether the options are for several files, of which one may lack a word that they name."""
    initial: str | None = None
    """The first values, in JSON."""
    store: Store = Store()
    """The facts that Jepsen or Maelstrom stored beside the file."""
    level: str | None = None
    """The level of isolation or consistency that is asked for, by its usual name."""

    @property
    def options(self) -> Options:
        """The options that say how a file is read."""
        return {**parse(self.fields, self.answers), **{("f", f): ours for f, ours in self.names.items()}}


class CheckResult(Struct, frozen=True, dict=True):
    """One history, judged as far as `judged` says. `record` is what was kept of its run, if it is from one."""

    path: str
    history: History
    judges: CheckerChoice
    judged: Verdicts
    budget: Budget
    record: "RunRecord | None" = None
    reading: Reading | None = None
    alternatives: "tuple[Alternative, ...]" = ()
    """The answers to the question on which the verdict depends, if there is one."""
    agreement: str = ""
    """The note that all readings of the file give this verdict, if there are several."""

    @cached_property
    def graded(self) -> "tuple[Grade, str]":
        """The grade of the history, and the sentence that says why, and whether its run was cut short."""
        grade, sentence = self._graded()
        if self.record is not None and self.record.grade == "interrupted" and self.record.sentence != CHECK_INTERRUPTED:
            sentence += "; the run was interrupted, so this history was cut short"
        return grade, sentence

    def _graded(self) -> "tuple[Grade, str]":
        if self.alternatives:
            return "unknown", self.verdicts[0].reason
        grade, sentence = grade_history(self.history, self.verdicts)
        if grade == "vacuous":
            sentence = "; ".join((sentence, *(verdict.reason for verdict in self.verdicts)))
        if self.record is None or self._by_model:
            return grade, sentence
        found = grade_broken(self.verdicts, self.record.findings, self.record.liveness, self.record.crashes)
        if found is None and self.judges.guessed and self.record.grade == "invalid":
            return "invalid", f"its own checkers said so: {self.record.sentence}"
        return found or (grade, sentence)

    @property
    def _by_model(self) -> bool:
        """Whether the user has named what the history is judged by, whatever it is from."""
        return not self.judges.from_run and not self.judges.guessed

    @property
    def grade(self) -> "Grade":
        return self.graded[0]

    @property
    def sentence(self) -> str:
        return self.graded[1]

    @property
    def verdicts(self) -> Sequence[Verdict]:
        return self.judged.verdicts

    @property
    def operations_judged(self) -> int:
        """How many answered operations were judged, by the checker that judged the most."""
        return max(verdict.judged or 0 for verdict in self.verdicts)

    @property
    def began(self) -> int | None:
        """When its run began, if it is from one that got so far (nanoseconds)."""
        return None if self.record is None else self.record.started_at

    @cached_property
    def instead(self) -> str | None:
        """The name of a model that differs in what nobody recorded, and by which the history is valid."""
        if self.judges.model is None or self.judged.interrupted or self.verdicts[0].validity is not Validity.INVALID:
            return None
        if self.verdicts[0].checker != "linearizable":
            return None
        from splitbrain.checkers.advice.alternative_model import valid_instead

        return valid_instead(self.history, self.judges.model, self.verdicts[0], self.budget)

    @cached_property
    def warnings(self) -> tuple[str, ...]:
        """The remarks on how the history was read, followed by the signs of a bad recording."""
        judged = {*map(str, self.reading.questions)} if self.reading else ()
        return (*(each for each in self.history.warnings if each not in judged), *self.notes, *self.lints)

    @property
    def notes(self) -> tuple[str, ...]:
        """What was taken for granted, and what its run was found to be if only the history was judged."""
        if self.record is None or not self._by_model or self.record.grade not in ("invalid", "crashed"):
            return self.judges.notes
        return (*self.judges.notes, f"the run was {self.record.grade}: {self.record.sentence}")

    @cached_property
    def lints(self) -> tuple[str, ...]:
        """Signs that the history was recorded wrongly."""
        return lints(self.history)


def judge(given: str | History, asked: Asked, budget: Budget, name: str = "") -> Iterator[CheckResult]:
    """Judge a history, or the one at a path. The first comes when it is decided, and more when more is known.

    It is called by its name, else by its path. Raises HistoryError for what cannot be read or what the model named does
    not know, and ContractError for a model whose steps are none.
    """
    if not isinstance(given, str):
        yield from _readings(given, asked, budget, name, None)
        return
    file = inside if os.path.isfile(inside := os.path.join(given, HISTORY)) else file_of(given)
    history = load_with(file, asked.format, asked.options)
    asked = replace(asked, store=store_of(file, history.reading))
    require_effect(history.reading.unused if history.reading and not asked.is_shared else (), asked.options)
    try:
        yield from _readings(history, asked, budget, name or given, run_of(file))
    except OperationError as error:
        from splitbrain.histories.line_numbers import line_of

        answer = isinstance(error, AnswerError)
        line = line_of(history, error.operation, answer, file, asked.format, asked.options)
        if line is None:
            raise
        raise error.at(file, line) from None


def _readings(given: History, asked: Asked, budget: Budget, name: str, run: "Path | None") -> Iterator[CheckResult]:
    """Judge a history by all readings that its file allows."""
    if isinstance(asked.chosen, Model) or asked.initial is not None:
        given = _read_for(asked, given)
    if given.reading is None or not given.reading.questions:
        yield from _unless_assumed(given, asked, budget, name, run)
        return
    from .readings import ReadingGrade, compare

    def graded(read: History, left: Budget) -> ReadingGrade:
        checked = next(_stages(read, asked, left, name, run))
        has_model = checked.verdicts[0].details.get("model", "") is not None
        return ReadingGrade(checked.grade, has_model, checked.judged.interrupted)

    found = compare(given, graded, budget)
    if found.alternatives:
        undecided = Verdicts((_undecided(found.sentence),))
        yield CheckResult(
            name, given, CheckerChoice(given, ()), undecided, budget, None, given.reading, found.alternatives
        )
        return
    for checked in _unless_assumed(given, asked, budget, name, run):
        yield replace(checked, agreement=found.sentence)


def _unless_assumed(
    given: History, asked: Asked, budget: Budget, name: str, run: "Path | None"
) -> Iterator[CheckResult]:
    """Judge one reading, and ask if it is invalid only by an assumption that the file gives reason to doubt."""
    stages = _stages(given, asked, budget, name, run)
    first, notes = next(stages), tuple[str, ...]()
    if first.verdicts[0].validity is Validity.INVALID and run is None and asked.initial is None:
        from .assumptions import doubted

        if doubt := doubted(first.judges, first.verdicts[0], asked.store):
            with suppress(HistoryError):  # the operations do not allow the other choice
                otherwise = replace(asked, initial=doubt.initial, store=doubt.store)
                other = next(_stages(given, otherwise, budget, name, run))
                notes = doubt.notes(other.grade, other.sentence)
                if other.grade in doubt.asks_if:
                    undecided = Verdicts((_undecided(f"It depends on {doubt.subject}:"),))
                    by = CheckerChoice(first.history, ())
                    yield replace(first, judges=by, judged=undecided, alternatives=doubt.alternatives(other.grade))
                    return
    for each in chain([first], stages):
        yield replace(each, judges=replace(each.judges, notes=(*each.judges.notes, *notes))) if notes else each


def _read_for(asked: Asked, history: History) -> History:
    """The history as it is read for the model and the first values that the user gave, which are no guesses."""
    if history.reading is None or history.reread is None:
        return history
    first, known = set[str](), set[str]()
    if isinstance(model := asked.chosen, Model):
        first = {model.name.partition(":")[2], word(model.initial) if isinstance(model.initial, str | int) else ""}
        known = {*model.functions, *model.others}
    if asked.initial is not None:
        held = initial.parse(asked.initial)
        first |= {*map(word, (initial.of_keys(held) or {"": held}).values())}
    first = {*first, *(each.strip('"') for each in first)} - {"null"}
    options: dict[tuple[str, str], str] = {}
    reading = history.reading
    doubts = [entry for each in reading.questions for choice in each.choices.values() for entry in choice.items()]
    for f, kind in reading.names.items():
        said = {*reading.answers.get(f, ()), *(key.partition(":")[2] for (_, key), _ in doubts)} & first
        options |= {("answers", f"{word(f)}:{each}"): "value" for each in said if kind in ("read", "get")}
        fitting = [ours for key, ours in doubts if key == ("f", f) and ours in known]
        options |= {("f", f): fitting[0]} if len(fitting) == 1 else {}
    return history.reread(options) if options else history


def _stages(given: History, asked: Asked, budget: Budget, name: str, run: "Path | None") -> Iterator[CheckResult]:
    """Judge one reading of a history."""
    reading = given.reading
    is_chosen = asked.chosen is not None or asked.level is not None
    by_itself = run is None and not is_chosen
    stored = maelstrom_workload(given, asked.store, asked.workload) if by_itself else None
    if asked.initial is not None:
        given = initial.with_initial(given, initial.parse(asked.initial))
    if run is None and asked.workload is None and stored is None:
        known = asked.chosen.functions if isinstance(asked.chosen, Model) else frozenset()
        history = with_usual_names(given, asked.names, known)
    else:
        history = renamed(given, asked.names)
        reading = reading and replace(reading, names=asked.names)  # a workload has its own names
    if LEFT_OUT in asked.names.values():
        history = _without_left_out(history)
    record = None
    if run is not None:
        from ..directories.directory import read_record

        record = read_record(run)
    try:
        if stored is not None:
            from .stores import judges_of_store

            by = judges_of_store(history, stored, asked.store, asked.engine)
        elif asked.level is not None:
            by = judges_at_level(history, asked.level, asked.chosen, asked.engine, given.reading)
        elif is_chosen or (run is None and asked.workload is None):
            by = judges(history, asked.chosen, asked.engine, given.reading)
        elif asked.workload is not None:
            by = judges_of_workload(history, asked.workload, asked.engine, run)
        else:
            assert run is not None, "there is a workload otherwise"
            by = judges_of_run(history, run, asked.engine)
    except NoModelError as why:
        by = CheckerChoice(history, ())
        yield CheckResult(name, history, by, Verdicts((_undecided(str(why)),)), budget, record, reading)
        return
    if asked.initial is not None and history.initial is not None:
        by = with_first_values(by, history, asked.engine)
    if asked.level is not None and by.model is not None:
        by = at_level(by, asked.level)
    for judged in _judged(by, budget):
        yield CheckResult(name, history, by, judged, budget, record, reading)


def _without_left_out(history: History) -> History:
    """The history without the operations that the user leaves out, and with a warning that counts them."""
    kept = history.filter(lambda operation: operation.f != LEFT_OUT)
    if len(kept) < len(history):
        warning = f"--f left out {len(history) - len(kept):,} of {len(history):,} operations"
        return kept.with_warnings((*kept.warnings, warning))
    return kept


def _judged(by: CheckerChoice, budget: Budget) -> Iterator[Verdicts]:
    try:
        yield from judging(by.history, by.checkers, budget, requested=by.requested)
    except HistoryError as error:
        if not by.guessed:
            raise
        # Nobody said that this is what the history is.
        advice = "" if "--f " in error.reason else f": {ADVICE}"
        what = by.model.name if by.model else "known history"
        yield Verdicts((_undecided(f"it is no {what}, {error.reason}{advice}"),))
    except (AttributeError, TypeError, ValueError) as error:
        from splitbrain.checkers.models.contract import misstep

        models = filter(None, map(model_in, by.checkers))
        wrong = next(filter(None, (misstep(each, by.history) for each in models)), "")
        if not wrong:
            raise
        raise ContractError(wrong) from error


def _undecided(why: str) -> Verdict:
    """The verdict `unknown` on a history whose model could not be inferred."""
    return Verdict("linearizable", Validity.UNKNOWN, why, details={"model": None, "engines": {}, "by_key": []})
