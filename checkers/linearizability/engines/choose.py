"""Chooses the engine that decides the operations of an object."""

from array import array
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace as replace_data
from importlib import import_module
from types import FunctionType
from typing import Final

from msgspec.structs import replace

from ....histories.operation import Operation
from ... import models
from ...checker import Budget
from ...models.model import Model
from ...models.programs import Programmed
from ...verdict import Validity
from . import kernel
from .answer import SearchResult
from .columns import TooManyStatesError, register_columns
from .engine import Conflict, EngineResult, InapplicableError, Specialist
from .meter import Limits, SpentError
from .registers import Register

_SEARCHES: Final = {"queues": "ranks", "counters": "sums"}
"""The searches for one model only, by the specialist that is asked first."""

_SEARCH_MODULES: Final = {"ranks": "repeated_value_queues", "sums": "unequal_step_counters"}

ENGINES: Final = (
    *("zones", "strings", "sets", "counters", "queues", "bags", "locks"),
    *_SEARCHES.values(),
    *("search", "porcupine"),
)
"""The names of all engines, the cheapest first."""


_SPECIALISTS: Final = {
    "key_values": "strings",
    "grow_only_sets": "sets",
    "counters": "counters",
    "queues": "queues",
    "bag": "bags",
    "mutexes": "locks",
}
"""The modules of `specialists`, by the module of `models` whose function `step` they decide."""


def specialist_of(model: Model) -> str | None:
    """The specialist for the model, None if there is none. The step decides, because any model may have any name."""
    step: object = model.step
    if type(step).__module__ == f"{models.__name__}.drains":
        step = getattr(step, "plain", step)
    step = step.step if isinstance(step, Programmed) else step
    if model.access is not None or not isinstance(step, FunctionType) or step.__qualname__ != "step":
        return None
    package, _, module = str(step.__module__).rpartition(".")
    return _SPECIALISTS.get(module) if package == models.__name__ else None


_WHY: Final = {
    "zones": "each value is written once",
    "strings": "strings applies to the operations of this object",
    "ranks": "values are enqueued more than once",
    "sums": "the counter goes in unequal steps",
    "search": "values are written more than once, or the model has no simpler engine",
    "porcupine": "the model has more states than a table may hold",
}


def decide(
    model: Model,
    operations: Sequence[Operation],
    budget: Budget,
    engine: str | None = None,
    stop: bytearray | None = None,
) -> EngineResult:
    """Whether relevant operations of one object are linearizable, by the cheapest engine that applies, or that named.

    * `strings`, `sets`, `counters`, `queues`, `bags` and `locks`, for their models, in about linear time;
    * `ranks`, for a queue in which values come again, and `sums`, for a counter in unequal steps;
    * those in any_model.py, for registers and for all models.

    Setting the only byte of `stop` from another thread ends a search. Raises InapplicableError if the engine named
    does not apply.
    """
    from . import any_model  # Most checks end in `in_columns`, and do without these engines.

    name = specialist_of(model)
    if engine is not None and engine != name:
        return replace(_forced(engine, model, operations, budget, stop), choice="it was asked for")
    not_this = ""
    if name is not None:
        try:
            return _by(name, model, operations)
        except InapplicableError as why:
            if engine is not None:
                raise
            not_this = f"not {name}: {why}"
    if name in _SEARCHES:
        result = _decide_by_its_own(_SEARCHES[name], model, operations, budget, stop)
    else:
        result = any_model.decide(model, operations, budget, stop)
    return replace(_marked(result), choice=not_this or result.choice or _WHY[result.engine])


def with_conflict(model: Model, operations: Sequence[Operation], refuted: EngineResult) -> EngineResult:
    """For an object that a search has refuted, the result of the specialist if it applies: that names the anomaly."""
    name = specialist_of(model)
    with suppress(InapplicableError):
        if name is not None and (result := _by(name, model, operations)).conflict is not None:
            return result
    return refuted


def _decide_by_its_own(
    engine: str, model: Model, operations: Sequence[Operation], budget: Budget, stop: bytearray | None
) -> EngineResult:
    """Decide by the search for this model, in half of the time at most, else by that for all models."""
    from . import any_model

    limits = _limits(budget, stop)
    try:
        return _searched(engine, model, operations, replace(limits, seconds=limits.left and limits.left / 2))
    except (InapplicableError, SpentError):
        return any_model.decide(model, operations, replace_data(budget, seconds=limits.left), stop)


