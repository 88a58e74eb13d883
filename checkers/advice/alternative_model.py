"""Finds a similar model that accepts a history which the chosen model rejects.

Histories seldom record the first value of an object or who may release a lock, so a verdict can depend on an
assumption.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

import msgspec

from splitbrain.errors import HistoryError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.selection import on_key, rows_on
from splitbrain.histories.value import to_value

from ..checker import Budget, stages
from ..linearizability import linearizable
from ..linearizability.engines.choose import decide
from ..linearizability.remaining_budget import Deadline
from ..models import MODELS, Model, by_name
from ..models.initial_values import SINGLE_VALUE_MODELS, with_missing_keys
from ..models.model import ANY
from ..models.operation_names import functions
from ..models.values import canonical, is_default
from ..responses import COUNTER_UPDATES
from ..verdict import Evidence, Validity, Verdict

CHECK_TIMEOUT_SECONDS: Final = 10.0
MAX_INITIAL_VALUES: Final = 4
"""The time limit for checking one alternative model, and the maximum number of initial values to try."""

RECHECK_TIMEOUT_SECONDS: Final = 0.1
"""The time limit, in seconds, for rechecking a counterexample under another model."""

MAX_KEY_SHARES: Final = dict.fromkeys(SINGLE_VALUE_MODELS, 0.05) | {"mutex": 0.5, "reentrant-mutex": 0.5}
"""The largest share of the operations for which a key is checked before the others, by model.

The limit is low for the models that check all keys as columns, because a single key is checked as objects.
"""

WEAKER_MODELS: Final = {
    "mutex": ("mutex:anybody", "reentrant-mutex"),
    "queue": ("unordered-queue",),
}
"""More permissive models that cannot be distinguished by their operation names."""


def find_accepting_model(history: History, model: Model, verdict: Verdict, budget: Budget) -> str | None:
    """Return the name of a model with different assumptions under which the history is linearizable.

    For example, `register:0` may accept a history that `register` rejects. `verdict` is the result under `model`, and
    `history` must not be adapted yet. Return None if the verdict has no counterexample or no alternative is valid
    within the budget.
    """
    if verdict.validity is not Validity.INVALID or not verdict.evidence:
        return None
    if model.name.partition(":")[0] == "kv" and _is_after_a_write(history, verdict.evidence[0]):
        return None
    clock, per_check = Deadline(budget), replace(budget, seconds=CHECK_TIMEOUT_SECONDS)
    # A model's hints decide which operations a counterexample may omit. The alternatives of a register (a model with
    # `access`) or a bank have the same hints, so rechecking the counterexample can rule them out cheaply.
    same_hints = model.access is not None or model.name.partition(":")[0] == "bank"
    for name in _alternative_names(model, verdict.evidence):
        if clock.spent():
            return None
        other = by_name(name)
        if same_hints and any(each.is_proof and _is_invalid_under(each, other) for each in verdict.evidence):
            continue
        if _rejects_key(other, history, verdict.evidence[0].key, clock.within(per_check)):
            continue
        models = (other, *_with_true_deletes(other, history))
        if all(_validity(each, history, clock.within(per_check)) is Validity.VALID for each in models):
            return name
    return None


def _rejects_key(model: Model, history: History, key: Value, budget: Budget) -> bool:
    """Return whether one key rules out a model with independent keys, which saves checking the others."""
    rows = rows_on(history, [key])
    if not 0 < len(rows) <= MAX_KEY_SHARES.get(model.name.partition(":")[0], 0) * len(history):
        return False
    return _validity(model, history.with_operations(history.at(rows)), budget) is Validity.INVALID


def _validity(model: Model, history: History, budget: Budget) -> Validity:
    """Check the history under the model, without computing a counterexample."""
    try:
        adapted = model.adapt(model, history)
        return next(stages(linearizable(adapted.model), adapted.history, budget)).validity
    except HistoryError:  # For example, an unordered queue has no `peek`.
        return Validity.UNKNOWN


def _with_true_deletes(model: Model, history: History) -> Iterator[Model]:
    """Yield a variant in which a delete removes the value, if the history needs one.

    In `kv:5` a delete restores the 5, which would hide a lost delete. Only defaults such as 0 can mean "missing".
    """
    kind, _, text = model.name.partition(":")
    if kind in SINGLE_VALUE_MODELS and "delete" in functions(history):
        first = to_value(msgspec.json.decode(text))
        if first is not None and not is_default(first):
            yield with_missing_keys(model, first)


def _is_after_a_write(history: History, evidence: Evidence) -> bool:
    """Return whether each read of the counterexample follows an update, so that none shows the initial value."""
    if "delete" in functions(history):
        return False
    reads = [operation for operation in evidence.operations if operation.f in ("get", "read")]
    first = min(reads or evidence.operations, key=lambda operation: operation.call)
    updates = (each for each in on_key(history, evidence.key) if each.f in ("put", "write", "append"))
    return any(update.outcome == "ok" and update.precedes(first) for update in updates)


def _is_invalid_under(evidence: Evidence, other: Model) -> bool:
    """Return whether the counterexample is also invalid under `other`, a model with the same hints."""
    return decide(other, evidence.constraints, Budget(seconds=RECHECK_TIMEOUT_SECONDS)).validity is Validity.INVALID


def _alternative_names(model: Model, evidence: Sequence[Evidence]) -> Sequence[str]:
    """Return the names of the alternative models to try."""
    kind = model.name.partition(":")[0]
    if kind in WEAKER_MODELS:
        return [name for name in WEAKER_MODELS[kind] if name != model.name]
    if kind == "semaphore" and ":" in model.name:
        return [] if "anybody" in model.name else [f"{model.name},anybody"]
    if kind == "bank":
        separator = "," if ":" in model.name else ":"
        return [] if "overdraft" in model.name else [f"{model.name}{separator}overdraft"]
    if kind not in MODELS or MODELS[kind].told is None:  # The model takes no argument, unlike `register:0`.
        return ()
    values: dict[object, Value] = {
        canonical(value): value for value in _initial_value_candidates(kind, model, evidence[0])
    }
    return [f"{kind}:{msgspec.json.encode(value).decode()}" for value in [*values.values()][:MAX_INITIAL_VALUES]]


def _initial_value_candidates(kind: str, model: Model, evidence: Evidence) -> Iterator[Value]:
    """Yield candidate initial values: the values that the counterexample's operations observed."""
    completed = [operation for operation in evidence.operations if operation.outcome == "ok"]
    if kind == "counter":
        yield from _initial_sums(evidence.operations)
    elif kind == "versioned":  # A read returns (value, version), and version 0 is the initial one.
        yield from (each.output[0] for each in completed if isinstance(each.output, tuple) and each.output[1:] == (0,))
    elif model.access is None:
        yield from (operation.output for operation in completed if operation.f in ("get", "read"))
    else:
        for operation in completed:
            value = model.access(operation).reads
            if value is not ANY:  # a read, or a compare-and-set with the input (expected, new)
                yield operation.output if operation.f == "read" else operation.input[0]  # type: ignore[index]  # a pair


def _initial_sums(operations: Sequence[Operation]) -> Iterator[int]:
    """Yield the sums read before any update. Later reads are ignored, because some initial sum explains any of them."""
    changes = [operation for operation in operations if operation.f in COUNTER_UPDATES and operation.outcome != "fail"]
    for each in operations:
        if each.f == "read" and type(each.output) is int and all(each.precedes(change) for change in changes):
            yield each.output
