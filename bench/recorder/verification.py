"""Checks a recorder's calls, and composes the message of a failed test."""

from collections import Counter, deque
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.models import by_name
from splitbrain.checkers.models.initial_values import SINGLE_VALUE_MODELS
from splitbrain.checkers.models.values import same
from splitbrain.checkers.verdict import caveats_in
from splitbrain.errors import HistoryError, OperationError, UnsupportedOperationError, UsageError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.reports.formatting.labels import verdict_label

from ..checking.files.check import check_until_counterexample, merged_verdict
from ..checking.files.check_history import CheckOptions, CheckResult
from ..checking.files.unchecked_responses import accepts_anything
from . import doubts, locks
from .attributes import has_attribute
from .exceptions import undeclared_exceptions
from .plain_data import strictly_same
from .presence import UNCHECKED_DELETE, PresenceTranslation, needs_presence_check
from .saving import save_failure
from .translation import Translation

_CACHE_LIMITS: Final = ("maxsize", "max_size", "capacity", "size_limit", "ttl")
_SIMILAR_MODELS: Final = {
    "stack": ("queue", "priority-queue", "priority-queue:max"),
    "rmw-register": ("rmw-register:0",),
}
"""For an inferred model, the others that have the same methods."""


class Verification:
    """One check of the calls to `target`. `model_option` is the value of `--model` that repeats it, if any."""

    def __init__(self, target: object, translation: Translation, model_option: str, budget: Budget) -> None:
        self._target = target
        self._translation = translation
        self._specification = translation.specification
        self._model_option = model_option
        self._budget = budget
        self.history = translation.history()
        self._undeclared = undeclared_exceptions(translation, self.history)
        self._leaks = [*locks.leaked_locks(translation, self.history)][:1]
        self._checked = self._check(self.history)
        self._checked_history = self.history

        # With a default value, as in a `defaultdict` or `register:0`, a read does not show whether its key exists.
        has_default = has_attribute(target, "__missing__") or ":" in model_option
        if self._checked.grade != "invalid" and not has_default and needs_presence_check(translation):
            self._check_presence()

    def failure(self, runs: Path, stuck_report: Sequence[str]) -> list[str]:
        """Return the lines of the failure message, or none for a pass. The history of a failed check is saved.

        `stuck_report` has a summary of the calls that never returned and then their stacks, or is empty.
        """
        unexpected = [each for each in self._undeclared if not each.is_tolerated]
        problems = [*stuck_report[:1], *self._leaks, *(each.summary for each in unexpected)]
        if not self._translation.events and not problems:
            return ["INCONCLUSIVE  no operations were recorded: call the recorder's methods instead of the object's"]
        checked, history = self._checked, self._checked_history
        is_violation = checked.grade == "invalid"
        doubt = self._question() if is_violation else next(iter(problems), "") or self._untested_reason()
        if checked.grade == "valid" and not doubt:
            return []

        verdict = merged_verdict(checked)
        lines = [f"INCONCLUSIVE  {doubt}" if doubt else f"{verdict_label(checked.grade)}  {verdict.reason}"]
        notes = [*history.warnings, *stuck_report[:1], *self._leaks, *(each.summary for each in self._undeclared)]
        if is_violation and doubt:
            lines.append("Otherwise, this is a violation:")
        elif is_violation and not self._specification.own_model and self._eviction_explains():
            notes.append("if the object may evict or expire keys, pass evicts=True to Recorder")
        values = None if history is self.history else self.history
        return [
            *lines,
            *(verdict.explain().splitlines() if is_violation or not problems else ()),
            *stuck_report[1:],
            *(f"Traceback (most recent call last):\n{each.traceback.rstrip()}" for each in unexpected),
            *(f"note: {note}" for note in notes if note != doubt),
            *save_failure(history, checked, self._model_option, runs, doubt, values),
        ]

    def warnings(self) -> Iterator[str]:
        """Yield the weaknesses of a pass."""
        if not doubts.has_conflicting_overlap(self._translation, self.history):
            yield "no operations overlapped with an update of their key: make more concurrent calls, on fewer keys"
        yield from (each.summary for each in self._undeclared)
        yield from self._checked.notes
        yield from caveats_in(self._checked.verdicts)
        if not self._specification.own_model:
            yield from doubts.unchecked_results(self._translation, self.history)

    def _check(self, history: History) -> CheckResult:
        """Raises UsageError if the calls do not fit the model."""
        model, own_model = self._specification.model, self._specification.own_model
        try:
            checked = check_until_counterexample(history, CheckOptions(model), self._budget)
        except UnsupportedOperationError as error:
            call = [*self._translation.arguments][error.operation]
            raise UsageError(
                f"the model {self._specification.model_kind} does not support {call.name}(): name another model, or "
                "let verify() infer one"
            ) from None
        except OperationError as error:
            raise UsageError(f"{error}: use record() to convert it, or verify with your own model") from None
        if checked.grade == "invalid" and own_model and own_model.agrees is same:
            # This check raises an error if the model returns objects that no result can match.
            check_until_counterexample(history, CheckOptions(replace(own_model, agrees=strictly_same)), self._budget)
        return checked

    def _check_presence(self) -> None:
        """Check the set of a store's keys. If that fails, it becomes the subject of the report."""
        specification = replace(self._specification, model=None)
        translation = PresenceTranslation(self._translation.log, specification, self._translation.snapshots)
        history = translation.history()
        checked = check_until_counterexample(history, CheckOptions(), self._budget)
        if not all(checked.verdicts):
            self._translation, self._specification, self._model_option = translation, specification, ""
            self._checked, self._checked_history = checked, history

    def _untested_reason(self) -> str:
        counts = Counter(end.error for end in self._translation.returns.values() if end.error)
        errors = "".join(f"; {count:,} raised {error.__name__}" for error, count in counts.most_common(3))
        if not any(operation.outcome == "ok" for operation in self.history):
            return f"no operation succeeded{errors}"
        if self._checked.has_only_writes and self._specification.evicts and "read" in self._translation.names.values():
            return f"no read found a value, and evicts=True allows any miss: use fewer keys or a larger cache{errors}"
        if self._checked.grade != "valid":
            return ""
        if accepts_anything(self._checked.choice):
            return f"the model allows any result for the calls that succeeded{errors}"
        reason = "" if self._specification.own_model else doubts.unobserved_updates(self.history)
        return reason and reason + errors

    def _question(self) -> str:
        """Return advice if the violation depends on a guess, and "" if it is certain."""
        history = self._checked_history
        culprits = [history.operations[each.culprit] for each in merged_verdict(self._checked).evidence]
        if culprits:
            guesses = [*map(self._guess_about, culprits)]
            guess = guesses[0] if all(guesses) else ""
        else:  # Without a counterexample, any key may be the cause.
            guess = next(filter(None, map(self._guess_about, {each.key: each for each in history}.values())), "")
        return guess if guess or self._specification.own_model else self._unstated_fact()

    def _guess_about(self, culprit: Operation) -> str:
        translation, history = self._translation, self._checked_history
        return (
            doubts.guessed_amount(translation, culprit)
            or locks.hidden_releases(translation, history, culprit)
            or locks.uncertain_holder(translation, history, culprit)
        )

    def _unstated_fact(self) -> str:
        """Return advice if a correct object could have caused the violation, and the user has not ruled that out."""
        specification, names = self._specification, self._translation.names
        if any(has_attribute(self._target, limit) for limit in _CACHE_LIMITS) and self._eviction_explains():
            return "the missing keys may have been evicted: pass evicts=True or evicts=False to Recorder"
        if isinstance(self._target, deque) and self._target.maxlen is not None:
            return "a deque with maxlen discards elements: omit maxlen, or verify with your own model"

        if (shared := locks.handover_model(self._translation)) and self._is_valid_with(model=shared):
            return f"a caller released a lock that it did not hold: if that is allowed, call verify({shared.name!r})"

        increments = {name: "fetch-add" for name, f in names.items() if f in ("inc", "add")}
        if increments.keys() - specification.names.keys() and self._is_valid_with(
            names={**specification.names, **increments}, model=None
        ):
            return f"updates may return the previous value: pass f={increments} to Recorder, and name no model"

        for method in doubts.unclear_deletes(self._translation):
            if self._is_valid_with(names={**specification.names, method: UNCHECKED_DELETE}):
                return (
                    f"the result of {method}() may not mean that the key existed: pass f={{{method!r}: 'delete'}} to "
                    f"Recorder if it does, or f={{{method!r}: {UNCHECKED_DELETE!r}}} to ignore it"
                )

        model = self._checked.choice.model
        inferred = model.name.partition(" ")[0] if model and specification.model is None else ""
        for name in _SIMILAR_MODELS.get(inferred, ()):
            if self._is_valid_with(model=by_name(name)):
                return f"the verdict depends on the model: call verify({name!r}) or verify({inferred!r})"

        has_initial_value = specification.model_kind in (*SINGLE_VALUE_MODELS, "counter") and ":" in self._model_option
        may_hold_data = specification.initial is None and not has_initial_value
        return (
            doubts.similar_keys(self._translation)
            or (doubts.initial_contents(self._checked_history, model.name) if model and may_hold_data else "")
            or ("" if has_initial_value else doubts.converted_values(self._checked_history))
        )

    def _eviction_explains(self) -> bool:
        return self._specification.evicts is None and self._is_valid_with(evicts=True)

    def _is_valid_with(self, **changes: Any) -> bool:
        """Return whether the violation disappears under a different specification."""
        specification = replace(self._specification, **changes)
        try:
            history = type(self._translation)(
                self._translation.log, specification, self._translation.snapshots
            ).history()
            checked = check_until_counterexample(history, CheckOptions(specification.model), self._budget)
        except UsageError, HistoryError:  # The calls do not fit that specification.
            return False
        return all(checked.verdicts)
