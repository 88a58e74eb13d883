"""A value with a version: `put` replaces one version and says whether it did, `get` answers value and version.

(`hold`, which sets both, exists in evidence only: what an answer proves.)
"""

from collections.abc import Sequence
from typing import cast

from msgspec.structs import replace

from splitbrain.errors import OperationError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from . import stale_or_lost
from .bytecode import CANNOT, CompiledStep, Instruction, Opcode
from .model import ANY, Adapted, Anomaly, Model, State, Step, unnamed
from .operation_names import map_operations
from .values import same


def versioned(initial: Value = None) -> Model:
    """`put` has the input (value, version) and answers True or False, `get` answers (value, version).

    It takes effect where its version is the current one, and the next one is its own. First is version 0 of `initial`.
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
    """The history of who records a value and a version for everything, also for a get that asks and a put that answers.

    Nothing is there in version 0. An error beside the answer of a put says that it was refused.
    """
    initial, _ = cast("tuple[Value, int]", model.initial)

    def worded(each: Operation) -> Operation:
        if each.f == "get":
            nothing = each.outcome == "ok" and each.output in (("", 0), (None, 0))
            return replace(each, input=None, output=(initial, 0) if nothing else each.output)
        return replace(each, output=each.error is None) if isinstance(each.output, tuple) else each

    return Adapted(model, map_operations(history, worded))


def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """What the object does with the operation."""
    assert isinstance(state, tuple)
    if operation.f == "get":
        return ((state, state),)
    if operation.f == "hold":
        return ((ANY, operation.input),)
    value, version = arguments(operation)
    replaces = state[1] == version
    after = (value, version + 1) if replaces else state
    return (replaces, after), (None, after)  # who answers nil does not say whether it did


def program(operation: Operation) -> Sequence[Instruction]:
    """What the operation does to the value, cell 0, and the version, cell 1."""
    found = operation.output if operation.outcome == "ok" else None
    if operation.f != "put":
        pair = operation.input if operation.f == "hold" else found
        if operation.f == "get" and operation.outcome != "ok":
            return ()
        if not isinstance(pair, tuple) or len(pair) != 2:
            return CANNOT
        return [Instruction(Opcode.PUT if operation.f == "hold" else Opcode.IS, *each) for each in enumerate(pair)]
    value, version = arguments(operation)
    if found is False:
        return [Instruction(Opcode.ISNT, 1, int(version))]
    if found is not None and found is not True:
        return CANNOT
    there = Instruction(Opcode.IS if found else Opcode.WHERE, 1, int(version))
    return [there, Instruction(Opcode.PUT, 0, value), Instruction(Opcode.PUT, 1, version + 1)]


def blind(operation: Operation) -> Operation | None:
    """The value and the version that were there when the operation had taken effect."""
    if operation.outcome != "ok":
        return None
    found = operation.output
    if operation.f == "put" and found is True:
        value, version = arguments(operation)
        found = value, version + 1
    if not isinstance(found, tuple) or len(found) != 2 or type(found[1]) is not int:
        return None
    return replace(operation, f="hold", input=found, output=None)


def arguments(operation: Operation) -> tuple[Value, int]:
    """The value and the version of a put. Raises OperationError if its input is something else."""
    match operation.input:
        case (value, int(version)):
            return value, version
    what = f"operation {operation.index}: the input of a put must be a value and the version that it replaces"
    raise OperationError(f"{what}, not {operation.input!r}", operation.index)


def anomaly(culprit: Operation, kept: Sequence[Operation], operations: Sequence[Operation]) -> Anomaly:
    """What is wrong with the version that the culprit found or replaced."""
    puts = [each for each in operations if each.f == "put"]
    if culprit.f == "get":
        if culprit.outcome == "ok" and isinstance(culprit.output, tuple) and len(culprit.output) == 2:
            value, version = culprit.output
            writers = [
                each for each in puts if same(arguments(each), (value, version - 1 if isinstance(version, int) else 0))
            ]
            if writers and all(took_no_effect(each) for each in writers):
                return "refused, yet visible", tuple(writers[:1])
            if not writers and version != 0:
                return "version nobody wrote", ()
            newer = [each for each in puts if each.precedes(culprit) and _found(each) >= _found(culprit)]
            if newer:
                return _passed(culprit, operations), tuple(newer[:1])
    elif culprit.output is True:
        _, version = arguments(culprit)
        others = [
            each for each in puts if each is not culprit and each.output is True and arguments(each)[1] == version
        ]
        if others:
            return "two puts replaced one version", tuple(others[:1])
    return unnamed(culprit, kept, operations)


def _passed(culprit: Operation, operations: Sequence[Operation]) -> str:
    """The name for the answer of the culprit, whose version had been replaced."""
    old = _found(culprit)
    return stale_or_lost.name(
        culprit,
        [each for each in operations if _found(each) >= 0],
        finds_new=lambda each: _found(each) > old,
        finds_old=lambda each: _found(each) == old,
        changes=lambda each: each.f == "put",
    )


def _found(operation: Operation) -> int:
    """The version that the operation found; -1 if that is not known."""
    if operation.f == "put":
        return arguments(operation)[1] if operation.output is True else -1
    found = operation.output
    return found[1] if isinstance(found, tuple) and len(found) == 2 and isinstance(found[1], int) else -1


def took_no_effect(put: Operation) -> bool:
    """Whether the put was answered so."""
    return put.outcome == "fail" or (put.outcome == "ok" and put.output is False)
