"""Transactions over registers and lists, in Jepsen's notation.

The input is a list of steps: `["r", key, null]`, `["w", key, value]` or `["append", key, element]`. The output is the
same list with the read values filled in. A transaction is atomic, so linearizable means strictly serializable.
"""

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from dataclasses import replace as with_fields
from typing import Final, cast

from msgspec.structs import replace

from splitbrain.errors import OperationError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..signatures import Signature
from .bytecode import ALWAYS_FAILS, CompiledStep, Elements, Instruction, Opcode, as_elements
from .model import ANY, Adapted, Marks, Model, State, Step
from .step_kinds import kind
from .transaction_responses import step_mismatch
from .values import canonical, format_model_value

type MicroOperation = tuple[str, Value, Value]
READS: Final = ("r", "read")
WRITES: Final = ("w", "write")


def multi_register() -> Model:
    """Return the model in which each key is a register (initially null) or a list (initially empty)."""
    return Model(
        name="multi-register",
        functions=frozenset({"txn", "read", "write"}),
        initial=(),
        step=CompiledStep(step, program, cells, rest=Elements(()), agrees=agrees),
        is_read=lambda operation: all(name in READS for name, _, _ in steps(operation)),
        observes=observes,
        marks=marks,
        agrees=agrees,
        adapt=by_component,
        assumes="requires strict serializability; Elle checks weaker levels",
        summary='lists of ["r", key, null], ["w", key, value], ["append", key, element], each applied atomically',
        describe_state=lambda state: ", ".join(
            f"{format_model_value(key)} = {format_model_value(value)}"
            for key, value in cast("tuple[tuple[Value, Value], ...]", state)
        ),
    )


@kind("multi-register")
def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """Run the transaction's steps in order. The allowed output is the tuple of read values."""
    # A state is a sorted tuple of (key, value) pairs. `canonical` keeps 1, 1.0 and true apart.
    entries = {canonical(key): (key, value) for key, value in cast("tuple[tuple[Value, Value], ...]", state)}
    read_values: list[Value] = []
    for name, key, value in steps(operation):
        _, current = entries.get(canonical(key), (key, None))
        if name in READS:
            read_values.append(None if current == () else current)
        elif name in WRITES:
            entries[canonical(key)] = key, value
        elif current is None or isinstance(current, tuple):
            entries[canonical(key)] = key, (*(current or ()), value)
        else:
            return ()
    after = tuple(sorted(entries.values(), key=lambda pair: repr(pair[0])))
    return ((canonical(tuple(read_values)) if read_values else ANY, after),)


def agrees(response: Value, allowed: object) -> bool:
    """Return whether the read values in the response equal the allowed ones."""
    return _canonical_reads(response) == allowed


def program(operation: Operation) -> Sequence[Instruction]:
    """Compile the transaction, with one cell per key. Null and the empty list are the same value."""
    requested = steps(operation)
    reads = sum(name in READS for name, _, _ in requested)
    has_results = operation.outcome == "ok" and reads > 0
    read_values = (
        [value for name, _, value in parse_steps(operation.output) or () if name in READS]
        if has_results
        else [None] * reads
    )
    if len(read_values) != reads:
        return ALWAYS_FAILS
    results = iter(read_values)
    instructions: list[Instruction] = []
    for name, key, value in requested:
        if name in READS:
            result = next(results)
            if has_results:
                instructions.append(Instruction(Opcode.IS, canonical(key), _cell_value(result)))
        elif name in WRITES:
            instructions.append(Instruction(Opcode.PUT, canonical(key), _cell_value(value)))
        else:
            instructions.append(Instruction(Opcode.APPEND, canonical(key), Elements((value,))))
    return instructions


def cells(state: tuple[tuple[Value, Value], ...]) -> Mapping[object, object]:
    """Return the cell contents for a state."""
    return {canonical(key): _cell_value(value) for key, value in state}


def _cell_value(value: Value) -> object:
    return Elements(()) if value is None else as_elements(value, tuple)


def observes(operation: Operation, mutator: Operation) -> bool:
    return not {*marks(operation).needs}.isdisjoint(marks(mutator).leaves)


