"""`splitbrain.check`, the public function that checks a history."""

import os
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

import msgspec

from splitbrain.checkers.checker import Budget, Checker, budget_of
from splitbrain.checkers.input_validation import IGNORED_OPERATION
from splitbrain.checkers.models import Model
from splitbrain.checkers.models.catalogue import model_of
from splitbrain.checkers.models.operation_names import parse_names
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories.argument_errors import argument_error, conversion_advice
from splitbrain.histories.dataframe import from_pandas_with
from splitbrain.histories.field_mapping import RawOption, option_text, require_effect
from splitbrain.histories.history import History
from splitbrain.histories.value import to_value
from splitbrain.reports.formatting.clients import names_in_file, with_client_names
from splitbrain.reports.formatting.labels import verdict_name
from splitbrain.support.advice import advice_for_python
from splitbrain.support.units import Duration
lazy from splitbrain.histories.dictionaries import are_records, from_records_with

from ..stages import COUNTEREXAMPLE_STAGE
from .check_history import CheckOptions, CheckResult, check_history
from .checker_choice import level_named, model_named
from .missing_times import load_for_level


def check(
    history: History | str | os.PathLike[str] | Iterable[object],
    model: Model | str | None = None,
    budget: Budget | Duration | None = None,
    *,
    level: str | None = None,
    initial: object = None,
    f: Mapping[str, str | None] | str | None = None,
    fields: RawOption = None,
    answers: RawOption = None,
) -> Verdict:
    """Check a history, as `splitbrain check` does. Only a valid verdict is truthy.

    >>> history = [
    ...     {"client": 0, "op": "write", "value": 1, "start": 0, "end": 1},
    ...     {"client": 1, "op": "read", "value": None, "start": 2, "end": 3},
    ... ]
    >>> check(history)
    <Verdict: invalid, not linearizable: stale read or lost write>

    Raises UsageError for bad arguments, HistoryError for an operation that the model does not know, and ContractError
    for a malformed model step. The model's own exceptions propagate, unless a violation has been found. If it calls
    `sys.exit` before that, the verdict is inconclusive.

    Args:
        history: A history, a list of records, a DataFrame, a file, or a run directory. A run uses its workload's
            checkers, and its other recorded violations count too.
        model: A model, or a name such as `"register:0"` or `"module:NAME"`. By default it is inferred; if none fits,
            the verdict is inconclusive.
        budget: Resource limits, or a time limit. The default is 60 s and 2 GB.
        level: A name from `splitbrain list levels`.
        initial: The initial value of every key, or a dictionary with one per key.
        f: Renames operations, as in `{"popleft": "dequeue"}`. None ignores an operation.
        fields: `{"client": "worker"}`, or a string as for `--fields`.
        answers: `{"vetoed": "fail"}`, or a string as for `--answers`.
    """
    if level is not None:
        if not isinstance(level, str):
            raise argument_error("a level is a name such as 'serializable'", level)
        level = level_named(level)
    options = CheckOptions(
        chosen_model(model),
        names=operation_names(f),
        fields=option_text(fields),
        responses=option_text(answers),
        level=level,
        initial=None if initial is None else _as_json(initial),
    )
    with advice_for_python():
        source = _history_or_path(history, options)
        return merged_verdict(check_until_counterexample(source, options, budget_of(budget)))


def check_until_counterexample(source: str | History, options: CheckOptions, budget: Budget) -> CheckResult:
    """Compute the verdict and its counterexample, but not the weaker guarantees."""
    with advice_for_python():
        for checked in check_history(source, options, budget):
            if checked.stage.interrupted:
                raise KeyboardInterrupt
            if checked.stage.next != COUNTEREXAMPLE_STAGE:
                break
    return checked


def unresolved_reason(history: History) -> str:
    """Return why an exported copy of a loaded history must have no verdict, or "" if it gets the same one."""
    exported = History.from_columns(history.columns, coarse=history.coarse, initial=history.initial)
    with suppress(HistoryError, UsageError):
        original = next(check_history(history, CheckOptions(), Budget()))
        if original.alternatives:
            return f"the original file is ambiguous. {original.sentence} check that file instead"
        if original.grade == "unknown":
            return f"the original file is inconclusive: {original.sentence}"
        if original.grade == next(check_history(exported, CheckOptions(), Budget())).grade:
            return ""
    return "the verdict depends on how the original file is read: check that file instead"


