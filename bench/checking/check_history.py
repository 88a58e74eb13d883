"""Checks a file, a run directory or a `History`. The command line and `splitbrain.check` both call this module.

A *reading* is one interpretation of a file's fields and responses (see ambiguous_input.py).
"""

import os
from collections.abc import Iterator
from itertools import chain
from typing import TYPE_CHECKING, Final

from msgspec import Struct
from msgspec.structs import astuple, replace

from splitbrain.checkers.checker import Budget, model_in
from splitbrain.checkers.consistency.levels import WITHOUT_TIMES
from splitbrain.checkers.input_validation import LEFT_OUT
from splitbrain.checkers.linearizability.remaining_budget import Deadline
from splitbrain.checkers.models import Model, NoModelError
from splitbrain.checkers.models.catalogue import ADVICE
from splitbrain.checkers.models.operation_names import renamed, with_usual_names
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import AnswerError, ContractError, HistoryError, NoTimesError, OperationError
from splitbrain.histories import initial
from splitbrain.histories.field_mapping import (
    COUNT,
    OWN_MODEL,
    FieldMapping,
    field_option,
    option_token,
    require_effect,
)
from splitbrain.histories.history import History
from splitbrain.histories.jepsen_store import file_of, store_of
from splitbrain.histories.source import is_part
from splitbrain.histories.store import load_with
from splitbrain.histories.time_limit import BETWEEN_LOOKS, OutOfTimeError, time_limit

from ..storage.file_names import HISTORY
from .check_result import CheckResult as CheckResult
from .checker_choice import (
    CheckerChoice,
    at_level,
    checkers_at_level,
    checkers_for,
    checkers_of_run,
    checkers_of_workload,
    maelstrom_workload,
    run_of,
    with_counts,
    with_first_values,
)
from .options import CheckOptions as CheckOptions
from .stages import Verdicts, check_in_stages
from .unchecked_responses import with_ignored_answers

if TYPE_CHECKING:
    from pathlib import Path

    from splitbrain.reports.model.record import RunRecord

    from .ambiguous_input import Comparison

_OUT_OF_TIME: Final = (
    "timed out before every interpretation of the file was checked: increase --time, or choose one "
    "with the options shown under `Read as`"
)


def check_history(given: str | History, asked: CheckOptions, budget: Budget, name: str = "") -> Iterator[CheckResult]:
    """Check a history, or the one at a path. The first result has the verdict, and later results add detail.

    Results are labelled with `name`, which defaults to the path. Raises HistoryError for an unreadable file or an
    operation that the model does not know, and ContractError for a model whose steps are malformed.
    """
    if not isinstance(given, str):
        yield from _Check(asked, budget, name).results(given)
        return
    file = inside if os.path.isfile(inside := os.path.join(given, HISTORY)) else file_of(given)
    clock = Deadline(budget)
    try:
        with time_limit(budget.seconds):
            history = _loaded(file, asked)
    except OutOfTimeError:
        why = "timed out while reading the file: increase --time"
        yield undecided(History(), asked, budget, name or given, why)
        return
    # A short history gets the full budget, because its loading time was spent on imports.
    budget = clock.left() if len(history) >= BETWEEN_LOOKS else budget
    if history.reading is not None and not asked.is_shared:
        require_effect(history.reading.unused, asked.options)
    if history.reading and not (history.reading.questions or history.reading.answers or asked.own_model):
        history = history.with_source(file=None)  # its bytes need not be kept
    check = _Check(replace(asked, store=store_of(file, history.reading)), budget, name or given, run_of(file))
    try:
        yield from check.results(history)
    except OperationError as error:
        raise _with_line(error, history, file, asked) from None


def undecided(history: History, asked: CheckOptions, budget: Budget, name: str, why: str) -> CheckResult:
    """The result `unknown`, for a history that was not checked."""
    return _Check(asked, budget, name).undecided(history, None, why)


