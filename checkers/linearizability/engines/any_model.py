"""The engines that take any model, and the choice among them: linear time if possible, else a search."""

from collections.abc import Sequence
from dataclasses import replace as replace_data

from msgspec.structs import replace

from ....histories.operation import Operation
from ...checker import Budget
from ...models.model import Model
from ...verdict import Validity
from ..prepare import simplify
from . import kernel
from .answer import SearchResult
from .columns import RegisterColumns, TableColumns, TooManyStatesError, register_columns
from .engine import EngineResult
from .meter import Limits, Reason, SpentError
from .porcupine_engine import search


def decide(
    model: Model, operations: Sequence[Operation], budget: Budget, stop: bytearray | None = None
) -> EngineResult:
    """Whether relevant operations of one object are linearizable, by the cheapest engine that applies.

    Setting the only byte of `stop` from another thread ends it.

    * `zones`, for registers whose values are written once, in linear time;
    * `search`, for other registers, and for all models by a table of their steps;
    * `porcupine`, where that table would hold too many states.
    """
    limits = Limits(budget.seconds, budget.configurations, budget.bytes, budget.stop if stop is None else stop)
    columns = register_columns(model, operations)
    if columns is not None:
        answer, engine, numbers = decide_register(columns, limits)
        return result_of(answer, engine, numbers, operations, budget)
    operations = simplify(model, operations)
    try:
        answer = search_table(model, operations, limits)
    except TooManyStatesError:
        return replace(search(model, operations, replace_data(budget, seconds=limits.left)), engine="porcupine")
    return result_of(answer, "search", range(len(operations)), operations, budget)


def decide_register(columns: RegisterColumns, limits: Limits) -> tuple[SearchResult, str, Sequence[int]]:
    """Decide a register that is given as columns: in linear time where that is possible, else by a search.

    Gives the answer, the name of the engine, and for each operation in the answer its number in these columns: the
    search works on a smaller history.
    """
    answer = kernel.zones(columns, limits)
    if answer is not None:
        return answer, "zones", range(len(columns.kind))
    try:
        smaller, numbers = kernel.tightened(columns, limits)
    except SpentError as spent:
        return SearchResult(None, reason=spent.args[0]), "search", range(len(columns.kind))
    return kernel.search(smaller, limits), "search", numbers


def search_table(model: Model, operations: Sequence[Operation], limits: Limits) -> SearchResult:
    """Decide an object of any model by a search. Raises TooManyStatesError if the model has too many for a table."""
    try:
        columns = kernel.columns_of(model, operations, limits)
        if isinstance(columns, TableColumns) and limits.bytes is not None:
            limits = replace(limits, bytes=limits.bytes // 2)  # The states of the model may take the other half.
        return kernel.search(columns, limits)
    except SpentError as spent:
        return SearchResult(None, reason=spent.args[0])


def result_of(
    answer: SearchResult,
    engine: str,
    numbers: Sequence[int],
    operations: Sequence[Operation],
    budget: Budget,
) -> EngineResult:
    """Translate an answer about columns to one about operations.

    `numbers` gives, for each row of the columns, the place of its operation in `operations`.
    """
    work = answer.configurations
    if answer.valid is None:
        reached = None if answer.operation is None else operations[numbers[answer.operation]].index
        reason = _limit(answer.reason, budget)
        return EngineResult(Validity.UNKNOWN, reason=reason, work=work, engine=engine, reached=reached)
    if not answer.valid:
        return EngineResult(Validity.INVALID, work=work, engine=engine)
    order = tuple(operations[numbers[number]].index for number in answer.order)
    return EngineResult(Validity.VALID, order=order, work=work, engine=engine)


def _limit(reason: Reason, budget: Budget) -> str:
    if reason is Reason.CONFIGURATIONS:
        return f"the search reached {budget.configurations} configurations"
    return {Reason.TIME: "the time was used up", Reason.MEMORY: "the memory was used up"}.get(reason, "it was stopped")
