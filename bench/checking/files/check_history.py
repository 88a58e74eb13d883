"""Checks a file, a run directory or a `History`. The command line and `splitbrain.check` both call this module.

1. Load the history.
2. Choose the checkers (checker_choice.py), and run them in stages.
3. If the reader or the check had to guess, check each other interpretation too (ambiguous_input.py).

`history.reading` is the `FieldMapping` with which a file was read, if it needed one. Its `questions` are the
ambiguities, and its `answers` the meanings of responses. `history.reread` reads the file again with further options.
`options.chosen` is the model or checker that the user named, and `own_model` is a model that the user wrote.
"""

import os
from collections.abc import Iterator
from functools import partial
from itertools import chain
lazy from pathlib import Path

from msgspec import Struct
from msgspec.structs import astuple, replace

from splitbrain.checkers.checker import Budget, model_in
from splitbrain.checkers.consistency.clients import doubtful_client_fields
from splitbrain.checkers.input_validation import IGNORED_OPERATION
from splitbrain.checkers.linearizability.remaining_budget import Deadline
from splitbrain.checkers.models import Model, NoModelError
from splitbrain.checkers.models.catalogue import ADVICE
from splitbrain.checkers.models.operation_names import renamed, with_standard_names
from splitbrain.checkers.responses import COUNTER_UPDATES
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import (
    ContractError,
    HistoryError,
    InvalidResponseError,
    NoTimesError,
    OperationError,
    UnsupportedOperationError,
    UsageError,
)
from splitbrain.histories import files, initial
from splitbrain.histories.field_mapping import COUNT, NO_OPTIONS, Ambiguity, FieldMapping, Options, require_effect
from splitbrain.histories.history import History
from splitbrain.histories.jepsen_store import file_of, store_of
from splitbrain.histories.line_numbers import line_of
from splitbrain.histories.source import Truncation
from splitbrain.histories.store import load_content
from splitbrain.support.advice import TIME_OPTION, Advice, spelled
from splitbrain.support.time_limit import STEPS_PER_CLOCK_READ, OutOfTimeError, deadline_after, time_limit
lazy from splitbrain.checkers.models.contract import diagnose_step
lazy from splitbrain.checkers.models.user_models import adapt_to_custom_model, fits
lazy from splitbrain.reports.model.record import RunRecord

from ...storage.file_names import HISTORY
from ..stages import Verdicts, check_in_stages
from .check_result import CheckResult as CheckResult
from .checker_choice import (
    CheckerChoice,
    at_level,
    checkers_at_level,
    checkers_for,
    checkers_of_run,
    checkers_of_workload,
    maelstrom_workload,
    model_named,
    run_of,
    with_counts,
    with_initial_values,
    with_recorded_initial_values,
)
from .culprit_lines import with_culprit_lines
from .missing_times import load_for_level
from .options import CheckOptions as CheckOptions
from .rereading import queue_names, reread_for, workload_names
from .unchecked_responses import has_informative_updates, response_ambiguities
lazy from ...storage.run_directory import read_record
lazy from ..guarded_checker import error_verdict
lazy from .ambiguous_input import Interpretation, compare_interpretations
lazy from .assumptions import assumptions_behind, client_ambiguity
lazy from .jepsen_stores import checkers_of_store
lazy from .truncated_files import certain_verdicts, confirmed_results


