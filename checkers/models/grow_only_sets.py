"""A set that only grows: `add` of an element, `read` → all elements, in any order, each once."""

from collections.abc import Hashable, Iterable, Sequence, Set
from typing import cast

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.loading import resolve

from .model import ANY, Adapted, Anomaly, Model, State, Step, unnamed
from .operation_names import functions, renamed
from .step_kinds import kind
from .values import canonical, format_model_value


def grow_only_set() -> Model:
    """A set with `add` and `read`, empty at first. Adding an element that is there changes nothing."""
    return Model(
        name="set",
        functions=frozenset({"add", "read"}),
        initial=frozenset(),
        step=step,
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
    """A history with `remove` or `contains` gets the model of mutable_sets.py."""
    history = renamed(history, {"get": "read", "delete": "remove"})
    if functions(history).isdisjoint(("remove", "contains")):
        return Adapted(model, history)
    return cast(Adapted, resolve(".mutable_sets:adapt", __package__)(model, history))


@kind("set")
def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """What the set does. A state is the frozenset of the elements, each in `canonical` form."""
    if operation.f == "read":
        return ((state, state),)
    elements = cast("frozenset[Hashable]", state)
    added = canonical(operation.input)
    return ((ANY, elements if added in elements else elements | {added}),)


def agrees(answered: Value, allowed: Hashable) -> bool:
    """Whether the answer holds exactly the elements of the state, each once."""
    assert isinstance(allowed, frozenset)
    return isinstance(answered, tuple) and len(answered) == len(allowed) and elements_of(answered) == allowed


def elements_of(values: Iterable[Value]) -> frozenset[Hashable]:
    """The elements, in `canonical` form."""
    return frozenset(map(canonical, values))


def observes(operation: Operation, mutator: Operation) -> bool:
    """A read observes the adds of the elements that it found."""
    if operation.f != "read" or mutator.f != "add" or not isinstance(operation.output, tuple):
        return False
    return canonical(mutator.input) in map(canonical, operation.output)


def narrowed(operation: Operation, elements: Set[Hashable]) -> Operation | None:
    """A read as if it had found only those of the elements that it found; an add only of one of them."""
    if operation.f == "add":
        return operation if canonical(operation.input) in elements else None
    if not isinstance(operation.output, tuple):
        return operation
    return replace(operation, output=tuple(each for each in operation.output if canonical(each) in elements))


def anomaly(culprit: Operation, kept: Sequence[Operation], operations: Sequence[Operation]) -> Anomaly:
    """Whether a refused element was read."""
    if culprit.f == "read" and isinstance(culprit.output, tuple):
        added = elements_of(each.input for each in operations if each.f == "add" and each.outcome != "fail")
        nobodys = elements_of(culprit.output) - added
        refused = [
            each
            for each in operations
            if each.f == "add" and each.outcome == "fail" and canonical(each.input) in nobodys
        ]
        if refused:
            return "refused, yet visible", tuple(refused[:3])
        found = elements_of(culprit.output)
        missing = {canonical(each.input) for each in kept if each.f == "add" and each.precedes(culprit)} - found
        if missing:
            since = [each.output for each in operations if each.f == "read" and not each.precedes(culprit)]
            again = any(isinstance(each, tuple) and missing & elements_of(each) for each in since)
            return ("stale read" if again else "lost element"), ()
    return unnamed(culprit, kept, operations)
