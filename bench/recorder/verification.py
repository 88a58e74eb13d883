"""Checks a recorder's calls, and composes the message of a failed test."""

from collections import Counter, deque
from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import replace
from itertools import chain, combinations, islice, product, starmap
from pathlib import Path
from typing import Any

from msgspec import Struct

from splitbrain.checkers.checker import Budget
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
from .contents import Contents, contents_of
from .guesses import Guess, about_unchecked_results, guesses_in
from .plain_data import strictly_same
from .saving import save_failure
from .translation import Translation
from .unchecked_results import name_that_ignores, unchecked_methods


class _Checked(Struct, frozen=True):
    """The result of checking a translation. If its `contents` are the problem, they are the subject of `result`."""

    history: History
    result: CheckResult
    contents: Contents | None = None
    helpers: Set[str] = frozenset()
    """The methods whose results were checked as contents."""


class Verification:
    """One check of the calls to `target`. `model_option` is the value of `--model` that repeats it, if any."""

    def __init__(self, target: object, translation: Translation, model_option: str, budget: Budget) -> None:
        self._target = target
        self._translation = translation
        self._specification = translation.specification
        self._model_option = model_option
        self._budget = budget
        checked = self._check(translation)
        self.history, self._result = checked.history, checked.result
        self._contents, self._helpers = checked.contents, checked.helpers

    def failure(self, runs: Path, stuck_report: Sequence[str]) -> list[str]:
        """Return the lines of the failure message, or none for a pass. The history of a failed check is saved.

        `stuck_report` has a summary of the calls that never returned and then their stacks, or is empty.
        """
        exceptions = dict(doubts.unexpected_exceptions(self._translation))
        problems = [*stuck_report[:1], *islice(locks.leaked_locks(self._translation, self.history), 1), *exceptions]
        if not self._translation.events and not problems:
            return ["INCONCLUSIVE  no operations were recorded: call the recorder's methods instead of the object's"]
        result = self._result
        is_violation = result.grade == "invalid"
        if is_violation:
            doubt = self._doubt_about_violation()
        else:
            doubt = next(iter(problems), "") or self._untested_reason() or self._doubt_about_pass()
        if result.grade == "valid" and not doubt:
            return []

        verdict = merged_verdict(result)
        history, values = (self._contents.history, self.history) if self._contents else (self.history, None)
        lines = [f"INCONCLUSIVE  {doubt}" if doubt else f"{verdict_label(result.grade)}  {verdict.reason}"]
        notes = [*history.warnings, *problems]
        if is_violation and doubt:
            lines.append("Otherwise, this is a violation:")
        elif is_violation and self._specification.evicts is None and self._is_valid_with({"evicts": True}):
            notes.append("if the object may evict or expire keys, pass evicts=True to Recorder")
        return [
            *lines,
            *(verdict.explain().splitlines() if is_violation or not problems else ()),
            *stuck_report[1:],
            *(f"Traceback (most recent call last):\n{traceback.rstrip()}" for traceback in exceptions.values()),
            *(f"note: {note}" for note in notes if note != doubt),
            *save_failure(history, result, "" if self._contents else self._model_option, runs, doubt, values),
        ]

    def warnings(self) -> Iterator[str]:
        """Yield the weaknesses of a pass."""
        if not doubts.has_conflicting_overlap(self._translation, self.history):
            yield "no operations overlapped with an update of their key: make more concurrent calls, on fewer keys"
        yield from self._result.notes
        yield from caveats_in(self._result.verdicts)

    def _check(self, translation: Translation) -> _Checked:
        """Check the calls against the model, and then the results that describe the object's contents."""
        history = translation.history()
        result = self._check_model(translation, history)
        if result.grade == "invalid":
            return _Checked(history, result)

        # With a default value, as in a `defaultdict` or `register:0`, a read does not show whether its key exists.
        is_initialized = any(key is None for key, _ in translation.specification.initial or ())
        has_default = has_attribute(self._target, "__missing__") or ":" in self._model_option or is_initialized
        helpers = set[str]()
        for contents in contents_of(translation, self._target, has_default=has_default):
            of_contents = check_until_counterexample(contents.history, CheckOptions(contents.model), self._budget)
            if not all(of_contents.verdicts):
                return _Checked(history, of_contents, contents)
            helpers |= contents.methods
        return _Checked(history, result, helpers=helpers)

    def _check_model(self, translation: Translation, history: History) -> CheckResult:
        """Raises UsageError if the calls do not fit the model."""
        specification = translation.specification
        own_model = specification.own_model
        try:
            result = check_until_counterexample(history, CheckOptions(specification.model), self._budget)
        except UnsupportedOperationError as error:
            call = [*translation.arguments][error.operation]
            raise UsageError(
                f"the model {specification.model_kind} does not support {call.name}(): name another model, or "
                "let verify() infer one"
            ) from None
        except OperationError as error:
            raise UsageError(f"{error}: use record() to convert it, or verify with your own model") from None
        if result.grade == "invalid" and own_model and own_model.agrees is same:
            # This check raises an error if the model returns objects that no result can match.
            check_until_counterexample(history, CheckOptions(replace(own_model, agrees=strictly_same)), self._budget)
        return result

    def _is_valid_with(self, *alternatives: Mapping[str, Any]) -> bool:
        """Return whether the calls have no violation under the specification with all these changes."""
        specification = self._specification
        try:
            for changes in alternatives:
                specification = specification.extended(**changes)
            checked = self._check(Translation(self._translation.log, specification, self._translation.snapshots))
        except UsageError, HistoryError:  # The calls do not fit that specification.
            return False
        return all(checked.result.verdicts)

    def _untested_reason(self) -> str:
        counts = Counter(end.error for end in self._translation.returns.values() if end.error)
        errors = "".join(f"; {count:,} raised {error.__name__}" for error, count in counts.most_common(3))
        if not any(operation.outcome == "ok" for operation in self.history):
            return f"no operation succeeded{errors}"
        if self._result.has_only_writes and self._specification.evicts and "read" in self._translation.names.values():
            return f"no read found a value, and evicts=True allows any miss: use fewer keys or a larger cache{errors}"
        if self._result.grade != "valid":
            return ""
        if accepts_anything(self._result.choice):
            return f"the model allows any result for the calls that succeeded{errors}"
        reason = "" if self._specification.own_model else doubts.unobserved_updates(self.history)
        return reason and reason + errors

    def _doubt_about_pass(self) -> str:
        """Return advice if the pass depends on a guess or on results that were not checked, and "" otherwise."""
        if self._result.grade != "valid":
            return ""
        unchecked = unchecked_methods(self._translation)
        of_results = (about_unchecked_results(self._translation, each) for each in sorted(unchecked - self._helpers))
        for guess in chain(self._guesses(), of_results):
            if guess.disputes == "valid" and not any(map(self._is_valid_with, guess.others)):
                return guess.question
        return ""

    def _doubt_about_violation(self) -> str:
        """Return advice if a correct object could have caused the violation, and the user has not ruled that out."""
        if not self._contents and (doubt := self._doubt_about_culprits()):
            return doubt
        excuses = [guess for guess in self._guesses() if guess.disputes == "invalid"]
        for count in range(1, len(excuses) + 1):  # Several guesses may be wrong at once.
            for wrong in combinations(excuses, count):
                if any(starmap(self._is_valid_with, product(*(guess.others for guess in wrong)))):
                    return wrong[0].question
        if self._contents and self._contents.model:
            methods = sorted(self._contents.methods)
            ignored = {method: name_that_ignores(self._translation, method) for method in methods}
            return (
                f"the results of {' and '.join(f'{method}()' for method in methods)} fit no order of the calls: fix "
                f"the object, or pass f={ignored} to Recorder if they need not be exact"
            )
        return "" if self._specification.own_model else self._unstated_fact()

    def _guesses(self) -> Iterator[Guess]:
        model = self._result.choice.model
        inferred = model.name.partition(" ")[0] if model and self._specification.model is None else ""
        return guesses_in(self._translation, self._target, inferred)

    def _doubt_about_culprits(self) -> str:
        culprits = [self.history.operations[each.culprit] for each in merged_verdict(self._result).evidence]
        if not culprits:  # Without a counterexample, any key may be the cause.
            return next(filter(None, map(self._doubt_about, {each.key: each for each in self.history}.values())), "")
        found = [*map(self._doubt_about, culprits)]
        return found[0] if all(found) else ""

    def _doubt_about(self, culprit: Operation) -> str:
        return (
            doubts.guessed_amount(self._translation, culprit)
            or locks.hidden_releases(self._translation, self.history, culprit)
            or locks.uncertain_holder(self._translation, self.history, culprit)
        )

    def _unstated_fact(self) -> str:
        """Look for an explanation that no other specification can test."""
        if isinstance(self._target, deque) and self._target.maxlen is not None:
            return "a deque with maxlen discards elements: omit maxlen, or verify with your own model"
        specification, model = self._specification, self._result.choice.model
        history = self._contents.history if self._contents else self.history
        has_initial_value = specification.model_kind in (*SINGLE_VALUE_MODELS, "counter") and ":" in self._model_option
        may_hold_data = specification.initial is None and not has_initial_value
        return (
            doubts.similar_keys(self._translation)
            or (doubts.initial_contents(history, model.name) if model and may_hold_data else "")
            or ("" if has_initial_value else doubts.converted_values(history))
        )
