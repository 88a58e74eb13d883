"""Checks a file, a run directory or a `History`. The command line and `splitbrain.check` both call this module.

1. Load the history.
2. If the file is ambiguous, check each interpretation of it (ambiguous_input.py).
3. Choose the checkers (checker_choice.py), and run them in stages.
4. If the history is invalid, test whether an assumption is the only reason (assumptions.py).

`history.reading` is the `FieldMapping` with which a file was read, if it needed one. Its `questions` are the
ambiguities, and its `answers` the meanings of responses. `history.reread` reads the file again with further options.
`options.chosen` is the model or checker that the user named, and `own_model` is a model that the user wrote.
"""

import os
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import cache, partial
from itertools import chain
from typing import Any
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
from splitbrain.checkers.responses import COUNTER_UPDATES, STATUS_CODES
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
from splitbrain.histories.field_mapping import (
    COUNT,
    FieldMapping,
    command_line,
    field_option,
    option_token,
    require_effect,
)
from splitbrain.histories.history import History
from splitbrain.histories.jepsen_store import file_of, store_of
from splitbrain.histories.line_numbers import MAX_REREAD_BYTES, LineNumbers
from splitbrain.histories.source import Truncation
from splitbrain.histories.store import load_content
from splitbrain.histories.time_limit import RECORDS_PER_CHECK, OutOfTimeError, time_limit
from splitbrain.support.advice import TIME_OPTION, Advice, spelled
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
    run_of,
    with_counts,
    with_initial_values,
    with_recorded_initial_values,
)
from .culprit_lines import with_culprit_lines
from .missing_times import load_for_level
from .options import CheckOptions as CheckOptions
from .rereading import queue_names, reread_for, with_queue_names, workload_names
from .unchecked_responses import with_ignored_responses
lazy from ...storage.run_directory import read_record
lazy from ..guarded_checker import error_verdict
lazy from .ambiguous_input import Alternative, Comparison, InterpretationGrade, compare_interpretations
lazy from .assumptions import (
    assumption_about_bank_reads,
    assumption_about_deletes,
    assumption_about_keyed_queues,
    assumption_about_priorities,
    assumption_about_versions,
    doubtful_assumption,
)
lazy from .guessed_client import client_alternatives, confirms_guess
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
        with time_limit(budget.seconds):
            history, content = _load(file, options)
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
    budget = clock.left() if len(history) >= RECORDS_PER_CHECK else budget
    if history.reading is not None and not options.is_shared:  # Shared options may be meant for another file.
        require_effect(history.reading.unused, options.read_options, history.reading)
    if history.reading and not (
        _may_be_ambiguous(history.reading)
        or history.source.last_line
        or options.own_model
        or queue_names(options, history)
        or doubtful_client_fields(history)
    ):
        history = history.with_source(file=None)  # Nothing is ambiguous, so the file's bytes need not be kept.
    check = _Check(replace(options, store=store_of(file, history.reading)), budget, name or source, run_of(file))
    lines = LineNumbers(history, file, options.format, options.read_options, content)
    try:
        for result in check.confirmed_results(history):
            yield result if check.run_dir else with_culprit_lines(result, lines)
    except OperationError as error:
        line = lines.of(error.operation, completion=isinstance(error, InvalidResponseError))
        raise (error if line is None else error.at(file, line)) from None


def unknown_result(history: History, options: CheckOptions, budget: Budget, name: str, reason: str) -> CheckResult:
    """The result `unknown`, for a history that was not checked."""
    return _Check(options, budget, name).unknown_result(history, None, reason)


def _may_be_ambiguous(mapping: FieldMapping) -> bool:
    may_have_status_codes = not {*COUNTER_UPDATES, "acquire"}.isdisjoint(mapping.names.values())
    return bool(mapping.questions or mapping.answers) or may_have_status_codes


