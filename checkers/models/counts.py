"""Extends bundled models to check the counts that updates return, as in Redis.

`add` and `put` return 1 if the element or key was new, and `delete` returns 1 if the key existed. Otherwise they return
0. `append`, `enqueue` and `push` return the new length.
"""

from collections.abc import Hashable, Set
from dataclasses import replace
from functools import partial
from typing import Any, Final, cast

from msgspec import structs

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .drains import DrainOrderStep
from .grow_only_sets import are_all_new
from .model import Adapted, Model, State, Step
from .model_inference import starts_empty
from .object_stores import Stored
from .operation_names import map_operations
from .queues import COMPILED_STEP, in_order_of_dequeues
from .values import same

_KEY_UPDATES: Final = frozenset(("put", "write", "delete", "append"))


def adapted_to_counts(model: Model, history: History, counting: Set[str]) -> Adapted:
    """Adapt the history like `model.adapt`, but check results as counts for the operation names in `counting`."""
    adapted = model.adapt(model, history)
    # A set in which every count is already known to be correct.
    if counting == {"add"} and are_all_new(history):
        return adapted
    if not counting.isdisjoint(("enqueue", "push")):
        length_model = _with_count_checks(adapted.model, {"enqueue", "push"})
        is_empty_fifo = adapted.model.step is COMPILED_STEP and not model.initial
        # The checker calls `specialised` with all operations of one object, to get a faster model for them.
        specialise = partial(in_order_of_dequeues, length_model) if is_empty_fifo else None
        return structs.replace(adapted, model=replace(length_model, specialised=specialise))

    # Sets and key-value stores.
    update_names = {"add"} if counting == {"add"} else _KEY_UPDATES
    counts = {each.index: int(each.output) for each in history if each.f in counting and isinstance(each.output, int)}

    def counted(operation: Operation) -> Operation:
        """Restore the count that adaptation removed from a delete, and drop numeric results that are not counts."""
        has_number = operation.index in counts or (operation.f in update_names and isinstance(operation.output, int))
        return structs.replace(operation, output=counts.get(operation.index)) if has_number else operation

    counted_history = map_operations(adapted.history, counted)
    if counting == {"add"} or isinstance(adapted.model.initial, Stored):
        return Adapted(_with_count_checks(adapted.model, update_names), counted_history, adapted.notes)
    deletes = {each.index for each in history if each.f == "delete"}
    # `register:0` starts with a value, whereas `kv:0` only reads a missing key as 0.
    is_initially_missing = "append" in model.functions and starts_empty(history)
    return Adapted(_with_existence(adapted.model, deletes, is_initially_missing), counted_history, adapted.notes)


def _with_count_checks(model: Model, update_names: Set[str]) -> Model:
    """Return a model that checks counts. It has no write hints, because a count observes all earlier writes."""

    def has_count(operation: Operation) -> bool:
        return operation.f in update_names and type(operation.output) is int

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        if not has_count(operation):
            return model.step(state, operation)
        states = model.after(state, structs.replace(operation, output=None))
        return tuple((count, after) for after in states for count in _allowed_counts(model, operation, state, after))

    def agrees(output: Value, allowed: Hashable) -> bool:
        return same(output, allowed) if type(allowed) is int else model.agrees(output, allowed)

    return Model(
        model.name,
        model.functions,
        model.initial,
        step,
        is_read=lambda each: model.is_read(each) or (each.f == "add" and has_count(each) and each.output == 0),
        agrees=same if model.agrees is same else agrees,
        # `beside` declares what `step` depends on, other than the operation's name and input.
        beside=lambda each: (model.beside(each), has_count(each)),
        describe_state=model.describe_state,
    )


def _with_existence(model: Model, deletes: Set[int], is_initially_missing: bool) -> Model:
    """Return a key-value model that checks counts. A state also says whether the key exists, or None if unknown.

    The value cannot tell: a key that reads as "" may be missing or empty. `deletes` has the indexes of the deletes,
    which adaptation may have turned into writes.
    """
    counted = _with_count_checks(model, {"append"})

    def has_count(operation: Operation) -> bool:
        return operation.f in ("put", "write", "delete") and type(operation.output) is int

    def step(state: Any, operation: Operation) -> tuple[Step, ...]:
        before, existed = state
        is_delete = operation.index in deletes or (operation.f in ("put", "write") and operation.input is None)
        steps = counted.step(before, structs.replace(operation, output=None) if has_count(operation) else operation)
        if has_count(operation):
            if existed is None:  # The initial value may represent a missing key.
                existed = False if _value_in(model, before, operation) is None else before != model.initial or None
            # A delete returns whether the key existed, and a put the opposite.
            counts = (0, 1) if existed is None else (int(existed == is_delete),)
            steps = tuple((count, after) for _, after in steps for count in counts)
        if operation.f in _KEY_UPDATES:
            return tuple((output, (after, not is_delete)) for output, after in steps)
        # Other operations, such as a cas, create the key if they change its value.
        return tuple((output, (after, state[1] if same(after, before) else None)) for output, after in steps)

    return replace(
        counted,
        initial=(model.initial, False if is_initially_missing else None),
        step=step,
        beside=lambda each: (counted.beside(each), has_count(each), each.index in deletes),
        describe_state=lambda state: model.describe_state(cast("tuple[State, bool]", state)[0]),
    )


def _allowed_counts(model: Model, change: Operation, before: State, after: Any) -> set[int]:
    """Return the counts that an update may return for the transition from `before` to `after`."""
    if change.f in ("enqueue", "push"):
        # In a history with drains, a state is (elements, progress of the drains).
        return {len(after[0] if isinstance(model.step, DrainOrderStep) else after)}
    # `Stored` is the state of an object store.
    if isinstance(before, Stored):
        return {int(before.exists == (change.f == "delete"))}
    new = _value_in(model, after, change)
    if change.f == "add":
        return {len(new) - len(_value_in(model, before, change))}
    # An append. A system may count characters or UTF-8 bytes.
    return {len(new), len(new.encode(errors="replace")) if isinstance(new, str) else len(new)}


def _value_in(model: Model, state: State, change: Operation) -> Any:
    """Return what a read of the changed key returns. States differ by model, so this asks its `step`."""
    read = structs.replace(change, f="read" if "read" in model.functions else "get", input=None, output=None)
    return model.step(state, read)[0][0]
