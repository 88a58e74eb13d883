"""The interface of an engine, which decides whether the operations of one object are linearizable.

None of them is of outcome `fail`. An operation with `return_=None` may take effect at any time after its call, or
never. One of outcome `info` with a `return_` took effect by then, with any output. Calls may share a position, and so
may returns.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TypeAlias

from msgspec import Struct

from splitbrain.histories.operation import Operation, Value

from ...models.model import Model
from ...verdict import Validity
from ..prepare import simplify
from .columns import RegisterColumns, register_columns
from .meter import Limits, StopReason


class Conflict(Struct, frozen=True):
    """Why an object is not linearizable: the name of the anomaly, and a few of the operations that take part in it.

    `elements` are those that it is about, if the object holds elements, as a set does.
    """

    anomaly: str
    operations: tuple[Operation, ...]
    elements: tuple[Value, ...] = ()


class EngineResult(Struct, frozen=True):
    """An engine's answer for the operations of one object.

    `order` holds the indexes of the operations of a linearization when it is valid. `reason` says why it is unknown,
    and `reached`, where that is known, at the return of which operation the engine gave up. `work` counts the steps it
    took. `engine` names it, `choice` says why it was taken, `native` whether native code gave the answer. `conflict` is
    given by engines that know what went wrong, and `partial` by searches: the partial linearization that got furthest.
    `limit` is the limit that ended an undecided search.
    """

    validity: Validity
    order: Sequence[int] = ()
    reason: str = ""
    work: int = 0
    engine: str = ""
    choice: str = ""
    conflict: Conflict | None = None
    native: bool = False
    reached: int | None = None
    partial: Sequence[int] = ()
    limit: StopReason = StopReason.NONE


@dataclass(frozen=True)
class Problem:
    """The operations of one object with their model, and the forms of them that several engines need."""

    model: Model
    operations: Sequence[Operation]

    @cached_property
    def register(self) -> RegisterColumns | None:
        """The operations as columns; None unless they just read, write and compare."""
        return register_columns(self.model, self.operations)

    @cached_property
    def simplified(self) -> Sequence[Operation]:
        """The operations that a search must order."""
        return simplify(self.model, self.operations)


Decider: TypeAlias = Callable[[Problem, Limits], EngineResult]
"""The function of an engine. It may raise InapplicableError, and LimitReachedError if it reaches a limit."""

Solution: TypeAlias = "tuple[Operation, ...] | Conflict"
"""A linearization, or why there is none."""


class InapplicableError(Exception):
    """An engine does not apply to the operations of this object; its argument says why."""


def specialist(solve: Callable[[Model, Sequence[Operation]], Solution]) -> Decider:
    """Make an engine of a function that decides one model in about linear time, or raises InapplicableError.

    In the operations that the function gets, no call position is a return position too.
    """

    def decide(problem: Problem, _limits: Limits) -> EngineResult:
        solution, work = solve(problem.model, problem.operations), len(problem.operations)
        if isinstance(solution, Conflict):
            return EngineResult(Validity.INVALID, work=work, conflict=solution)
        return result_of_order(solution, work)

    return decide


def result_of_order(order: Sequence[Operation] | None, work: int) -> EngineResult:
    """The result of an engine that has found this linearization, or that there is none."""
    if order is None:
        return EngineResult(Validity.INVALID, work=work)
    return EngineResult(Validity.VALID, tuple(operation.index for operation in order), work=work)


def limit_reached(reason: StopReason, max_states: int | None) -> str:
    """The limit that has ended an engine, in words."""
    if reason is StopReason.CONFIGURATIONS:
        return f"the search reached {max_states} states"
    return {StopReason.TIME: "the time limit was reached", StopReason.MEMORY: "the memory limit was reached"}.get(
        reason, "it was stopped"
    )