def _searched(engine: str, model: Model, operations: Sequence[Operation], limits: Limits) -> EngineResult:
    order, work = import_module(f".specialists.{_SEARCH_MODULES[engine]}", __package__).search(
        model, operations, limits
    )
    if order is None:
        return EngineResult(Validity.INVALID, work=work, engine=engine)
    return EngineResult(Validity.VALID, tuple(operation.index for operation in order), work=work, engine=engine)


def _limits(budget: Budget, stop: bytearray | None) -> Limits:
    return Limits(budget.seconds, budget.configurations, budget.bytes, budget.stop if stop is None else stop)


def decide_columns(register: Register, limits: Limits) -> EngineResult:
    """Decide a register that is given as columns.

    A linearization is verified before it counts. An undecided register gets no reason here: it is searched again, with
    its operations at hand. Raises SpentError.
    """
    from . import any_model

    answer, engine, numbers = any_model.decide_register(register.columns, limits)
    validity: Validity = Validity.UNKNOWN
    order: tuple[int, ...] = ()
    if answer.valid is False:
        validity = Validity.INVALID
    elif answer.valid:
        found = answer.order if engine == "zones" else array("i", map(numbers.__getitem__, answer.order))
        if kernel.is_linearization(register.columns, found, limits):
            validity, order = Validity.VALID, tuple(map(register.rows.__getitem__, found))
    native = kernel.NATIVE and validity is not Validity.UNKNOWN
    return EngineResult(validity, order, "", answer.configurations, engine, _WHY[engine], native=native)


def result_of(decision: kernel.Decision, linear: str = "") -> EngineResult:
    """A decision of native code as a result. `linear` names the engine that decides without a search."""
    engine = "search" if decision.needs_search else linear
    validity = _VALIDITY[decision.valid]
    return EngineResult(validity, decision.rows, "", decision.configurations, engine, _WHY[engine], native=True)


_VALIDITY: Final = {True: Validity.VALID, False: Validity.INVALID, None: Validity.UNKNOWN}


def _by(name: str, model: Model, operations: Sequence[Operation]) -> EngineResult:
    specialist: Specialist = import_module(f".specialists.{name}", __package__).decide
    solution = specialist(model, operations)
    work, choice = len(operations), f"{name} applies to the operations of this object"
    if isinstance(solution, Conflict):
        return EngineResult(Validity.INVALID, work=work, engine=name, choice=choice, conflict=solution)
    order = tuple(operation.index for operation in solution)
    return EngineResult(Validity.VALID, order=order, work=work, engine=name, choice=choice)


def _marked(result: EngineResult) -> EngineResult:
    """The result, with whether native code gave it."""
    return replace(result, native=kernel.NATIVE and result.engine in ("zones", "search"))


def _forced(
    engine: str, model: Model, operations: Sequence[Operation], budget: Budget, stop: bytearray | None
) -> EngineResult:
    from ..prepare import simplify
    from . import any_model
    from .porcupine_engine import search

    if engine == "porcupine":
        return replace(search(model, simplify(model, operations), budget), engine=engine)
    limits = _limits(budget, stop)
    if engine == _SEARCHES.get(specialist_of(model) or ""):
        try:
            return _searched(engine, model, operations, limits)
        except SpentError as spent:
            return any_model.result_of(SearchResult(None, reason=spent.args[0]), engine, (), operations, budget)
    if engine not in ("zones", "search"):
        raise InapplicableError(f"it is for another model than {model.name}")
    columns = register_columns(model, operations)
    numbers: Sequence[int] = range(len(operations))
    if engine == "zones":
        answer = None if columns is None else kernel.zones(columns, limits)
        if answer is None:
            why = "its operations do not just read, write and compare" if columns is None else _WHY_NOT_ZONES
            raise InapplicableError(why)
    elif columns is not None:
        columns, numbers = kernel.tightened(columns)
        answer = kernel.search(columns, limits)
    else:
        operations = simplify(model, operations)
        numbers = range(len(operations))
        try:
            answer = any_model.search_table(model, operations, limits)
        except TooManyStatesError:
            raise InapplicableError(_WHY["porcupine"]) from None
    return _marked(any_model.result_of(answer, engine, numbers, operations, budget))


_WHY_NOT_ZONES: Final = "a value is written twice, or a compare-and-set changed nothing and has no place of its own"
