"""Checks a recorder's calls, and composes the message of a failed test."""

import asyncio
import queue
from collections import Counter, deque
from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import Any, Final

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.models import by_name
from splitbrain.checkers.models.initial_values import SINGLE_VALUE_MODELS
from splitbrain.errors import HistoryError, UsageError
from splitbrain.reports.formatting.labels import verdict_label

from ..checking.check import check_until_counterexample, merged_verdict
from ..checking.check_history import CheckOptions
from ..checking.unchecked_responses import accepts_anything
from . import doubts
from .call_log import Call
from .saving import save_failure
from .specification import declares_error
from .translation import Translation

_CACHE_LIMITS: Final = ("maxsize", "max_size", "capacity", "size_limit", "ttl")
_ROUTINE_ERRORS: Final = {
    "missing": (KeyError, IndexError, queue.Empty, asyncio.QueueEmpty),
    "failed": (queue.Full, asyncio.QueueFull),
}


class Verification:
    """One check of the calls to `target`. `model_option` is the value of `--model` that repeats it, if any."""

    def __init__(self, target: object, translation: Translation, model_option: str, budget: Budget) -> None:
        self._target = target
        self._translation = translation
        self._specification = translation.specification
        self._model_option = model_option
        self._budget = budget
        self.history = translation.history()
        self._checked = check_until_counterexample(self.history, CheckOptions(self._specification.model), budget)

    def failure(self, runs: Path) -> list[str]:
        """Return the lines of the failure message, or none for a pass. The history of a failed check is saved."""
        checked = self._checked
        if reason := self._untested_reason():
            return [f"INCONCLUSIVE  {reason}"]
        if checked.grade == "valid":
            return []

        verdict = merged_verdict(checked)
        counterexample = verdict.explain().splitlines()
        notes = [*self.history.warnings, *self._undeclared_errors()]
        if checked.grade == "invalid" and not self._specification.own_model:
            if reason := self._unstated_fact():
                return [f"INCONCLUSIVE  {reason}", "Otherwise, this is a violation:", *counterexample]
            if self._eviction_explains():
                notes.append("if the object may evict or expire keys, pass evicts=True to Recorder")
        return [
            f"{verdict_label(checked.grade)}  {verdict.reason}",
            *counterexample,
            *(f"note: {note}" for note in notes),
            *save_failure(self.history, checked, self._model_option, runs),
        ]

    def warnings(self) -> Iterator[str]:
        """Yield the weaknesses of a pass."""
        starts = (isinstance(event, Call) for event in self._translation.events)
        if not any(map(all, pairwise(starts))):
            yield "no operations overlapped, so no race could occur: make more calls, or lower sys.setswitchinterval()"
        yield from self._undeclared_errors()

    def _undeclared_errors(self) -> Iterator[str]:
        declared = (*self._specification.missing, *self._specification.failed)
        for error in self._errors():
            for argument, routine in _ROUTINE_ERRORS.items():
                if error in routine and not declares_error(declared, error):
                    name = error.__name__
                    yield f"calls that raised {name} have unknown outcomes: if it is expected, pass {argument}={name}"

    def _errors(self) -> Counter[type[BaseException]]:
        return Counter(end.error for end in self._translation.returns.values() if end.error)

    def _untested_reason(self) -> str:
        if not self._translation.events:
            return "no operations were recorded: call the recorder's methods instead of the object's"
        errors = "".join(f"; {count:,} raised {error.__name__}" for error, count in self._errors().most_common(3))
        if not any(operation.outcome == "ok" for operation in self.history):
            return f"no operation succeeded{errors}"
        if self._checked.grade != "valid":
            return ""
        if accepts_anything(self._checked.choice):
            return f"the model allows any result for the calls that succeeded{errors}"
        reason = "" if self._specification.own_model else doubts.unobserved_updates(self.history)
        return reason and reason + errors

    def _unstated_fact(self) -> str:
        """Return advice if a correct object could have caused the violation, and the user has not ruled that out."""
        specification, names = self._specification, self._translation.names
        if any(hasattr(self._target, limit) for limit in _CACHE_LIMITS) and self._eviction_explains():
            return "the missing keys may have been evicted: pass evicts=True or evicts=False to Recorder"
        if isinstance(self._target, deque) and self._target.maxlen is not None:
            return "a deque with maxlen discards elements: omit maxlen, or verify with your own model"

        increments = {name: "fetch-add" for name, f in names.items() if f in ("inc", "add")}
        if increments.keys() - specification.names.keys() and self._is_valid_with(
            names={**specification.names, **increments}, model=None
        ):
            return f"updates may return the previous value: pass f={increments} to Recorder, and name no model"

        if specification.model is None and "push" in names.values():
            for name in ("queue", "priority-queue", "priority-queue:max"):
                if self._is_valid_with(model=by_name(name)):
                    return f"the object may not be a stack: call verify({name!r}) or verify('stack')"

        model = self._checked.choice.model
        has_initial_value = specification.model_kind in (*SINGLE_VALUE_MODELS, "counter") and ":" in self._model_option
        may_hold_data = specification.initial is None and not has_initial_value
        return (
            doubts.similar_keys(self._translation)
            or (doubts.initial_contents(self.history, model.name) if model and may_hold_data else "")
            or ("" if has_initial_value else doubts.converted_values(self.history))
        )

    def _eviction_explains(self) -> bool:
        return self._specification.evicts is None and self._is_valid_with(evicts=True)

    def _is_valid_with(self, **changes: Any) -> bool:
        """Return whether the violation disappears under a different specification."""
        specification = replace(self._specification, **changes)
        try:
            history = Translation(self._translation.events, specification, self._translation.snapshots).history()
            checked = check_until_counterexample(history, CheckOptions(specification.model), self._budget)
        except (UsageError, HistoryError):  # The calls do not fit that specification.
            return False
        return all(checked.verdicts)