def check_history(
    source: str | History, options: CheckOptions, budget: Budget, name: str = ""
) -> Iterator[CheckResult]:
    """Check a history, or the one at a path. The first result has the verdict, and later results add detail.

    Results are labelled with `name`, which defaults to the path. Raises HistoryError for an unreadable file or an
    operation that the model does not know, and ContractError for a model whose steps are malformed.
    """
    if not isinstance(source, str):
        yield from _Check(options, budget, name).confirmed_results(source)
        return
    run_history = os.path.join(source, HISTORY)
    file = run_history if os.path.isfile(run_history) else file_of(source)
    clock = Deadline(budget)
    try:
        with time_limit(deadline_after(budget.seconds)):
            history = _load(file, options)
    except OutOfTimeError:
        reason = f"timed out while reading the file: increase {TIME_OPTION}"
        yield unknown_result(History(), options, budget, name or source, reason)
        return
    except NoTimesError as error:
        if options.level is None:
            raise
        reason = f"the level {options.level} needs times: {error.reason}"
        yield unknown_result(History(), options, budget, name or source, reason)
        return
    # A short history gets the full budget, because its loading time was spent on imports.
    budget = clock.left() if len(history) >= STEPS_PER_CLOCK_READ else budget
    if history.reading is not None and not options.is_shared:  # Shared options may be meant for another file.
        require_effect(history.reading.unused, options.read_options, history.reading)
    if history.reading and not _may_be_reread(history, history.reading, options):
        history = history.with_source(file=None)  # The file's bytes need not be kept.
    check = _Check(replace(options, store=store_of(file, history.reading)), budget, name or source, run_of(file))
    try:
        for result in check.confirmed_results(history):
            yield result if check.run_dir else with_culprit_lines(result, history)
    except OperationError as error:
        line = line_of(history, error.operation, completion=isinstance(error, InvalidResponseError))
        raise (error if line is None else error.at(file, line)) from None


def unknown_result(history: History, options: CheckOptions, budget: Budget, name: str, reason: str) -> CheckResult:
    """The result `unknown`, for a history that was not checked."""
    return _Check(options, budget, name).unknown_result(history, None, reason)


def _may_be_reread(history: History, mapping: FieldMapping, options: CheckOptions) -> bool:
    may_have_status_codes = not {*COUNTER_UPDATES, "acquire"}.isdisjoint(mapping.names.values())
    return bool(
        mapping.questions
        or mapping.answers
        or may_have_status_codes
        or history.source.last_line
        or options.own_model
        or queue_names(options, history)
        or doubtful_client_fields(history)
        or has_informative_updates(history, mapping)
    )


def _load(file: str, options: CheckOptions) -> History:
    data = files.read(file)  # A pipe can be read only once.
    return load_for_level(partial(load_content, file, data, options.format), options)


