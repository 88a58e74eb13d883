"""A versioned value: `put` is conditional on the current version, and `get` returns the value and its version.

`hold` sets both unconditionally. It occurs only in counterexamples.

`step` returns the allowed (output, next state) pairs, and `program` is its equivalent for native code. The *culprit* is
the operation that made the history non-linearizable.
"""

from collections.abc import Sequence
from typing import cast

from msgspec.structs import replace

from splitbrain.errors import OperationError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from . import stale_or_lost
from .bytecode import ALWAYS_FAILS, CompiledStep, Instruction, Opcode
from .model import ANY, Adapted, Anomaly, Model, State, Step, unnamed
from .operation_names import map_operations
from .values import same


def versioned(initial: Value = None) -> Model:
    """Return the model of a value that starts as `initial` with version 0.

    `put` takes (value, version). If that version is current, it stores the value, increments the version and returns
    True. Otherwise it returns False. `get` returns (value, version).
    """
    return Model(
        name="versioned",
        functions=frozenset({"put", "get"}),
        initial=(initial, 0),
        step=CompiledStep(step, program, cells=lambda state: dict(enumerate(state))),
        summary="put [value, version] → whether the version matched; get → [value, version], initially [null, 0]",
        is_read=lambda operation: operation.f == "get" or (operation.outcome == "ok" and operation.output is False),
        is_reset=lambda operation: operation.f == "hold",
        observes=lambda operation, mutator: operation.f != "hold" and not took_no_effect(mutator),
        blind=blind,
        anomaly=anomaly,
        adapt=adapt,
    )


def adapt(model: Model, history: History) -> Adapted:
    """Normalize histories that record a (value, version) pair even as a get's input and a put's output.

    An empty value with version 0 is the initial value. A put that returns a pair was rejected if it also has an error.
    """
    initial, _ = cast("tuple[Value, int]", model.initial)

    def normalize(operation: Operation) -> Operation:
        if operation.f == "get":
            is_initial = operation.outcome == "ok" and operation.output in (("", 0), (None, 0))
            return replace(operation, input=None, output=(initial, 0) if is_initial else operation.output)
        return replace(operation, output=operation.error is None) if isinstance(operation.output, tuple) else operation

    return Adapted(model, map_operations(history, normalize))


def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """Apply an operation to the state (value, version)."""
    assert isinstance(state, tuple)
    if operation.f == "get":
        return ((state, state),)
    if operation.f == "hold":
        return ((ANY, operation.input),)
    value, version = arguments(operation)
    replaces = state[1] == version
    after = (value, version + 1) if replaces else state
    return (replaces, after), (None, after)  # A nil result matches both outcomes.


def program(operation: Operation) -> Sequence[Instruction]:
    """Compile the operation. Cell 0 holds the value, and cell 1 the version."""
    output = operation.output if operation.outcome == "ok" else None
    if operation.f != "put":
        pair = operation.input if operation.f == "hold" else output
        if operation.f == "get" and operation.outcome != "ok":
            return ()
        if not isinstance(pair, tuple) or len(pair) != 2:
            return ALWAYS_FAILS
        return [Instruction(Opcode.PUT if operation.f == "hold" else Opcode.IS, *each) for each in enumerate(pair)]
    value, version = arguments(operation)
    if output is False:
        return [Instruction(Opcode.ISNT, 1, int(version))]
    if output is not None and output is not True:
        return ALWAYS_FAILS
    # On a mismatch, IS rejects the step. WHERE only skips the update, as a put without a result requires.
    version_check = Instruction(Opcode.IS if output else Opcode.WHERE, 1, int(version))
    return [version_check, Instruction(Opcode.PUT, 0, value), Instruction(Opcode.PUT, 1, version + 1)]


def blind(operation: Operation) -> Operation | None:
    """Return a `hold` of the value and version after the operation, or None if they are unknown."""
    if operation.outcome != "ok":
        return None
    pair = operation.output
    if operation.f == "put" and pair is True:
        value, version = arguments(operation)
        pair = value, version + 1
    if not isinstance(pair, tuple) or len(pair) != 2 or type(pair[1]) is not int:
        return None
    return replace(operation, f="hold", input=pair, output=None)


def arguments(operation: Operation) -> tuple[Value, int]:
    """The value and the version of a put. Raises OperationError if its input is something else."""
    match operation.input:
        case (value, int(version)):
            return value, version
    what = f"operation {operation.index}: the input of a put must be a value and the version that it replaces"
    raise OperationError(f"{what}, not {operation.input!r}", operation.index)


def anomaly(culprit: Operation, counterexample: Sequence[Operation], operations: Sequence[Operation]) -> Anomaly:
    """Name the anomaly in the version that the culprit read or replaced."""
    puts = [operation for operation in operations if operation.f == "put"]
    if culprit.f == "get":
        if culprit.outcome == "ok" and isinstance(culprit.output, tuple) and len(culprit.output) == 2:
            value, version = culprit.output
            # A put names the version that it replaces, so version n comes from a put of n - 1.
            writers = [
                put for put in puts if same(arguments(put), (value, version - 1 if isinstance(version, int) else 0))
            ]
            if writers and all(took_no_effect(each) for each in writers):
                return "refused, yet visible", tuple(writers[:1])
            if not writers and version != 0:
                return "version nobody wrote", ()
            newer = [
                put for put in puts if put.precedes(culprit) and _observed_version(put) >= _observed_version(culprit)
            ]
            if newer:
                return _replaced_version_anomaly(culprit, newer, operations), tuple(newer[:1])
    elif culprit.output is True:
        _, version = arguments(culprit)
        others = [put for put in puts if put is not culprit and put.output is True and arguments(put)[1] == version]
        if others:
            return "two puts replaced one version", tuple(others[:1])
    return unnamed(culprit, counterexample, operations)


def _replaced_version_anomaly(culprit: Operation, newer: Sequence[Operation], operations: Sequence[Operation]) -> str:
    """Classify a read of a replaced version as a stale read, a lost write, or either."""
    old = _observed_version(culprit)
    return stale_or_lost.name(
        culprit,
        [operation for operation in operations if _observed_version(operation) >= 0],
        missed=newer,
        finds_new=lambda each: _observed_version(each) > old,
        finds_old=lambda each: _observed_version(each) == old,
        changes=lambda operation: operation.f == "put",
    )


def _observed_version(operation: Operation) -> int:
    """Return the version that the operation observed, or -1 if it is unknown."""
    if operation.f == "put":
        return arguments(operation)[1] if operation.output is True else -1
    output = operation.output
    return output[1] if isinstance(output, tuple) and len(output) == 2 and isinstance(output[1], int) else -1


def took_no_effect(put: Operation) -> bool:
    """Return whether the put failed or returned False."""
    return put.outcome == "fail" or (put.outcome == "ok" and put.output is False)
