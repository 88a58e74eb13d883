"""The interface of an engine, which decides whether the operations of one object are linearizable.

An engine never receives failed operations. An operation with `return_=None` may take effect at any time after its call,
or never. An `info` operation with a `return_` took effect by then, with any output. Calls may share a position, and so
may returns.

An *object* is an independent part of the history, usually one key. A *position* is an event's index in the history.
`info` means an unknown outcome; prepare.py gives such a write a `return_` if a read proves that it took effect.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property

from msgspec import Struct

from splitbrain.histories.operation import Operation, Value

from ...models.model import Model
from ...verdict import Validity
from ..prepare import simplify
from .columns import RegisterColumns, register_columns
from .meter import Limits, StopReason


class Conflict(Struct, frozen=True):
    """An anomaly that an engine found, with a few of the operations involved.

    For a collection such as a set, `elements` are the affected elements.
    """

    anomaly: str
    operations: tuple[Operation, ...]
    elements: tuple[Value, ...] = ()


class EngineResult(Struct, frozen=True):
    """An engine's result for one object.

    Attributes:
        validity: Whether the object is linearizable.
        order: The operation indexes of a linearization, if valid.
        reason: The explanation of an unknown result.
        work: The number of steps taken.
        engine: The engine's name.
        choice: The reason for choosing this engine.
        conflict: The anomaly, if the engine can name it.
        native: Whether native code produced the result.
        reached: The index of the operation at whose return the engine stopped, if known.
        partial: The partial linearization that got furthest in a search.
        limit: The limit that ended an undecided search.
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
    """One object's model and operations, with cached representations that several engines share."""

    model: Model
    operations: Sequence[Operation]

    @cached_property
    def register(self) -> RegisterColumns | None:
        """The operations as register columns, or None if they are not plain register operations."""
        return register_columns(self.model, self.operations)

    @cached_property
    def simplified(self) -> Sequence[Operation]:
        """The operations that a search must order."""
        return simplify(self.model, self.operations)


type Decider = Callable[[Problem, Limits], EngineResult]
"""The function of an engine. It may raise InapplicableError, and LimitReachedError if it reaches a limit."""

type Solution = tuple[Operation, ...] | Conflict
"""A linearization, or a conflict that rules one out."""


class InapplicableError(Exception):
    """An engine does not apply to the operations of this object; its argument says why."""


def specialist(solve: Callable[[Model, Sequence[Operation]], Solution]) -> Decider:
    """Wrap a solver for one model as an engine. The solver takes about linear time, or raises InapplicableError.

    It may assume that no call shares its position with a return.
    """

    def decide(problem: Problem, _limits: Limits) -> EngineResult:
        solution, work = solve(problem.model, problem.operations), len(problem.operations)
        if isinstance(solution, Conflict):
            return EngineResult(Validity.INVALID, work=work, conflict=solution)
        return result_of_order(solution, work)

    return decide


def result_of_order(order: Sequence[Operation] | None, work: int) -> EngineResult:
    """Return a valid result with this linearization, or an invalid result if `order` is None."""
    if order is None:
        return EngineResult(Validity.INVALID, work=work)
    return EngineResult(Validity.VALID, tuple(operation.index for operation in order), work=work)


def limit_reached(reason: StopReason, max_states: int | None) -> str:
    """Describe the limit that stopped an engine."""
    if reason is StopReason.CONFIGURATIONS:
        return f"the search reached {max_states} states"
    descriptions = {StopReason.TIME: "the time limit was reached", StopReason.MEMORY: "the memory limit was reached"}
    return descriptions.get(reason, "it was stopped")