def marks(operation: Operation) -> Marks:
    """A transaction observes the writers of the values and list elements that it read.

    It also observes every write that replaces a list that it read or appended to. The list may have been written whole,
    and an append is legal only if the key holds a list.
    """
    leaves: list[Hashable] = []
    needs: list[Hashable] = []
    for name, key, value in steps(operation):
        if name in WRITES:
            leaves += [("replaced", canonical(key)), _mark(key, value)]
        elif name not in READS:
            leaves.append(_mark(key, value))
            needs.append(("replaced", canonical(key)))
    response = (parse_steps(operation.output) or ()) if operation.outcome == "ok" else ()
    for name, key, value in response:
        if name in READS:
            needs.append(_mark(key, value))
            if isinstance(value, tuple) and value:
                needs += [("replaced", canonical(key)), *(_mark(key, element) for element in value)]
    return Marks(tuple(leaves), tuple(needs))


def _mark(key: Value, value: Value) -> Hashable:
    """Null and the empty list are the same value."""
    return "value", canonical(key), None if value == () else canonical(value)


def _canonical_reads(response: Value) -> object:
    """Return the read values of a response in canonical form, with None for an empty list."""
    read_values = [value for name, _, value in parse_steps(response) or () if name in READS]
    return canonical(tuple(None if each == () else each for each in read_values))


def steps(operation: Operation) -> tuple[MicroOperation, ...]:
    """Return the requested steps. Raise OperationError if the input is not a list of steps."""
    parsed = parse_steps(operation.input)
    if parsed is None:
        what = f'operation {operation.index}: the input of {operation.f} must be a list of steps like ["r", "x", null]'
        raise OperationError(f"{what}, not {operation.input!r}", operation.index)
    return parsed


def parse_steps(value: Value) -> tuple[MicroOperation, ...] | None:
    """Return the value as a tuple of steps, or None if it is not one."""
    if not isinstance(value, tuple) or not all(_is_micro(each) for each in value):
        return None
    return cast("tuple[MicroOperation, ...]", value)


def _is_micro(value: Value) -> bool:
    return isinstance(value, tuple) and len(value) == 3 and value[0] in (*READS, *WRITES, "append")


def is_transaction(value: Value) -> bool:
    """Whether an input is a list of steps."""
    return parse_steps(value) is not None


def by_component(model: Model, history: History) -> Adapted:
    """Set each transaction's key to its connected component: the keys that transactions link to its own.

    Components are independent, so they are checked separately. Raise OperationError if all transactions are empty.
    """
    if len(history) and not any(map(steps, history)):
        raise OperationError("no transaction has any step, so there is nothing to check", history[0].index)
    mismatch = step_mismatch(history)
    operations = [_as_executed(operation, mismatch) for operation in history]
    # Union-find over the keys. Transactions on {x, y}, {y, z} and {w} give the components (x, y, z) and w.
    parents: dict[object, object] = {}
    names: dict[object, Value] = {}

    def root(key: object) -> object:
        while parents.setdefault(key, key) != key:
            parents[key] = parents[parents[key]]
            key = parents[key]
        return key

    for operation in operations:
        own = [(canonical(key), key) for _, key, _ in steps(operation)]
        names.update(own)
        for key, _ in own:
            parents[root(key)] = root(own[0][0])
    members: dict[object, list[Value]] = {}
    for key in names:
        members.setdefault(root(key), []).append(names[key])
    component_keys = {each: keys[0] if len(keys) == 1 else tuple(keys) for each, keys in members.items()}

    def keyed() -> Iterator[Operation]:
        for operation in operations:
            own = steps(operation)
            yield replace(operation, key=component_keys[root(canonical(own[0][1]))] if own else None)

    signatures = dict.fromkeys(model.functions, Signature(mismatch=mismatch))
    return Adapted(with_fields(model, signatures=signatures), history.with_operations(keyed()))


def _as_executed(operation: Operation, mismatch: Callable[[Value, Value], str]) -> Operation:
    """Take the steps from a response that fills in a written value, or lists the keys in another order."""
    request, response = steps(operation), parse_steps(operation.output)
    if operation.outcome != "ok" or response is None or len(response) != len(request):
        return operation
    executed = tuple((name, key, None if name in READS else value) for name, key, value in response)
    return operation if executed == request or mismatch(request, response) else replace(operation, input=executed)
