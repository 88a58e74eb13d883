"""The queries `size` and `is-empty`, which all queues and stacks accept."""

from collections.abc import Sized
from dataclasses import replace
from functools import partial
from typing import Final

from msgspec import structs

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from ..signatures import INTEGER, Shape, Signature
from .bytecode import CompiledStep
from .model import Model, Step
from .operation_names import functions

_SIGNATURES: Final = {
    "size": Signature(output=INTEGER),
    "is-empty": Signature(output=Shape("true or false", bool, int)),
}
SIZE_QUERIES: Final = frozenset(_SIGNATURES)


def size_steps(values: Sized, query: Operation) -> tuple[Step, ...]:
    """Return the allowed (output, next state) pairs of a query. Some recorders write 1 and 0 for true and false."""
    outputs = (len(values),) if query.f == "size" else (not values, int(not values))
    return tuple((output, values) for output in outputs)


def with_size_queries(model: Model, history: History) -> Model:
    """Return a model that accepts the queries, or the same one if the history has none.

    The specialized engines follow each value separately, and cannot check a size. They recognize a model by its step
    function (step_kinds.py), so that function is wrapped.
    """
    if SIZE_QUERIES.isdisjoint(functions(history)):
        return model
    step = model.step
    return replace(
        model,
        functions=model.functions | SIZE_QUERIES,
        step=structs.replace(step, step=partial(step.step)) if isinstance(step, CompiledStep) else partial(step),
        is_read=lambda each: each.f in SIZE_QUERIES or model.is_read(each),
        observes=lambda operation, mutator: operation.f in SIZE_QUERIES or model.observes(operation, mutator),
        signatures=_SIGNATURES,
    )