def _loaded(file: str, asked: CheckOptions) -> History:
    """Load a history. It may lack timestamps if the level needs only the order of each client's operations."""
    try:
        return load_with(file, asked.format, asked.options)
    except NoTimesError:
        if asked.level not in WITHOUT_TIMES:
            raise
    return load_with(file, asked.format, {**asked.options, **field_option("call")})


class _Check(Struct, frozen=True):
    """The arguments of one check. `run` is the run directory of the history, if it has one."""

    asked: CheckOptions
    budget: Budget
    name: str
    run: "Path | None" = None

    def results(self, given: History) -> Iterator[CheckResult]:
        """Yield the result of each stage, or one question if an ambiguity or an assumption decides the verdict."""
        history = _reread_for(self.asked, given)

        try:
            readings = self._compare_readings(history)
        except OutOfTimeError:
            yield self.undecided(history, history.reading, _OUT_OF_TIME)
            return
        if readings is not None and readings.alternatives:
            result = self.undecided(history, history.reading, readings.sentence)
            yield replace(result, alternatives=readings.alternatives)
            return

        stages = self._stages(history)
        decided = next(stages)

        question, notes = self._doubt_assumption(history, decided)
        if question is not None:
            yield question
            return

        for result in chain([decided], stages):
            choice = replace(result.choice, notes=(*result.choice.notes, *notes))
            yield replace(result, choice=choice, agreement=readings.sentence if readings else "")

    def _compare_readings(self, history: History) -> "Comparison | None":
        """Check each reading that the file allows. Return None if there is only one."""
        if history.reading is None or not history.reading.questions:
            return None
        from .ambiguous_input import ReadingGrade, compare

        def decide(read: History, left: Budget) -> ReadingGrade:
            if self._is_misread(read, history):
                return ReadingGrade("unknown", has_model=False, interrupted=False)
            result = next(replace(self, budget=left)._stages(read))
            has_model = result.verdicts[0].details.get("model", "") is not None
            return ReadingGrade(result.grade, has_model, result.stage.interrupted, result.has_only_writes)

        return compare(history, decide, self.budget)

    def _is_misread(self, read: History, first: History) -> bool:
        """Whether `read` maps fields differently from `first`, and its operations do not fit the user's model."""
        model = self.asked.own_model
        if model is None or not read.reading or not first.reading or read.reading.fields == first.reading.fields:
            return False
        from splitbrain.checkers.models.user_models import fits

        return not fits(model, self._named(read, has_workload=False))

    def _doubt_assumption(self, history: History, decided: CheckResult) -> tuple[CheckResult | None, tuple[str, ...]]:
        """Return a question if the history is invalid only under a doubtful assumption, and otherwise notes about it.

        For example, if transactions read 0 from keys that were never written, the initial value may be 0.
        """
        verdict = decided.verdicts[0]
        if verdict.validity is not Validity.INVALID or self.run is not None:
            return None, ()
        from .assumptions import doubted, doubted_deletes

        options = self.asked
        doubt = doubted_deletes(decided.choice, decided.history, options.store)
        doubt = doubt or (doubted(decided.choice, verdict, options.store) if options.initial is None else None)
        if doubt is None:
            return None, ()
        chosen = doubt.model or options.chosen
        otherwise = replace(self, asked=replace(options, initial=doubt.initial, store=doubt.store, chosen=chosen))
        try:
            other = next(otherwise._stages(history))
        except HistoryError:  # The operations do not allow the other choice.
            return None, ()
        if other.grade not in doubt.asks_if:
            return None, doubt.notes(other.grade, other.sentence)
        question = self.undecided(decided.history, decided.reading, f"It depends on {doubt.subject}:")
        return replace(question, alternatives=doubt.alternatives(other.grade)), ()

    def _stages(self, original: History) -> Iterator[CheckResult]:
        """Check one reading: normalize its operation names, choose the checkers, and run them."""
        options, record = self.asked, self._record()
        is_left_open = self.run is None and options.chosen is None and options.level is None
        of_maelstrom = maelstrom_workload(original, options.store, options.workload) if is_left_open else None
        has_workload = self.run is not None or options.workload is not None or of_maelstrom is not None
        history, reading = self._named(original, has_workload), original.reading
        if has_workload and reading is not None:
            reading = replace(reading, names=options.names)
        notes: tuple[str, ...] = ()
        if options.own_model is not None:
            from splitbrain.checkers.models.user_models import fitted

            _, history, notes = astuple(fitted(options.own_model, history))
        try:
            choice = self._choose(history, original.reading, of_maelstrom)
        except NoModelError as why:
            yield self._as_recorded(replace(self.undecided(history, reading, str(why)), record=record))
            return
        if options.initial is not None and history.initial is not None:
            choice = with_first_values(choice, history, options.engine)
        if reading is not None and choice.model is not None and options.own_model is None:
            choice = with_counts(choice, history, reading.with_meaning(COUNT), options.level, options.engine)
            reading = with_ignored_answers(reading, history, choice)
        if options.level is not None and choice.model is not None:
            choice = at_level(choice, options.level)
        choice = replace(choice, notes=(*choice.notes, *notes))
        is_unfinished = self.run is not None and record is None
        for stage in _verdicts_of(choice, self.budget):
            result = CheckResult(self.name, history, choice, stage, self.budget, record, reading, is_unfinished)
            yield self._as_recorded(result)

    def _as_recorded(self, result: CheckResult) -> CheckResult:
        """Keep an inferred model from overruling the run's own checkers. A user's `write` may add to a sum, for
        example.
        """
        if self.run is None or not result.choice.guessed or all(result.verdicts):
            return result
        record = result.record
        if record is not None and record.grade in ("invalid", "crashed"):
            return result
        if record is None or record.grade in ("unknown", "interrupted"):
            why = "the run's own checkers reached no verdict and are not loaded: pass --workload or --model"
            return replace(result, stage=_unknown(why))
        own = Verdict("of the run", Validity.VALID, f"according to the run's own checkers: {record.sentence}")
        return replace(result, stage=Verdicts((own,)))

    def _record(self) -> "RunRecord | None":
        if self.run is None:
            return None
        from ..storage.run_directory import read_record

        return read_record(self.run)

    def _named(self, history: History, has_workload: bool) -> History:
        """Apply initial values, renamings and exclusions. Without a workload, also normalize the operation names."""
        options = self.asked
        if options.initial is not None:
            history = initial.with_initial(history, initial.parse(options.initial))
        if has_workload:
            history = renamed(history, options.names)
        else:
            known = options.chosen.functions if isinstance(options.chosen, Model) else frozenset()
            history = with_usual_names(history, options.names, known)
        return _without_left_out(history) if LEFT_OUT in options.names.values() else history

    def _choose(self, history: History, reading: FieldMapping | None, of_maelstrom: str | None) -> CheckerChoice:
        """Choose the checkers, preferring the user's choice to the run's. Raises NoModelError if none fits."""
        options = self.asked
        if of_maelstrom is not None:
            from .jepsen_stores import checkers_of_store

            return checkers_of_store(history, of_maelstrom, options.store, options.engine)
        if options.level is not None:
            return checkers_at_level(history, options.level, options.chosen, options.engine, reading)
        if options.chosen is None and options.workload is not None:
            return checkers_of_workload(history, options.workload, options.engine, self.run)
        if options.chosen is None and self.run is not None:
            return checkers_of_run(history, self.run, options.engine)
        return checkers_for(history, options.chosen, options.engine, reading)

    def undecided(self, history: History, reading: FieldMapping | None, why: str) -> CheckResult:
        """Return `unknown`. A run's recorded violations still count, unless the user named a model or level."""
        choice = CheckerChoice(history, (), guessed=self.asked.chosen is None and self.asked.level is None)
        return CheckResult(self.name, history, choice, _unknown(why), self.budget, reading=reading)