class _Check(Struct, frozen=True):
    """The arguments of one check. `run_dir` is the run directory of the history, if it has one."""

    options: CheckOptions
    budget: Budget
    name: str
    run_dir: "Path | None" = None  # noqa: UP037

    def confirmed_results(self, source: History) -> Iterator[CheckResult]:
        """Like `results`, but a failure must not depend on a last line that may be truncated."""
        if source.source.last_line is None or source.source.last_line.is_ignored:
            return self.results(source)
        clock = Deadline(self.budget)  # Both checks share the time.
        unknown = partial(self.unknown_result, source, source.reading)
        return confirmed_results(source, lambda each: replace(self, budget=clock.left()).results(each), unknown)

    def results(self, source: History) -> Iterator[CheckResult]:
        """Like `_results`, but `sys.exit` in a model makes the check inconclusive, as in a run."""
        try:
            yield from self._results(source)
        except SystemExit as error:  # It must not end the caller's program, perhaps with exit code 0.
            stage = Verdicts((error_verdict("linearizable" if self.options.own_model else "of the workload", error),))
            yield replace(self.unknown_result(source, source.reading, ""), stage=stage, record=self._record())

    def _results(self, source: History) -> Iterator[CheckResult]:
        """Yield the result of each stage, or one unknown result if an ambiguity decides the verdict."""
        history = reread_for(self.options, source)
        if history.source.unresolved:
            yield self.unknown_result(history, history.reading, history.source.unresolved)
            return
        clock = Deadline(self.budget)
        questions = history.reading.questions if history.reading else ()
        stages = self._stages(history)
        try:
            first = next(stages)
        except HistoryError:  # The defaults do not work, but other choices may.
            result, _ = self._compare(history, Interpretation({}, questions, grade=""), clock)
            if result is None:
                raise
            yield result
            return

        if first.grade == "unknown" and (with_client := _with_guessed_client(history)):
            yield from self._results(with_client)
            return
        agreement = ""
        has_timed_out = first.grade == "unknown" and clock.spent()
        if not has_timed_out and (ambiguities := (*questions, *self._assumptions(first))):
            result, agreement = self._compare(history, _interpretation({}, ambiguities, first), clock)
            if result is not None:
                yield result
                return
        for result in chain([first], stages):
            yield replace(result, agreement=agreement if questions and result.has_model else "")

    def _assumptions(self, result: CheckResult, choices: Options = NO_OPTIONS) -> Iterator[Ambiguity]:
        """Yield the ambiguities that the reader could not see. A run's own history has none."""
        if self.run_dir is not None:
            return
        yield from response_ambiguities(result.history, result.choice, result.grade, self.options.names)
        # Other fields together with another model would explain many real violations by chance.
        if result.grade != "valid" and all(flag != "fields" for flag, _ in choices):
            yield from assumptions_behind(result, self.options)

    def _compare(self, history: History, default: Interpretation, clock: Deadline) -> tuple[CheckResult | None, str]:
        """Return an unknown result if the interpretations disagree, and otherwise None and a note."""
        try:
            comparison = compare_interpretations(default, partial(self._interpret, history, clock), clock)
        except OutOfTimeError:
            choose = Advice("the options shown under `Read as`", "fields= and answers=")
            advice = f"increase {TIME_OPTION}, or choose one with {choose}"
            reason = f"timed out before every interpretation of the file was checked: {advice}"
            return self.unknown_result(history, history.reading, reason), ""
        if not comparison.alternatives:
            return None, comparison.sentence
        result = self.unknown_result(history, history.reading, comparison.sentence)
        return replace(result, alternatives=comparison.alternatives), ""

    def _interpret(self, default: History, clock: Deadline, choices: Options) -> Interpretation:
        """Check the file as if the user had passed these options too. Raises OutOfTimeError."""
        read_options = {key: value for key, value in choices.items() if key[0] != "check"}
        try:
            check = replace(self, options=self._options_with(choices, default))
            with time_limit(deadline_after(clock.left().seconds)):
                history = default.reread(read_options) if read_options and default.reread else default
                history = history if len(read_options) == len(choices) else reread_for(check.options, history)
            questions = history.reading.questions if history.reading else ()
            if self._is_misread(history, default):
                return Interpretation(choices, questions, grade="")
            result = next(replace(check, budget=clock.left())._stages(history))
        except HistoryError, UsageError:  # The file, or the user's model or level, does not allow these options.
            return Interpretation(choices, (), grade="")
        if result.grade == "unknown" and clock.spent():
            raise OutOfTimeError
        if result.grade == "unknown" and ("check", "model") in choices:  # The values do not suit the other model.
            return Interpretation(choices, (), grade="")
        return _interpretation(choices, (*questions, *check._assumptions(result, choices)), result)

    def _options_with(self, choices: Options, history: History) -> CheckOptions:
        """Apply the choices that concern the check. Raises UsageError if the initial values are known."""
        options = self.options
        names = {f: kind for (flag, f), kind in choices.items() if flag == "f"}
        if model := choices.get(("check", "model")):
            options = replace(options, chosen=model_named(model))
        if workload := choices.get(("check", "workload")):
            options = replace(options, store=replace(options.store, workload=workload.replace("_", "-")))
        if initial_json := choices.get(("check", "initial")):
            if options.initial is not None or history.initial is not None:
                raise UsageError("the initial values are known")
            options = replace(options, initial=initial_json)
        return replace(options, names={**options.names, **names})

    def _is_misread(self, interpretation: History, default: History) -> bool:
        """Return whether an interpretation uses other fields than the default, and does not fit the user's model."""
        model = self.options.own_model
        if (
            model is None
            or not interpretation.reading
            or not default.reading
            or interpretation.reading.fields == default.reading.fields
        ):
            return False
        return not fits(model, self._normalized(interpretation, has_workload=False))

    def _stages(self, original: History) -> Iterator[CheckResult]:
        """Check one interpretation: normalize its operation names, choose the checkers, and run them."""
        options = self.options
        record = self._record()
        original = record.with_fault_ends(original) if record else original

        # Normalize the operations. A workload's checkers expect its own operation names, so detect that first.
        may_detect_workload = self.run_dir is None and options.chosen is None and options.level is None
        maelstrom_name = maelstrom_workload(original, options.store, options.workload) if may_detect_workload else None
        has_workload = self.run_dir is not None or options.workload is not None or maelstrom_name is not None
        history = self._normalized(original, has_workload)
        mapping = original.reading
        if has_workload and mapping is not None:
            mapping = replace(mapping, names={**workload_names(options, original), **options.names})
        notes: tuple[str, ...] = ()
        if options.own_model is not None:
            _, history, notes = astuple(adapt_to_custom_model(options.own_model, history))
        try:
            choice = self._choose_checkers(history, original.reading, maelstrom_name)
        except NoModelError as why:
            yield self._defer_to_recorded_verdict(
                replace(self.unknown_result(history, mapping, str(why)), record=record)
            )
            return

        # Adapt the chosen checkers to initial values, counts and the consistency level.
        if history.initial is not None:
            initialize = with_recorded_initial_values if options.initial is None else with_initial_values
            choice = initialize(choice, history, options.engine)
        # `COUNT` marks the operations whose responses are counts, such as the number of deleted keys.
        if mapping is not None and choice.model is not None and options.own_model is None:
            choice = with_counts(choice, history, mapping.with_meaning(COUNT), options.level, options.engine)
        if options.level is None or choice.model is not None:
            choice = at_level(choice, options.level)
        choice = replace(choice, notes=(*choice.notes, *notes))

        # Run them. The first stage has the verdict, and later ones add a counterexample and weaker guarantees.
        is_unfinished = self.run_dir is not None and record is None
        for stage in self._verdicts(choice, history.source.truncation):
            verdict = stage.verdicts[0]
            if choice.ignores_initial_values and verdict.validity is Validity.INVALID and self.run_dir is None:
                reason = f"{verdict.checker} assumes empty keys, but the file has initial values: choose another model"
                yield self.unknown_result(history, mapping, f"{reason} ({verdict.reason})")
                return
            result = CheckResult(self.name, history, choice, stage, self.budget, record, mapping, is_unfinished)
            yield self._defer_to_recorded_verdict(result)

    def _verdicts(self, choice: CheckerChoice, truncation: Truncation | None) -> Iterator[Verdicts]:
        if truncation is None:
            return _verdicts_of(choice, self.budget)
        return certain_verdicts(choice, truncation, partial(_verdicts_of, budget=self.budget))

    def _defer_to_recorded_verdict(self, result: CheckResult) -> CheckResult:
        """Use a stored run's own verdict if a model that was merely inferred does not accept its history.

        That model may be wrong. For example, a user's `write` may add to a sum. A violation may also rest on a
        response of a declared store whose meaning the run left open.
        """
        if result.record and "unclear-response" in result.record.doubts and not all(result.verdicts):
            return replace(result, stage=_unknown(result.record.sentence))
        if self.run_dir is None or not result.choice.is_inferred or all(result.verdicts):
            return result
        if self.options.level is not None:  # The run's own checkers may have required a weaker level.
            return result
        record = result.record
        if record is not None and record.grade in ("invalid", "crashed"):
            return result
        if record is None or record.grade in ("unknown", "interrupted"):
            option = Advice("--workload or --model", "model=")
            reason = f"the run's own checkers reached no verdict and are not loaded: pass {option}"
            return replace(result, stage=_unknown(reason))
        own = Verdict("of the run", Validity.VALID, f"according to the run's own checkers: {record.sentence}")
        return replace(result, stage=Verdicts((own,)))

    def _record(self) -> RunRecord | None:
        if self.run_dir is None:
            return None
        return read_record(self.run_dir)

    def _normalized(self, history: History, has_workload: bool) -> History:
        """Apply initial values, renamings and exclusions. Without a workload, also normalize the operation names."""
        options = self.options
        if options.initial is not None:
            history = initial.with_initial(history, initial.parse(options.initial))
        if has_workload:
            history = renamed(history, {**workload_names(options, history), **options.names})
        else:
            known = options.chosen.functions if isinstance(options.chosen, Model) else frozenset()
            history = with_standard_names(history, options.names, known)
        return _without_excluded(history) if IGNORED_OPERATION in options.names.values() else history

    def _choose_checkers(
        self, history: History, mapping: FieldMapping | None, maelstrom_name: str | None
    ) -> CheckerChoice:
        """Choose the checkers, preferring the user's choice to the run's. Raises NoModelError if none fits."""
        options = self.options
        if maelstrom_name is not None:
            return checkers_of_store(history, maelstrom_name, options.store, options.engine)
        if options.level is not None:
            return checkers_at_level(history, options.level, options.chosen, options.engine, mapping)
        if options.chosen is None and options.workload is not None:
            return checkers_of_workload(history, options.workload, options.engine, self.run_dir)
        if options.chosen is None and self.run_dir is not None:
            return checkers_of_run(history, self.run_dir, options.engine)
        return checkers_for(history, options.chosen, options.engine, mapping)

    def unknown_result(self, history: History, mapping: FieldMapping | None, reason: str) -> CheckResult:
        """Return `unknown`. A run's recorded violations still count, unless the user named a model or level."""
        choice = CheckerChoice(history, (), is_inferred=self.options.chosen is None and self.options.level is None)
        return CheckResult(self.name, history, choice, _unknown(reason), self.budget, field_mapping=mapping)


