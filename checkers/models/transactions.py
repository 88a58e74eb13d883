"""Transactions on several keys, each of which takes effect at once: linearizable, that is strict serializability."""

from collections.abc import Sequence
from dataclasses import replace as with_hints

from msgspec.structs import replace

from splitbrain.errors import OperationError
from splitbrain.histories.operation import Operation, Value

from .bytecode import CANNOT, CompiledStep, Instruction, Opcode
from .model import ANY, Model, State, Step, one_object
from .values import canonical


def transactions(initial: Value = "") -> Model:
    """All keys together as one object, each with the initial value at first. States grow with the number of keys.

    * `multi_get` (input: keys; output: their values);
    * `multi_put` (input: keys with values, each a pair);
    * `swap` (input: two keys; output: what they hold now).
    """

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        assert isinstance(state, tuple)
        held = dict(state)
        if operation.f == "multi_put":
            return ((ANY, _state({**held, **dict(pairs(operation))})),)
        found = tuple(held.get(key, initial) for key in keys(operation))
        if operation.f == "multi_get":
            return ((found, state),)
        exchanged = found[::-1]
        return ((exchanged, _state({**held, **dict(zip(keys(operation), exchanged, strict=True))})),)

    def _state(held: dict[Value, Value]) -> State:
        # In one order, and without the keys that are as at first, so that equal states are equal.
        changed = [(key, value) for key, value in held.items() if canonical(value) != canonical(initial)]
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
        used = {canonical(key) for operation in operations for key in keys(operation)}
        return with_hints(
            model, is_reset=lambda each: each.f == "multi_put" and used <= {*map(canonical, keys(each))}, among=None
        )

    return with_hints(model, among=among)


def program(operation: Operation) -> Sequence[Instruction]:
    """What the operation does to the keys, a cell each."""
    if operation.f == "multi_put":
        return [Instruction(Opcode.PUT, *pair) for pair in pairs(operation)]
    named = keys(operation)
    swapped = [Instruction(Opcode.SWAP, named[0], None, named[1])] if operation.f == "swap" else []
    if operation.outcome != "ok":
        return swapped
    found = operation.output
    if not isinstance(found, tuple) or len(found) != len(named):
        return CANNOT
    return [*swapped, *(Instruction(Opcode.IS, *each) for each in zip(named, found, strict=True))]


def blind(operation: Operation) -> Operation | None:
    """A multi-put of what the keys of the operation held when it had taken effect."""
    found = operation.output
    if operation.f == "multi_put":
        return operation
    if operation.outcome != "ok" or not isinstance(found, tuple) or len(found) != len(keys(operation)):
        return None
    return replace(operation, f="multi_put", input=tuple(zip(keys(operation), found, strict=True)), output=None)


def observes(operation: Operation, mutator: Operation) -> bool:
    """An answer observes the puts of its values; swaps are observed through the keys, since they bring no value.

    What is put, or exchanged, does not depend on what was there: without a multi-put, everything is where it was, but
    for its own values.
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
    given = operation.input
    if isinstance(given, tuple) and len(set(given)) == len(given) and (operation.f == "multi_get" or len(given) == 2):
        return given
    what = "keys" if operation.f == "multi_get" else "two keys"
    raise OperationError(
        f"operation {operation.index}: the input of {operation.f} must be {what}, not {given!r}", operation.index
    )


def pairs(operation: Operation) -> tuple[tuple[Value, Value], ...]:
    """The keys of a multi-put with their values. Raises OperationError if the input is something else."""
    given = operation.input
    if isinstance(given, tuple):
        found = tuple((pair[0], pair[1]) for pair in given if isinstance(pair, tuple) and len(pair) == 2)
        if len(found) == len(given):
            return found
    raise OperationError(
        f"operation {operation.index}: the input of multi_put must be pairs of key and value, not {given!r}",
        operation.index,
    )