def chosen_model(model: object) -> Model | Checker | None:
    """Resolve the argument `model`."""
    if model is None:
        return None
    return model_named(model) if isinstance(model, str) else model_of(model)


def operation_names(f: object) -> Mapping[str, str]:
    """Parse the argument `f`."""
    if f is None:
        return {}
    if isinstance(f, str):
        return parse_names([f])
    if not isinstance(f, Mapping) or not all(isinstance(name, str | None) for name in f.values()):
        raise UsageError(f"f must map names to operations, as in f={{'save': 'write'}}, not {f!r:.60}")
    return {str(recorded): name or IGNORED_OPERATION for recorded, name in f.items()}


def _as_json(initial: object) -> str:
    try:
        if isinstance(initial, Mapping):
            return msgspec.json.encode({str(key): to_value(value) for key, value in initial.items()} or None).decode()
        return msgspec.json.encode(to_value(initial)).decode()
    except HistoryError:
        raise argument_error("initial takes a value, or a dictionary with one per key", initial) from None


def _history_or_path(history: Any, check_options: CheckOptions) -> str | History:
    if isinstance(history, str | os.PathLike):
        return os.fsdecode(history)
    if isinstance(history, History):
        return _with_options(history, check_options)
    if hasattr(history, "itertuples"):
        return load_for_level(partial(from_pandas_with, history), check_options)
    if isinstance(history, list | tuple | deque | Iterator) and are_records(records := list(history)):
        return load_for_level(partial(from_records_with, records), check_options)
    raise argument_error(
        "check() takes a splitbrain.History or the path of a file", history, conversion_advice(history)
    )


def _with_options(history: History, check_options: CheckOptions) -> History:
    """Read a loaded history again if the arguments change the meaning of its records."""
    has_mapping = bool(check_options.fields or check_options.responses)
    if history.reread is None:
        if has_mapping:
            raise UsageError("fields= and answers= do not apply to this history: pass its file or records instead")
        return history
    if not has_mapping and not check_options.names:
        return history
    options = check_options.read_options
    history = history.reread(options)
    if history.reading:
        require_effect(options.keys() & history.reading.unused, options, history.reading)
    return history


@dataclass(frozen=True, repr=False)
class _GradedVerdict(Verdict):
    """A verdict whose `grade` is more specific than its validity: `vacuous` is unknown, and `crashed` is invalid."""

    overall_grade: str = ""

    @property
    def grade(self) -> str:
        return self.overall_grade


def merged_verdict(checked: CheckResult) -> Verdict:
    """Merge the verdicts of all checkers into one that has the overall grade."""
    validity = _VALIDITY.get(checked.grade, Validity.UNKNOWN)
    reason = checked.sentence
    reason = with_client_names(reason, names_in_file(checked.history.labels))
    if checked.grade == "vacuous" and not all(checked.verdicts):  # A verdict is truthy if it is valid.
        reason = f"there was nothing to check: {reason}"
    if checked.alternatives:  # The file is ambiguous, so list the verdict of each interpretation.
        reason += "".join(
            f"\n  {choice.label} → {'ambiguous' if choice.next_question else verdict_name(choice.grade)}: "
            f"{choice.advice or choice.options}"
            for choice in checked.alternatives
        )
    verdicts = sorted(checked.verdicts, key=lambda verdict: _WORST_FIRST.index(verdict.validity))
    worst = verdicts[0]
    if len(verdicts) > 1 or (worst.validity, worst.reason) != (validity, reason):
        evidence = tuple(item for verdict in verdicts for item in verdict.evidence)
        worst = replace(worst, validity=validity, reason=reason, evidence=evidence, judged=checked.operations_checked)
    if checked.grade != validity:
        worst = _GradedVerdict(
            worst.checker, validity, reason, worst.evidence, worst.details, worst.judged, checked.grade
        )
    return worst.of(checked.history)  # Notebooks display the attached history.


_VALIDITY = {"valid": Validity.VALID, "invalid": Validity.INVALID, "crashed": Validity.INVALID}
_WORST_FIRST = (Validity.INVALID, Validity.UNKNOWN, Validity.VALID)
