"""A set that only grows: `add` of an element, `read` → all elements, in any order, each once.

`canonical` forms keep 1, 1.0 and true apart. `observes` and `narrowed` let the checker drop irrelevant adds and
elements. The *culprit* is the operation that made the history non-linearizable.
"""

from collections.abc import Hashable, Iterable, Mapping, Sequence, Set
from typing import Final, cast

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .bytecode import ALWAYS_FAILS, CompiledStep, Instruction, Opcode
from .model import ANY, Adapted, Anomaly, Model, State, Step, unnamed
from .operation_names import functions, outputs_of, renamed
from .step_kinds import kind
from .values import canonical, format_model_value
lazy from .mutable_sets import adapt as adapt_mutable_set

LOST: Final = "lost element"

SIZE: Final = ("size",)
"""The cell that holds the number of elements."""


def grow_only_set() -> Model:
    """Return the model of an initially empty set with `add` and `read`. Adding an existing element has no effect."""
    return Model(
        name="set",
        functions=frozenset({"add", "read"}),
        initial=frozenset(),
        step=CompiledStep(step, program, cells, rest=0, agrees=agrees),
        is_read=lambda operation: operation.f == "read",
        observes=observes,
        narrowed=narrowed,
        agrees=agrees,
        adapt=adapt,
        others=frozenset({"get", "remove", "contains"}),
        summary="initially empty; add, remove → whether it changed; contains; read → all elements, in any order",
        anomaly=anomaly,
        describe_state=lambda state: (
            "{" + ", ".join(sorted(map(format_model_value, cast("frozenset[Hashable]", state)))) + "}"
        ),
    )


def adapt(model: Model, history: History) -> Adapted:
    """A history with `remove`, `contains` or results of `add` to check gets the model of mutable_sets.py."""
    history = renamed(history, {"get": "read", "delete": "remove"})
    checks_adds = history.source.is_literal and outputs_of(history, "add") - {None} and not are_all_new(history)
    if functions(history).isdisjoint(("remove", "contains")) and not checks_adds:
        return Adapted(model, history)
    return adapt_mutable_set(model, history)


def are_all_new(history: History) -> bool:
    """Return whether all adds are distinct and none reports otherwise, so that the fast set engine can be used."""
    adds = [operation for operation in history if operation.f == "add" and operation.outcome != "fail"]
    are_distinct = len({canonical((add.key, add.input)) for add in adds}) == len(adds)
    return history.initial is None and are_distinct and all(add.output in (1, None) for add in adds)


@kind("set")
def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """Apply an operation. A state is a frozenset of elements in `canonical` form."""
    if operation.f == "read":
        return ((state, state),)
    elements = cast("frozenset[Hashable]", state)
    added = canonical(operation.input)
    return ((ANY, elements if added in elements else elements | {added}),)


def program(operation: Operation) -> Sequence[Instruction]:
    """Compile the operation (bytecode.py). An element's cell holds 1 while it is in the set, and otherwise 0."""
    if operation.f != "read":
        return update_program(operation.input, is_added=True)
    if operation.outcome != "ok":
        return ()
    response = operation.output
    if not isinstance(response, tuple) or len(elements_of(response)) < len(response):
        return ALWAYS_FAILS
    are_present = (Instruction(Opcode.IS, cell_of(element), 1) for element in response)
    return [Instruction(Opcode.IS, SIZE, len(response)), *are_present]


def update_program(element: Value, *, is_added: bool) -> Sequence[Instruction]:
    """Compile the addition or removal of an element, which does nothing if the set is already as requested."""
    cell = cell_of(element)
    return (
        Instruction(Opcode.WHERE, cell, int(not is_added)),
        Instruction(Opcode.PUT, cell, int(is_added)),
        Instruction(Opcode.ADD, SIZE, 1 if is_added else -1),
    )


def cell_of(element: Value) -> object:
    """Return the name of an element's cell."""
    return "element", canonical(element)


def cells(elements: frozenset[Hashable]) -> Mapping[object, object]:
    """Return the cell contents for a state."""
    return {SIZE: len(elements), **{("element", element): 1 for element in elements}}


def agrees(response: Value, allowed: Hashable) -> bool:
    """Return whether the result lists each element of the state exactly once, and nothing else."""
    assert isinstance(allowed, frozenset)
    return isinstance(response, tuple) and len(response) == len(allowed) and elements_of(response) == allowed


def elements_of(values: Iterable[Value]) -> frozenset[Hashable]:
    """The elements, in `canonical` form."""
    return frozenset(map(canonical, values))


def observes(operation: Operation, mutator: Operation) -> bool:
    """A read observes the adds of the elements that it found."""
    if operation.f != "read" or mutator.f != "add" or not isinstance(operation.output, tuple):
        return False
    return canonical(mutator.input) in map(canonical, operation.output)


def narrowed(operation: Operation, elements: Set[Hashable]) -> Operation | None:
    """Restrict a read's result to `elements`. Return None for an operation on any other element."""
    if operation.f != "read":
        return operation if canonical(operation.input) in elements else None
    if not isinstance(operation.output, tuple):
        return operation
    return replace(operation, output=tuple(each for each in operation.output if canonical(each) in elements))


def anomaly(culprit: Operation, counterexample: Sequence[Operation], operations: Sequence[Operation]) -> Anomaly:
    """Name the anomaly: a failed add that took effect, a stale read or a lost element."""
    if culprit.f == "read" and isinstance(culprit.output, tuple):
        added = elements_of(each.input for each in operations if each.f == "add" and each.outcome != "fail")
        never_added = elements_of(culprit.output) - added
        failed_adds = [
            operation
            for operation in operations
            if operation.f == "add" and operation.outcome == "fail" and canonical(operation.input) in never_added
        ]
        if failed_adds:
            return "refused, yet visible", tuple(failed_adds[:3])
        returned = elements_of(culprit.output)
        expected = {canonical(each.input) for each in counterexample if each.f == "add" and each.precedes(culprit)}
        missing = expected - returned
        if missing:
            # The element is not lost if a concurrent or later read returns it.
            since = [each.output for each in operations if each.f == "read" and not each.precedes(culprit)]
            reappears = any(isinstance(each, tuple) and missing & elements_of(each) for each in since)
            return ("stale read" if reappears else LOST), ()
    return unnamed(culprit, counterexample, operations)
