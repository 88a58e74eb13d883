"""A register whose database counts its versions, as the tests of etcd with Jepsen record it.

`read` → (version, value). `write` of a value, and `cas` of (expected, new), answer the version that they made; a `cas`
that was refused answers False. At first there is version 0 of None. An answer without a version says nothing about it.
"""

from collections.abc import Sequence
from typing import cast

from splitbrain.errors import OperationError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .bytecode import CANNOT, CompiledStep, Instruction, Opcode
from .model import Model, State, Step
from .values import same


def versioned_register() -> Model:
    """A register with `read`, `write` and `cas`, and versions that grow by one with each change."""
    return Model(
        name="versioned-register",
        functions=frozenset({"read", "write", "cas"}),
        initial=(0, None),
        step=CompiledStep(step, program, cells=lambda state: dict(enumerate(state)), agrees=agrees),
        summary="read → [version, value], initially [0, null]; write and cas → the new version",
        is_read=lambda operation: operation.f == "read" or operation.output is False,
        is_reset=lambda operation: operation.f != "read" and type(operation.output) is int,
        agrees=agrees,
    )


def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """What the register does, in any state."""
    version, value = cast("tuple[int, Value]", state)
    if operation.f == "read":
        return ((state, state),)
    if operation.f == "write":
        return ((version + 1, (version + 1, operation.input)),)
    pair = operation.input
    if not isinstance(pair, tuple) or len(pair) != 2:
        raise OperationError(
            f"operation {operation.index}: the input of a cas must be a pair (expected, new), not {pair!r}",
            operation.index,
        )
    return ((version + 1, (version + 1, pair[1])),) if same(value, pair[0]) else ((False, state),)


def program(operation: Operation) -> Sequence[Instruction]:
    """What the operation does to the version, cell 0, and the value, cell 1."""
    found, known = operation.output, operation.outcome == "ok"
    if operation.f == "read":
        if not known:
            return ()
        version, value = found if isinstance(found, tuple) and len(found) == 2 else (None, found)
        return [Instruction(Opcode.IS, 1, value), *([] if version is None else [Instruction(Opcode.IS, 0, version)])]
    expected = []
    new = operation.input
    if operation.f == "cas":
        step((0, None), operation)  # which raises where the input is no pair
        old, new = cast("tuple[Value, Value]", new)
        if known and found is False:
            return [Instruction(Opcode.ISNT, 1, old)]
        expected = [Instruction(Opcode.IS if known else Opcode.WHERE, 1, old)]
    if known and found is False:
        return CANNOT
    changed = [Instruction(Opcode.ADD, 0, 1), Instruction(Opcode.PUT, 1, new)]
    said = [Instruction(Opcode.IS, 0, found)] if known and found is not None and found is not True else []
    return [*expected, *changed, *said]


def agrees(answered: Value, allowed: object) -> bool:
    """Whether the answer is the allowed one, as far as it names a version."""
    if isinstance(allowed, tuple):
        version, value = answered if isinstance(answered, tuple) and len(answered) == len(allowed) else (None, answered)
        return same(value, allowed[1]) and (version is None or same(version, allowed[0]))
    return same(answered, allowed) or (allowed is not False and (answered is None or answered is True))


def suits(history: History) -> bool:
    """Whether those that change the register answer versions."""
    columns = history.columns
    values = columns.values
    said = {(values[f], values[output]) for f, output in set(zip(columns.f, columns.output, strict=True))}
    return any(type(output) is int and f in ("write", "cas") for f, output in said)