def _interpretation(choices: Options, ambiguities: tuple[Ambiguity, ...], result: CheckResult) -> Interpretation:
    if result.stage.interrupted:
        raise KeyboardInterrupt
    unused = result.history.reading.unused if result.history.reading else ()
    return Interpretation(
        choices, ambiguities, result.grade if result.has_model else "", unused, result.has_only_writes
    )


def _with_guessed_client(history: History) -> History | None:
    """Read a doubtful client field as if the user had named it, and make that choice an ambiguity."""
    if history.reread is None or not (ambiguity := client_ambiguity(history)):
        return None
    history = history.reread(ambiguity.default)
    assert history.reading is not None
    return history.with_source(reading=replace(history.reading, questions=(ambiguity, *history.reading.questions)))


def _without_excluded(history: History) -> History:
    """Remove the operations that --f excludes, and add a warning with their count."""
    included = history.filter(lambda operation: operation.f != IGNORED_OPERATION)
    if len(included) < len(history):
        warning = f"{spelled('f')} excluded {len(history) - len(included):,} of {len(history):,} operations"
        return included.with_warnings((*included.warnings, warning))
    return included


def _verdicts_of(choice: CheckerChoice, budget: Budget) -> Iterator[Verdicts]:
    """Yield the verdicts in stages. They are unknown if the history does not fit an inferred model."""
    try:
        yield from check_in_stages(choice.history, choice.checkers, budget, requested=choice.requested)
    except HistoryError as error:
        if not choice.is_inferred:
            raise
        # The model was only inferred, so this is not an error in the history.
        advice = "" if isinstance(error, UnsupportedOperationError) else f": {ADVICE}"
        what = f"the model {choice.model.name}" if choice.model else "any known model"
        yield _unknown(f"the history does not fit {what}: {error.reason}{advice}")
    except (AttributeError, TypeError, ValueError) as error:  # A model's step may have returned the wrong shape.
        models = filter(None, map(model_in, choice.checkers))
        diagnosis = next(filter(None, (diagnose_step(model, choice.history) for model in models)), "")
        if not diagnosis:
            raise
        raise ContractError(diagnosis) from error


def _unknown(reason: str) -> Verdicts:
    """The verdict on a history for which no model was chosen."""
    details: dict[str, object] = {"model": None, "engines": {}, "by_key": []}
    return Verdicts((Verdict("linearizable", Validity.UNKNOWN, reason, details=details),))
