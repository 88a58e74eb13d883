"""A counter: `add` takes an integer, `inc` and `decr` default to 1, and `read` returns the sum.

An update may return the new sum. `set` occurs only in counterexamples, where it replaces an observation of the sum.
"""

from collections.abc import Sequence
from typing import Final, cast

from msgspec.structs import replace

from splitbrain.errors import OperationError
from splitbrain.histories.operation import Operation

from ..responses import with_null_as_zero
from .bytecode import CompiledStep, Instruction, Opcode
from .model import ANY, Adapted, Anomaly, Model, State, Step, unnamed
from .operation_names import renamed
from .step_kinds import kind


def counter(initial: int = 0) -> Model:
    """A counter with `add`, `inc`, `decr` and `read`."""
    return Model(
        name="counter",
        functions=frozenset({"add", "inc", "decr", "read"}),
        initial=initial,
        step=COMPILED_STEP,
        is_read=lambda operation: operation.f == "read",
        is_reset=lambda operation: operation.f == "set",
        observes=observes,
        blind=blind,
        anomaly=anomaly,
        adapt=lambda model, history: Adapted(model, with_null_as_zero(renamed(history, {"get": "read"}))),
        others=frozenset({"get"}),
        summary="initially 0; add an integer; inc and decr by an integer or by 1; read → the sum",
    )


@kind("counter")
def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """Apply an operation to the sum."""
    if operation.f == "read":
        return ((state, state),)
    if operation.f == "set":
        return ((ANY, operation.input),)
    following = cast("int", state) + change(operation)
    # The allowed (output, next state) pairs: an update returns nothing or the new sum.
    return (None, following), (following, following)


def program(operation: Operation) -> Sequence[Instruction]:
    """Compile the operation. Cell 0 holds the sum."""
    output_check = [Instruction(Opcode.IS, 0, operation.output)] if operation.outcome == "ok" else []
    if operation.f == "read":
        return output_check
    if operation.f == "set":
        return [Instruction(Opcode.PUT, 0, operation.input)]
    return [Instruction(Opcode.ADD, 0, change(operation)), *(output_check if operation.output is not None else ())]


COMPILED_STEP: Final = CompiledStep(step, program, cells=lambda state: {0: state})


def change(operation: Operation) -> int:
    """Return the signed amount of an update. Raise OperationError if its input is not an integer."""
    amount = operation.input
    if amount is None and operation.f != "add":
        amount = 1
    if type(amount) is not int:
        what = f"operation {operation.index}: the input of {operation.f} must be an integer"
        raise OperationError(f"{what}, not {operation.input!r}", operation.index)
    return -amount if operation.f == "decr" else amount


def observes(operation: Operation, mutator: Operation) -> bool:
    """An operation that returns the sum observes every update."""
    return _returns_sum(operation) and mutator.f != "read"


def blind(operation: Operation) -> Operation | None:
    """Return a `set` of the sum that the operation returned, or None if it returned none."""
    if operation.outcome != "ok" or not _returns_sum(operation) or type(operation.output) is not int:
        return None
    return replace(operation, f="set", input=operation.output, output=None)


def anomaly(culprit: Operation, counterexample: Sequence[Operation], operations: Sequence[Operation]) -> Anomaly:
    """Name the anomaly of a counter that only grows, by the sums that its updates returned."""
    updates = [operation for operation in operations if operation.f != "read" and operation.outcome != "fail"]
    total = culprit.output
    if not isinstance(total, int) or any(update.f == "set" or change(update) <= 0 for update in updates):
        return unnamed(culprit, counterexample, operations)
    # The culprit made the history non-linearizable. In a counter that only grows, no two updates return the same sum.
    others = [(each, each.output) for each in updates if isinstance(each.output, int) and each.index != culprit.index]
    for other, its_total in others:
        if culprit.f != "read" and its_total == total and not culprit.precedes(other):
            return "lost update", (other,)
    for other, its_total in others:
        if its_total > total and other.precedes(culprit):
            return "went back", (other,)
    return unnamed(culprit, counterexample, operations)


def _returns_sum(operation: Operation) -> bool:
    return operation.f == "read" or (operation.outcome == "ok" and operation.output is not None)