def _with_line(error: OperationError, history: History, file: str, asked: CheckOptions) -> HistoryError:
    """Add the operation's line number to the error, if it can be found."""
    from splitbrain.histories.line_numbers import line_of

    line = line_of(history, error.operation, isinstance(error, AnswerError), file, asked.format, asked.options)
    return error if line is None else error.at(file, line)


def _reread_for(asked: CheckOptions, history: History) -> History:
    """Reread the file, using the user's model and initial values to resolve its ambiguities."""
    if asked.own_model is not None:
        return _for_own_model(history)
    is_explicit = isinstance(asked.chosen, Model) or asked.initial is not None
    if not is_explicit or history.reading is None or history.reread is None:
        return history
    initial_tokens, known_functions = set[str](), set[str]()
    if isinstance(model := asked.chosen, Model):
        initial_tokens = {
            model.name.partition(":")[2],
            option_token(model.initial) if isinstance(model.initial, str | int) else "",
        }
        known_functions = {*model.functions, *model.others}
    if asked.initial is not None:
        initial_value = initial.parse(asked.initial)
        initial_tokens |= {*map(option_token, (initial.of_keys(initial_value) or {"": initial_value}).values())}
    initial_tokens = {*initial_tokens, *(each.strip('"') for each in initial_tokens)} - {"null"}
    options: dict[tuple[str, str], str] = {}
    reading = history.reading
    doubts = [entry for each in reading.questions for choice in each.choices.values() for entry in choice.items()]
    for f, kind in reading.names.items():
        matching_tokens = {
            *reading.answers.get(f, ()),
            *(key.partition(":")[2] for (_, key), _ in doubts),
        } & initial_tokens
        options |= {
            ("answers", f"{option_token(f)}:{each}"): "value" for each in matching_tokens if kind in ("read", "get")
        }
        fitting = [ours for key, ours in doubts if key == ("f", f) and ours in known_functions]
        options |= {("f", f): fitting[0]} if len(fitting) == 1 else {}
    return history.reread(options) if options else history


