"""Chooses the engine that decides the operations of an object."""

from array import array
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.support.loading import resolve

from ...checker import Budget
from ...models.model import Model
from ...models.step_kinds import kind_of
from ...verdict import Validity
from . import kernel, zones_and_search
from .engine import Decider, EngineResult, InapplicableError, Problem, limit_reached
from .meter import NO_LIMITS, LimitReachedError, Limits
from .registers import Register
from .registry import BY_NAME, ENGINES, Engine


def decide(
    model: Model,
    operations: Sequence[Operation],
    budget: Budget,
    engine: str | None = None,
    stop: bytearray | None = None,
) -> EngineResult:
    """Whether relevant operations of one object are linearizable, by the cheapest engine that applies, or that named.

    Setting the only byte of `stop` from another thread ends a search. Raises InapplicableError if the engine named
    does not apply.
    """
    problem, kind = Problem(model, operations), kind_of(model)
    limits = Limits(budget.seconds, budget.configurations, budget.bytes, budget.stop if stop is None else stop)
    if engine is not None:
        if BY_NAME[engine].decides not in ("", kind):
            raise InapplicableError(f"it does not support the model {model.name}")
        return replace(_by(BY_NAME[engine], problem, limits), choice="it was requested")
    *first, last = (each for each in ENGINES if each.decides in ("", kind))
    declined = ""
    for each in first:
        try:
            result = _by(each, problem, replace(limits, seconds=limits.seconds and limits.seconds * each.share))
        except InapplicableError as why:
            if each.decides and not declined:
                declined = f"not {each.name}: {why}"
            continue
        if result.validity is not Validity.UNKNOWN or each.share == 1:
            break
    else:
        result = _by(last, problem, limits)
    return replace(result, choice=declined or _why(result.engine))


def with_conflict(model: Model, operations: Sequence[Operation], refuted: EngineResult) -> EngineResult:
    """For an object that a search has refuted, the result of the specialist if it applies: that names the anomaly."""
    kind = kind_of(model)
    specialist = next((each for each in ENGINES if kind and each.decides == kind), None)
    with suppress(InapplicableError):
        if specialist and (result := _by(specialist, Problem(model, operations), NO_LIMITS)).conflict is not None:
            return replace(result, choice=_why(specialist.name))
    return refuted


def decide_columns(register: Register, limits: Limits) -> EngineResult:
    """Decide a register that is given as columns.

    A linearization is verified before it counts. An undecided register gets no reason here: it is searched again, with
    its operations at hand. Raises LimitReachedError.
    """
    answer, engine, numbers = zones_and_search.decide_register(register.columns, limits)
    validity: Validity = Validity.UNKNOWN
    order: tuple[int, ...] = ()
    if answer.valid is False:
        validity = Validity.INVALID
    elif answer.valid:
        found = answer.order if engine == "zones" else array("i", map(numbers.__getitem__, answer.order))
        if kernel.is_linearization(register.columns, found, limits):
            validity, order = Validity.VALID, tuple(map(register.rows.__getitem__, found))
    native = kernel.NATIVE and validity is not Validity.UNKNOWN
    return EngineResult(validity, order, "", answer.configurations, engine, _why(engine), native=native)


def result_of(decision: kernel.Decision, linear: str = "") -> EngineResult:
    """A decision of native code as a result. `linear` names the engine that decides without a search."""
    engine = "search" if decision.needs_search else linear
    validity = _VALIDITY[decision.valid]
    order, partial = ((), decision.rows) if decision.valid is False else (decision.rows, ())
    work = decision.configurations
    return EngineResult(validity, order, "", work, engine, _why(engine), native=True, partial=partial)


_VALIDITY: Final = {True: Validity.VALID, False: Validity.INVALID, None: Validity.UNKNOWN}


def _by(engine: Engine, problem: Problem, limits: Limits) -> EngineResult:
    run: Decider = resolve(engine.home, __package__)
    try:
        return replace(run(problem, limits), engine=engine.name)
    except LimitReachedError as spent:
        limit = spent.args[0]
        reason = limit_reached(limit, limits.configurations)
        return EngineResult(Validity.UNKNOWN, reason=reason, limit=limit, engine=engine.name)


def _why(engine: str) -> str:
    return BY_NAME[engine].why or f"{engine} applies to the operations of this object"
