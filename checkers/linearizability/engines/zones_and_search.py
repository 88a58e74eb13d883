"""The engines `zones` and `search`, which work on columns, in native code where that is built."""

from collections.abc import Sequence

from msgspec.structs import replace

from splitbrain.histories.operation import Operation

from ...models.model import Model
from ...verdict import Validity
from . import kernel
from .columns import NEVER, RegisterColumns, TableColumns, TooManyStatesError
from .engine import EngineResult, InapplicableError, Problem, limit_reached
from .meter import LimitReachedError, Limits
from .search_result import SearchResult


def zones(problem: Problem, limits: Limits) -> EngineResult:
    """Decide a register whose values are written once, in linear time."""
    if problem.register is None:
        raise InapplicableError("it has operations other than read, write and compare-and-set")
    answer = kernel.zones(problem.register, limits)
    if answer is None:
        why = "a value is written twice, or a compare-and-set without effect does not fit the order found"
        raise InapplicableError(why)
    return _result_of(answer, problem.operations, limits)


def search(problem: Problem, limits: Limits) -> EngineResult:
    """Decide a register by a search, and any other model by a search in a table of its steps."""
    if problem.register is not None:
        answer, numbers = _search_register(problem.register, limits)
        return _result_of(answer, [problem.operations[number] for number in numbers], limits)
    try:
        return _result_of(search_table(problem.model, problem.simplified, limits), problem.simplified, limits)
    except TooManyStatesError:
        raise InapplicableError("the model has too many states for a transition table") from None


def decide_register(columns: RegisterColumns, limits: Limits) -> tuple[SearchResult, str, Sequence[int]]:
    """Decide a register that is given as columns: in linear time where that is possible, else by a search.

    Gives the answer, the name of the engine, and for each operation in the answer its number in these columns: the
    search works on a smaller history.
    """
    answer = kernel.zones(columns, limits)
    if answer is not None:
        return answer, "zones", range(len(columns.kind))
    answer, numbers = _search_register(columns, limits)
    return answer, "search", numbers


def search_table(model: Model, operations: Sequence[Operation], limits: Limits) -> SearchResult:
    """Decide an object of any model by a search. Raises TooManyStatesError if the model has too many for a table."""
    try:
        columns = kernel.columns_of(model, operations, limits)
        if isinstance(columns, TableColumns) and limits.bytes is not None:
            limits = replace(limits, bytes=limits.bytes // 2)  # The states of the model may take the other half.
        return kernel.search(columns, limits)
    except LimitReachedError as spent:
        return SearchResult(None, reason=spent.args[0])


def _search_register(columns: RegisterColumns, limits: Limits) -> tuple[SearchResult, Sequence[int]]:
    try:
        smaller, numbers = kernel.tightened(columns, limits)
    except LimitReachedError as spent:
        return SearchResult(None, reason=spent.args[0]), range(len(columns.kind))
    if NEVER not in smaller.times.return_:
        return kernel.search(smaller, limits), numbers
    from . import timeouts

    return timeouts.search(smaller, limits), numbers


def _result_of(answer: SearchResult, rows: Sequence[Operation], limits: Limits) -> EngineResult:
    """Translate an answer about columns to one about the operations in their rows."""
    work, native = answer.configurations, kernel.NATIVE
    reached = None if answer.valid or answer.operation is None else rows[answer.operation].index
    if answer.valid is None:
        reason = limit_reached(answer.reason, limits.configurations)
        return EngineResult(
            Validity.UNKNOWN, reason=reason, limit=answer.reason, work=work, native=native, reached=reached
        )
    order = tuple(rows[number].index for number in answer.order)
    if not answer.valid:
        return EngineResult(Validity.INVALID, work=work, native=native, reached=reached, partial=order)
    return EngineResult(Validity.VALID, order, work=work, native=native)
