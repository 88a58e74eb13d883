"""The fallback engine for any model: Porcupine's search, with memoized model steps."""

from collections.abc import Hashable, Sequence

from splitbrain.histories.operation import Operation

from ...checker import Budget
from ...models.model import Model, State
from ...models.values import canonical
from ...verdict import Validity
from .engine import EngineResult, Problem, limit_reached
from .meter import Limits, StopReason
lazy from ... import porcupine
lazy from ...porcupine import StepTimeout

CONFIGURATION_BYTES = 1_000
"""Approximate bytes per configuration, including the path to it."""

_VALIDITY = {"Ok": Validity.VALID, "Illegal": Validity.INVALID, "Unknown": Validity.UNKNOWN}


def decide(problem: Problem, limits: Limits) -> EngineResult:
    """Run `search` on the simplified operations."""
    operations = problem.simplified  # Without the timed-out writes that no operation observes (prepare.py).
    return search(
        problem.model, operations, Budget(limits.remaining_seconds, limits.configurations, limits.bytes, limits.stop)
    )


def search(model: Model, operations: Sequence[Operation], budget: Budget) -> EngineResult:
    """Decide by searching for a linearization (see porcupine/search.py). Exponential at worst."""
    if budget.seconds == 0:  # To Porcupine, a timeout of 0 means no limit.
        return EngineResult(Validity.UNKNOWN, reason=limit_reached(StopReason.TIME, None), limit=StopReason.TIME)
    table = _Table(model, budget.stop)
    history = [
        # Use one client per operation: a pending operation ends its client, and any operation may be made pending.
        porcupine.Operation(position, table.number(operation), operation.call, None, operation.return_)
        for position, operation in enumerate(operations)
    ]
    result, info = porcupine.check_operations_verbose(
        porcupine.Model(init=lambda: table.initial, step=table.step),
        history,
        timeout=budget.seconds,
        max_configurations=_max_configurations(budget),
    )
    validity = _VALIDITY[result.name]
    work = info.statistics.steps
    if validity is Validity.UNKNOWN:
        completed = sum(operation.return_ is not None for operation in operations)
        reached = f"at most {info.statistics.deepest} of {completed} operations were linearized"
        limit = _stop_reason(budget, timed_out=result.timed_out)
        return EngineResult(
            validity, reason=f"{limit_reached(limit, budget.configurations)}; {reached}", limit=limit, work=work
        )
    longest = info.partial_linearizations()[0]  # The orders of the only partition, as indices into `operations`.
    if validity is Validity.INVALID:
        ordered = {*max(longest, key=len, default=[])}
        # The search got stuck at the first return that its longest order lacks.
        unordered = [
            (other.return_, other.index) for row, other in enumerate(operations) if row not in ordered and other.return_
        ]
        return EngineResult(validity, work=work, reached=min(unordered)[1] if unordered else None)
    order = tuple(operations[position].index for position in longest[0]) if longest else ()
    return EngineResult(validity, order=order, work=work)


def _max_configurations(budget: Budget) -> int | None:
    """Return the maximum number of configurations that the configuration and memory limits allow."""
    limits = [budget.configurations, None if budget.bytes is None else budget.bytes // CONFIGURATION_BYTES]
    return min((each for each in limits if each is not None), default=None)


def _stop_reason(budget: Budget, *, timed_out: bool) -> StopReason:
    if budget.cancelled:
        return StopReason.STOPPED
    if timed_out:
        return StopReason.TIME
    if _max_configurations(budget) != budget.configurations:  # The memory limit was the tighter one.
        return StopReason.MEMORY
    return StopReason.CONFIGURATIONS


class _Table:
    """Numbers states and operations, and memoizes steps. Operations that differ only in process and time are merged."""

    def __init__(self, model: Model, stop: bytearray) -> None:
        self.model = model
        self.stop = stop
        self.states: list[tuple[State, ...]] = []  # Sets of states, because a model may be nondeterministic.
        self.state_numbers: dict[Hashable, int] = {}
        self.operations: list[Operation] = []
        self.operation_numbers: dict[Hashable, int] = {}
        self.steps: dict[tuple[int, int], tuple[bool, int]] = {}
        self.initial = self._state((model.initial,))

    def number(self, operation: Operation) -> int:
        known = operation.outcome == "ok"
        output = canonical(operation.output) if known else None
        # `beside` is any other input of the model's step, such as the process that acquires a lock.
        key = operation.f, canonical(operation.input), self.model.beside(operation), known, output
        if key not in self.operation_numbers:
            self.operation_numbers[key] = len(self.operations)
            self.operations.append(operation)
        return self.operation_numbers[key]

    def step(self, state: int, operation: int, _output: object) -> tuple[bool, int]:
        if self.stop[0]:
            raise StepTimeout  # Ends the search with an unknown result.
        transition = self.steps.get((state, operation))
        if transition is None:
            after = [
                following
                for before in self.states[state]
                for following in self.model.after(before, self.operations[operation])
            ]
            transition = bool(after), self._state(tuple({canonical(each): each for each in after}.values()))
            self.steps[state, operation] = transition
        return transition

    def _state(self, states: tuple[State, ...]) -> int:
        key = frozenset(map(canonical, states))
        if key not in self.state_numbers:
            self.state_numbers[key] = len(self.states)
            self.states.append(states)
        return self.state_numbers[key]
