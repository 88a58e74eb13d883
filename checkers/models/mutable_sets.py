"""A set with `remove` or `contains`. Unless the whole set is read, each element is checked as a separate object."""

from collections.abc import Hashable, Sequence
from dataclasses import replace as replace_data
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.advice import spelled

from ..signatures import BOOLEAN, BOOLEAN_OR_NIL, Signature
from . import grow_only_sets
from .bytecode import ALWAYS_FAILS, CompiledStep, Instruction, Opcode
from .model import Adapted, Anomaly, Model, Step, unnamed
from .operation_names import functions, have_no_input, map_operations, outputs_of
from .step_kinds import kind, kind_of
from .values import canonical, same

_CHANGES: Final = ("add", "remove")
_SIGNATURES: Final = {
    "contains": Signature(output=BOOLEAN),
    **dict.fromkeys(_CHANGES, Signature(output=BOOLEAN_OR_NIL)),
}


def adapt(model: Model, history: History) -> Adapted:
    """Build the model for the history."""
    # grow_only_sets.py passes its model here. Initial values per key replace its step, which removes the label.
    if kind_of(model) != "set":
        raise UsageError(
            "a set with remove, contains or results of add takes one initial value for all keys, as in [1,2]"
        )
    history = _with_booleans(history)
    lookups = functions(history) & {"remove", "contains"}
    if lookups and have_no_input(history, lookups):  # The keys are the elements, as in a map.
        if "read" in functions(history) or any(operation.key is None for operation in history):
            option = spelled("fields", "input=NAME")
            raise HistoryError(f"remove and contains have no element: specify its field with {option}")
        history = map_operations(history, lambda each: replace(each, input=None))
    whole = Model(
        model.name,
        {"read", "contains", *_CHANGES},
        model.initial,
        CompiledStep(_step, _program, grow_only_sets.cells, rest=0, agrees=_agrees),
        is_read=lambda each: each.f not in _CHANGES or (each.outcome == "ok" and each.output is False),
        observes=_observes,
        agrees=_agrees,
        describe_state=model.describe_state,
        signatures=_SIGNATURES,
    )
    if "read" in functions(history):
        return Adapted(replace_data(whole, narrowed=model.narrowed, anomaly=_anomaly), history)
    # For a single element, the state after an add or remove does not depend on the state before: it is a reset.
    by_element = replace_data(whole, partition=_element, is_reset=lambda each: each.f in _CHANGES, blind=_blind)
    elements = {(operation.key, canonical(operation.input)) for operation in history}
    are_apart = len({*map(_element, history)}) == len(elements)  # As partitions, 1 and 1.0 would be one element.
    return Adapted(by_element if are_apart else whole, history)


def _with_booleans(history: History) -> History:
    """Convert results of 1 and 0 to booleans, and drop the results of updates that always echo their input.

    Beside other numbers, 1 and 0 may be sizes or positions, so they stay.
    """
    completed = (each for each in history if each.outcome == "ok" and each.output is not None)
    echoing = {*_CHANGES} - {each.f for each in completed if not same(each.input, each.output)}

    counting = {f for f in _SIGNATURES if {each for each in outputs_of(history, f) if type(each) is int} - {0, 1}}

    def normalized(operation: Operation) -> Operation:
        if operation.f == "read" or operation.outcome != "ok" or type(operation.output) is bool:
            return operation
        if operation.f in echoing or (operation.f in _CHANGES and operation.output is None):
            return replace(operation, output=None)
        is_boolean = operation.output in (0, 1) and operation.f not in counting
        return replace(operation, output=bool(operation.output)) if is_boolean else operation

    return map_operations(history, normalized)


@kind("set")
def _step(elements: frozenset[Hashable], operation: Operation) -> tuple[Step, ...]:
    """A change returns whether it changed the set, or nothing."""
    if operation.f == "read":
        return ((elements, elements),)
    element = canonical(operation.input)
    if operation.f == "contains":
        return ((element in elements, elements),)
    after = elements | {element} if operation.f == "add" else elements - {element}
    return (len(after) != len(elements), after), (None, after)


def _program(operation: Operation) -> Sequence[Instruction]:
    """Compile the operation, with the cells of a grow-only set."""
    if operation.f == "read":
        return grow_only_sets.program(operation)
    is_added = operation.f == "add"
    update = grow_only_sets.update_program(operation.input, is_added=is_added) if operation.f in _CHANGES else ()
    if operation.outcome != "ok" or (operation.f in _CHANGES and operation.output is None):
        return update
    if not isinstance(operation.output, bool):
        return ALWAYS_FAILS
    was_present = not operation.output if is_added else operation.output
    return [Instruction(Opcode.IS, grow_only_sets.cell_of(operation.input), int(was_present)), *update]


def _agrees(response: Value, allowed: Hashable) -> bool:
    return grow_only_sets.agrees(response, allowed) if isinstance(allowed, frozenset) else response is allowed


def _observes(operation: Operation, mutator: Operation) -> bool:
    """Return whether the operation's result could depend on `mutator`."""
    return operation.f == "read" or (operation.output is not None and same(operation.input, mutator.input))


def _anomaly(culprit: Operation, counterexample: Sequence[Operation], operations: Sequence[Operation]) -> Anomaly:
    """Name a lost element. A removal or a second add could explain the other anomalies of a grow-only set."""
    anomaly = grow_only_sets.anomaly(culprit, counterexample, operations)
    is_lost = anomaly[0] == grow_only_sets.LOST and all(each.f != "remove" for each in counterexample)
    return anomaly if is_lost else unnamed(culprit, counterexample, operations)


def _element(operation: Operation) -> Value:
    """The element, with the key of its set if there is one. Some recorders write the element as the key."""
    if operation.key is None or operation.input is None:
        return operation.input if operation.key is None else operation.key
    return operation.key, operation.input


def _blind(operation: Operation) -> Operation | None:
    """Return an unchecked add or remove that leaves the element in the same state, to shorten a counterexample."""
    if operation.f in _CHANGES:
        return replace(operation, output=None)
    if operation.outcome != "ok":
        return None
    return replace(operation, f="add" if operation.output else "remove", output=None)