def _load(file: str, options: CheckOptions) -> tuple[History, bytes | None]:
    """Load a history. Also return the content for line numbers, if it is short and not that of an ordinary file."""
    data = files.read(file)  # A pipe can be read only once.
    history = load_for_level(partial(load_content, file, data, options.format), options)
    return history, None if os.path.isfile(file) or len(data) >= MAX_REREAD_BYTES else data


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
        """Yield the result of each stage, or one unknown result if an ambiguity or assumption decides the verdict."""
        history = reread_for(self.options, source)

        @cache  # The comparison of interpretations needs this verdict too.
        def start() -> tuple[CheckResult, Iterator[CheckResult]]:
            stages = self._stages(history)
            return next(stages), stages

        try:
            comparison = self._compare_interpretations(history, lambda: start()[0])
        except OutOfTimeError:
            choose = Advice("the options shown under `Read as`", "fields= and answers=")
            advice = f"increase {TIME_OPTION}, or choose one with {choose}"
            reason = f"timed out before every interpretation of the file was checked: {advice}"
            yield self.unknown_result(history, history.reading, reason)
            return
        if comparison is not None and comparison.alternatives:
            result = self.unknown_result(history, history.reading, comparison.sentence)
            as_initial = self._offer_initial_value(source, comparison.unwritten_number)
            yield replace(result, alternatives=(*comparison.alternatives, *as_initial))
            return

        first_result, stages = start()
        if question := self._ask_about_status_codes(history, first_result):
            yield question
            return

        if results := self._with_possible_clients(history, first_result):
            yield from results
            return

        ambiguous_result, notes = self._check_assumption(history, first_result)
        if ambiguous_result is not None:
            yield ambiguous_result
            return

        for result in chain([first_result], stages):
            choice = replace(result.choice, notes=(*result.choice.notes, *notes))
            yield replace(result, choice=choice, agreement=comparison.sentence if comparison else "")

    def _compare_interpretations(self, history: History, check_default: Callable[[], CheckResult]) -> Comparison | None:
        """Check each interpretation that the file allows. Return None if there is only one."""
        if history.reading is None or not history.reading.questions:
            return None

        def decide(interpretation: History, budget: Budget) -> InterpretationGrade:
            if self._is_misread(interpretation, history):
                return InterpretationGrade("unknown", has_model=False, interrupted=False)
            is_default = interpretation is history
            result = check_default() if is_default else next(replace(self, budget=budget)._stages(interpretation))
            # Only `_unknown` sets the model to None. Checkers that need no model omit the key.
            has_model = result.verdicts[0].details.get("model", "") is not None
            return InterpretationGrade(result.grade, has_model, result.stage.interrupted, result.has_only_writes)

        return compare_interpretations(history, decide, self.budget)

    def _offer_initial_value(self, history: History, number: str) -> Iterator[Alternative]:
        """Yield the choice that keys start with this number, if that makes the history valid."""
        if not number or self.options.initial is not None or history.initial is not None:
            return
        other_check = replace(self, options=replace(self.options, initial=number))
        with suppress(HistoryError, UsageError):  # The model may not allow this initial value.
            if next(other_check.results(history)).grade == "valid":
                yield Alternative("the initial value", "valid", str(Advice(f"--initial {number}", f"initial={number}")))

    def _ask_about_status_codes(self, history: History, result: CheckResult) -> CheckResult | None:
        """If a file's verdict depends on responses that may be status codes, show the verdict for each meaning."""
        codes: Any = result.verdicts[0].details.get(STATUS_CODES)
        mapping, reread = history.reading, history.reread
        if not codes or mapping is None or reread is None:
            return None
        names = [f for f, kind in mapping.names.items() if kind in codes]
        tokens = [f"{option_token(f)}:{token}" for f in names for token in codes[mapping.names[f]]]
        alternatives = []
        for label, meaning in (("results", "value"), ("status codes", "ok")):
            choice = {("answers", token): meaning for token in tokens}
            grade = next(self._stages(reread(choice))).grade
            alternatives.append(Alternative(label, grade, command_line(choice)))
        reason = f"It depends on what the responses to {' and '.join(names)} are:"
        return replace(self.unknown_result(history, mapping, reason), alternatives=tuple(alternatives))

    def _with_possible_clients(self, history: History, result: CheckResult) -> Iterable[CheckResult] | None:
        """If the verdict is unknown only because the client field was guessed, confirm that guess or ask about it."""
        fields = doubtful_client_fields(history) if result.grade == "unknown" else ()
        reread = history.reread
        if not fields or reread is None:
            return None
        alternatives = client_alternatives(fields, lambda option: next(self.results(reread(option))))
        if not alternatives:
            return None
        if confirms_guess(fields[0], alternatives):
            return self.results(reread(field_option("client", fields[0])))
        reason = f"Most operations have a `{fields[0]}` of their own. It depends on which field is the client:"
        return [replace(self.unknown_result(history, history.reading, reason), alternatives=tuple(alternatives))]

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

    def _check_assumption(self, history: History, result: CheckResult) -> tuple[CheckResult | None, tuple[str, ...]]:
        """Check an invalid history again without a doubtful assumption, such as that keys start empty.

        Return (a result that shows both verdicts, ()) if the user must decide, and otherwise (None, notes).
        """
        verdict = result.verdicts[0]
        if verdict.validity is not Validity.INVALID or self.run_dir is not None:
            return None, ()
        if result.choice.ignores_initial_values:
            reason = f"{verdict.checker} assumes empty keys, but the file has initial values: choose another model"
            return self.unknown_result(result.history, result.field_mapping, f"{reason} ({verdict.reason})"), ()
        options = self.options
        assumption = assumption_about_deletes(result.choice, result.history, options.store)
        assumption = assumption or assumption_about_bank_reads(result.choice, options)
        if assumption is None and options.initial is None:
            assumption = assumption_about_versions(result.choice, result.history, options.store)
            assumption = assumption or assumption_about_priorities(result.choice, history, options.store)
            assumption = assumption or assumption_about_keyed_queues(result.choice, result.history, options.store)
            assumption = assumption or doubtful_assumption(result.choice, verdict, options.store)
        if assumption is None:
            return None, ()
        chosen = assumption.model or options.chosen
        other_check = replace(
            self, options=replace(options, initial=assumption.initial, store=assumption.store, chosen=chosen)
        )
        try:
            other = next(other_check._stages(with_queue_names(other_check.options, history)))
        except HistoryError:  # The operations do not allow the other choice.
            return None, ()
        if other.grade not in assumption.asks_if:
            return None, assumption.notes(other.grade, other.sentence)
        ambiguous_result = self.unknown_result(
            result.history, result.field_mapping, f"It depends on {assumption.subject}:"
        )
        return replace(ambiguous_result, alternatives=assumption.alternatives(other.grade)), ()

    def _stages(self, original: History) -> Iterator[CheckResult]:
        """Check one interpretation: normalize its operation names, choose the checkers, and run them."""
        options = self.options
        record = self._record()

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
            mapping = with_ignored_responses(mapping, history, choice)
        if options.level is None or choice.model is not None:
            choice = at_level(choice, options.level)
        choice = replace(choice, notes=(*choice.notes, *notes))

        # Run them. The first stage has the verdict, and later ones add a counterexample and weaker guarantees.
        is_unfinished = self.run_dir is not None and record is None
        for stage in self._verdicts(choice, history.source.truncation):
            result = CheckResult(self.name, history, choice, stage, self.budget, record, mapping, is_unfinished)
            yield self._defer_to_recorded_verdict(result)

    def _verdicts(self, choice: CheckerChoice, truncation: Truncation | None) -> Iterator[Verdicts]:
        if truncation is None:
            return _verdicts_of(choice, self.budget)
        return certain_verdicts(choice, truncation, partial(_verdicts_of, budget=self.budget))

    def _defer_to_recorded_verdict(self, result: CheckResult) -> CheckResult:
        """Use a stored run's own verdict if a model that was merely inferred does not accept its history.

        That model may be wrong. For example, a user's `write` may add to a sum.
        """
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
