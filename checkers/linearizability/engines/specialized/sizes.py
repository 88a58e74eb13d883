"""Checks a queue or stack whose size is queried.

A search must consider every order of the stored values, so it cannot refute a long history. Two relaxations can, and a
violation of either is one of the whole: the history without the queries, and the history without the values. If both
hold, a search looks for a linearization.
"""

from typing import Final

from msgspec.structs import replace

from splitbrain.histories.operation import Operation, Value

from ....checker import Budget
from ....models.model import ANY, Model, Step
from ....models.queues import in_order_of_dequeues
from ....models.sizes import SIZE_QUERIES, size_steps, without_size_queries
from ....models.step_kinds import kind_of
from ....verdict import Validity
from .. import choose, zones_and_search
from ..engine import EngineResult, InapplicableError, Problem
from ..meter import Limits

BASE_CONFIGURATIONS: Final = 20_000
CONFIGURATIONS_PER_OPERATION: Final = 100
"""The limit for each relaxation: a base, plus an allowance per operation."""


def decide(problem: Problem, limits: Limits) -> EngineResult:
    model, operations = problem.model, problem.operations
    plain = without_size_queries(model)
    configurations = BASE_CONFIGURATIONS + CONFIGURATIONS_PER_OPERATION * len(operations)
    relaxations = (
        (plain, [each for each in operations if each.f not in SIZE_QUERIES]),
        (_lengths(model, plain), [*map(_without_value, operations)]),
    )
    for relaxed_model, relaxed_operations in relaxations:
        budget = Budget(limits.remaining_seconds, configurations, limits.bytes)
        result = choose.decide(relaxed_model, relaxed_operations, budget, stop=limits.stop)
        if result.validity is Validity.INVALID:
            return replace(result, partial=())  # The order of a relaxation may be illegal.

    has_drain_order = model.initial != plain.initial
    if kind_of(plain) != "queue" or plain.initial or has_drain_order:
        raise InapplicableError("the sizes and the values are each possible")
    return zones_and_search.search(Problem(in_order_of_dequeues(model, operations), operations), limits)


def _lengths(model: Model, plain: Model) -> Model:
    """Return the model whose state is only the number of values."""
    assert isinstance(plain.initial, tuple)
    return Model(
        model.name,
        model.functions,
        len(plain.initial),
        _step,
        is_read=lambda each: each.f in SIZE_QUERIES or plain.is_read(each),
    )


def _step(length: int, operation: Operation) -> tuple[Step, ...]:
    if operation.f in SIZE_QUERIES:
        return tuple((output, length) for output, _ in size_steps(range(length), operation))
    if operation.f in ("enqueue", "push"):
        return ((ANY, length + 1),)
    return ((True, length if operation.f == "peek" else length - 1),) if length else ((None, 0),)


def _without_value(operation: Operation) -> Operation:
    """Replace a returned value with true, and remove an inserted one."""
    if operation.f in SIZE_QUERIES:
        return operation
    output: Value = None if operation.output is None else True
    return replace(operation, input=None, output=output)