def _for_own_model(history: History) -> History:
    """Reread a history that was loaded without the user's model, unless the user has changed its operations."""
    file, reading = history.source.file, history.reading
    if file is None or history.reread is None or reading is None or reading.is_for_own_model:
        return history
    return history.reread({OWN_MODEL: ""}) if is_part(history.operations, file.loaded.operations) else history


def _without_left_out(history: History) -> History:
    """Remove the operations that --f excludes, and add a warning with their count."""
    included = history.filter(lambda operation: operation.f != LEFT_OUT)
    if len(included) < len(history):
        warning = f"--f excluded {len(history) - len(included):,} of {len(history):,} operations"
        return included.with_warnings((*included.warnings, warning))
    return included


def _verdicts_of(choice: CheckerChoice, budget: Budget) -> Iterator[Verdicts]:
    """Yield the verdicts in stages. They are unknown if the history does not fit an inferred model."""
    try:
        yield from check_in_stages(choice.history, choice.checkers, budget, requested=choice.requested)
    except HistoryError as error:
        if not choice.guessed:
            raise
        # The model was only inferred, so this is not an error in the history.
        advice = "" if "--f " in error.reason else f": {ADVICE}"
        what = f"the model {choice.model.name}" if choice.model else "any known model"
        yield _unknown(f"the history does not fit {what}: {error.reason}{advice}")
    except (AttributeError, TypeError, ValueError) as error:
        from splitbrain.checkers.models.contract import misstep

        models = filter(None, map(model_in, choice.checkers))
        wrong = next(filter(None, (misstep(each, choice.history) for each in models)), "")
        if not wrong:
            raise
        raise ContractError(wrong) from error


def _unknown(why: str) -> Verdicts:
    """The verdict on a history for which no model was chosen."""
    details: dict[str, object] = {"model": None, "engines": {}, "by_key": []}
    return Verdicts((Verdict("linearizable", Validity.UNKNOWN, why, details=details),))
