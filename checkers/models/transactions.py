"""Atomic operations on several keys. For this model, linearizability is strict serializability.

`step` returns the allowed (output, next state) pairs, and `program` is its equivalent for native code. `observes` and
`blind` tell the checker which operations it may drop or make unconditional.
"""

from collections.abc import Sequence
from dataclasses import replace as with_hints

from msgspec.structs import replace

from splitbrain.errors import OperationError
from splitbrain.histories.operation import Operation, Value

from .bytecode import ALWAYS_FAILS, CompiledStep, Instruction, Opcode
from .model import ANY, Model, State, Step, one_object
from .step_kinds import kind
from .values import canonical


def transactions(initial: Value = "") -> Model:
    """Return a model of all keys as one object, where each starts as `initial`. States grow with the number of keys.

    - `multi_get` takes keys and returns their values.
    - `multi_put` takes (key, value) pairs.
    - `swap` takes two keys and returns their new values, or nothing.
    """

    @kind("transactions")
    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        assert isinstance(state, tuple)
        contents = dict(state)
        if operation.f == "multi_put":
            return ((ANY, _state({**contents, **dict(pairs(operation))})),)
        values = tuple(contents.get(key, initial) for key in keys(operation))
        if operation.f == "multi_get":
            return ((values, state),)
        exchanged = values[::-1]
        following = _state({**contents, **dict(zip(keys(operation), exchanged, strict=True))})
        return (exchanged, following), (None, following)

    def _state(contents: dict[Value, Value]) -> State:
        # Sort the keys and omit initial values, so that equivalent states compare equal.
        changed = [(key, value) for key, value in contents.items() if canonical(value) != canonical(initial)]
        return tuple(sorted(changed, key=lambda pair: repr(pair[0])))

    model = Model(
        name="transactions",
        functions=frozenset({"multi_get", "multi_put", "swap"}),
        initial=(),
        step=CompiledStep(step, program, cells=dict, rest=initial),
        is_read=lambda operation: operation.f == "multi_get",
        observes=observes,
        blind=blind,
        partition=one_object,
        summary="atomic multi-key operations: multi_get keys → values; multi_put [key, value] pairs; swap two keys",
    )

    def among(operations: Sequence[Operation]) -> Model:
        """Return the model in which a put of all keys in use is a reset: it makes the earlier state irrelevant."""
        used = {canonical(key) for operation in operations for key in keys(operation)}
        return with_hints(
            model, is_reset=lambda each: each.f == "multi_put" and used <= {*map(canonical, keys(each))}, among=None
        )

    return with_hints(model, among=among)


def program(operation: Operation) -> Sequence[Instruction]:
    """Compile the operation, with one cell per key."""
    if operation.f == "multi_put":
        return [Instruction(Opcode.PUT, *pair) for pair in pairs(operation)]
    named = keys(operation)
    swapped = [Instruction(Opcode.SWAP, named[0], None, named[1])] if operation.f == "swap" else []
    if operation.outcome != "ok" or (swapped and operation.output is None):
        return swapped
    output = operation.output
    if not isinstance(output, tuple) or len(output) != len(named):
        return ALWAYS_FAILS
    return [*swapped, *(Instruction(Opcode.IS, *each) for each in zip(named, output, strict=True))]


def blind(operation: Operation) -> Operation | None:
    """Return a `multi_put` of the values that the operation's keys held afterwards, or None if they are unknown."""
    output = operation.output
    if operation.f == "multi_put":
        return operation
    if operation.outcome != "ok" or not isinstance(output, tuple) or len(output) != len(keys(operation)):
        return None
    return replace(operation, f="multi_put", input=tuple(zip(keys(operation), output, strict=True)), output=None)


def observes(operation: Operation, mutator: Operation) -> bool:
    """A get or swap observes the puts of the values that it returned, and the swaps that share one of its keys.

    Puts and swaps are unconditional, so removing a `multi_put` affects only the values that it wrote.
    """
    if mutator.f == "multi_get" or operation.f == "multi_put":
        return False
    if mutator.f == "swap":
        return not set(keys(operation)).isdisjoint(keys(mutator))
    if operation.outcome != "ok" or not isinstance(operation.output, tuple):
        return operation.outcome == "ok"
    return not {canonical(value) for value in operation.output}.isdisjoint(canonical(put) for _, put in pairs(mutator))


def keys(operation: Operation) -> tuple[Value, ...]:
    """The keys of an operation. Raises OperationError if the input is something else."""
    if operation.f == "multi_put":
        return tuple(key for key, _ in pairs(operation))
    argument = operation.input
    if (
        isinstance(argument, tuple)
        and len(set(argument)) == len(argument)
        and (operation.f == "multi_get" or len(argument) == 2)
    ):
        return argument
    what = "keys" if operation.f == "multi_get" else "two keys"
    raise OperationError(
        f"operation {operation.index}: the input of {operation.f} must be {what}, not {argument!r}", operation.index
    )


def pairs(operation: Operation) -> tuple[tuple[Value, Value], ...]:
    """The keys of a multi-put with their values. Raises OperationError if the input is something else."""
    argument = operation.input
    if isinstance(argument, tuple):
        valid_pairs = tuple((pair[0], pair[1]) for pair in argument if isinstance(pair, tuple) and len(pair) == 2)
        if len(valid_pairs) == len(argument):
            return valid_pairs
    raise OperationError(
        f"operation {operation.index}: the input of multi_put must be pairs of key and value, not {argument!r}",
        operation.index,
    )
