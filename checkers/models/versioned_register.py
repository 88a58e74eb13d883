"""A register with a version counter, as recorded by Jepsen's etcd tests.

`read` returns (version, value), initially (0, None). `write` takes a value and `cas` takes (expected, new). Both return
the new version, but an unsuccessful `cas` returns False. A response without a version matches any version.

`step` returns the allowed (output, next state) pairs, and `program` is its equivalent for native code.
"""

from collections.abc import Sequence
from typing import cast

from splitbrain.errors import OperationError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .bytecode import ALWAYS_FAILS, CompiledStep, Instruction, Opcode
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
        # An update that returns its version determines the whole state.
        is_reset=lambda operation: operation.f != "read" and type(operation.output) is int,
        agrees=agrees,
    )


def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """Apply an operation to the state (version, value)."""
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
    """Compile the operation. Cell 0 holds the version, and cell 1 the value."""
    output = operation.output
    is_ok = operation.outcome == "ok"
    if operation.f == "read":
        if not is_ok:
            return ()
        version, value = output if isinstance(output, tuple) and len(output) == 2 else (None, output)
        return [Instruction(Opcode.IS, 1, value), *([] if version is None else [Instruction(Opcode.IS, 0, version)])]
    expected = []
    new = operation.input
    if operation.f == "cas":
        step((0, None), operation)  # Raises an error unless the input is a pair.
        old, new = cast("tuple[Value, Value]", new)
        if is_ok and output is False:
            return [Instruction(Opcode.ISNT, 1, old)]
        # On a mismatch, IS rejects the step. WHERE only skips the update, as an unknown outcome requires.
        expected = [Instruction(Opcode.IS if is_ok else Opcode.WHERE, 1, old)]
    if is_ok and output is False:
        return ALWAYS_FAILS
    changed = [Instruction(Opcode.ADD, 0, 1), Instruction(Opcode.PUT, 1, new)]
    version_check = [Instruction(Opcode.IS, 0, output)] if is_ok and output is not None and output is not True else []
    return [*expected, *changed, *version_check]


def agrees(response: Value, allowed: object) -> bool:
    """Return whether the response matches the allowed one. The version is compared only if it was recorded."""
    # `allowed` is (version, value) for a read, the new version for an update, or False for an unsuccessful cas.
    if isinstance(allowed, tuple):
        version, value = response if isinstance(response, tuple) and len(response) == len(allowed) else (None, response)
        return same(value, allowed[1]) and (version is None or same(version, allowed[0]))
    return same(response, allowed) or (allowed is not False and (response is None or response is True))


def suits(history: History) -> bool:
    """Return whether some `write` or `cas` returned an integer version."""
    columns = history.columns
    values = columns.values
    results = {(values[f], values[output]) for f, output in set(zip(columns.f, columns.output, strict=True))}
    return any(type(output) is int and f in ("write", "cas") for f, output in results)
