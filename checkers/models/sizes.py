"""The queries `size` and `is-empty`, which all queues and stacks accept."""

from dataclasses import replace
from typing import Final
from weakref import WeakKeyDictionary

from msgspec import structs

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..signatures import INTEGER, Shape, Signature
from .bytecode import CompiledStep
from .model import Model, State, Step
from .operation_names import functions
from .step_kinds import kind, kind_of

_SIGNATURES: Final = {
    "size": Signature(output=INTEGER),
    "is-empty": Signature(output=Shape("true or false", bool, int)),
}
SIZE_QUERIES: Final = frozenset(_SIGNATURES)
_PLAIN_MODELS: Final[WeakKeyDictionary[object, Model]] = WeakKeyDictionary()


def size_steps(values: tuple[Value, ...] | range, query: Operation) -> tuple[Step, ...]:
    """Return the allowed (output, next state) pairs of a query. Some recorders write 1 and 0 for true and false."""
    outputs = (len(values),) if query.f == "size" else (not values, int(not values))
    return tuple((output, values) for output in outputs)


def with_size_queries(model: Model, history: History) -> Model:
    """Return a model that accepts the queries, or the same one if the history has none.

    The usual engines follow each value separately, and cannot check a size. So the step function gets another label.
    """
    if SIZE_QUERIES.isdisjoint(functions(history)):
        return model

    @kind("sized" if kind_of(model) else "")
    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        return model.step(state, operation)

    _PLAIN_MODELS[step] = model
    return replace(
        model,
        functions=model.functions | SIZE_QUERIES,
        step=structs.replace(model.step, step=step) if isinstance(model.step, CompiledStep) else step,
        is_read=lambda each: each.f in SIZE_QUERIES or model.is_read(each),
        observes=lambda operation, mutator: operation.f in SIZE_QUERIES or model.observes(operation, mutator),
        signatures=_SIGNATURES,
    )


def without_size_queries(model: Model) -> Model:
    """Return the model that `with_size_queries` received."""
    return _PLAIN_MODELS[model.step.original if isinstance(model.step, CompiledStep) else model.step]
