"""Registers and lists that transactions read and write several of at once, in the notation of Jepsen.

The input is a list of steps: `["r", key, null]` reads, `["w", key, value]` writes, `["append", key, element]` adds to a
list. The output is the same list with what the reads found. A transaction takes effect at one moment: linearizable
means strictly serializable.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, TypeAlias, cast

from msgspec.structs import replace

from splitbrain.errors import AnswerError, OperationError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .bytecode import CANNOT, CompiledStep, Elements, Instruction, Opcode, listed
from .model import ANY, Adapted, Model, State, Step
from .transaction_responses import invented
from .values import canonical, format_model_value, same

Micro: TypeAlias = "tuple[str, Value, Value]"
READS: Final = ("r", "read")
WRITES: Final = ("w", "write")


def multi_register() -> Model:
    """Registers by key, null at first, and lists by key, empty at first."""
    return Model(
        name="multi-register",
        functions=frozenset({"txn", "read", "write"}),
        initial=(),
        step=CompiledStep(step, program, cells, rest=Elements(()), agrees=agrees),
        is_read=lambda operation: all(name in READS for name, _, _ in steps(operation)),
        observes=observes,
        agrees=agrees,
        adapt=by_component,
        assumes="requires strict serializability; Elle checks weaker levels",
        summary='lists of ["r", key, null], ["w", key, value], ["append", key, element], each applied atomically',
        describe_state=lambda state: ", ".join(
            f"{format_model_value(key)} = {format_model_value(value)}"
            for key, value in cast("tuple[tuple[Value, Value], ...]", state)
        ),
    )


def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """What the transaction finds, with its own writes before, and leaves."""
    held = {canonical(key): (key, value) for key, value in cast("tuple[tuple[Value, Value], ...]", state)}
    found: list[Value] = []
    for name, key, value in steps(operation):
        _, there = held.get(canonical(key), (key, None))
        if name in READS:
            found.append(None if there == () else there)
        elif name in WRITES:
            held[canonical(key)] = key, value
        elif there is None or isinstance(there, tuple):
            held[canonical(key)] = key, (*(there or ()), value)
        else:
            return ()
    after = tuple(sorted(held.values(), key=lambda pair: repr(pair[0])))
    return ((canonical(tuple(found)) if found else ANY, after),)


def agrees(answered: Value, allowed: object) -> bool:
    """Whether the reads of the answer found what is allowed."""
    return _plain(answered) == allowed


def program(operation: Operation) -> Sequence[Instruction]:
    """What the transaction does to the keys, a cell each. Null is the empty list: both read as either."""
    done = steps(operation)
    reads = sum(name in READS for name, _, _ in done)
    known = operation.outcome == "ok" and reads > 0
    found = [value for name, _, value in micros(operation.output) or () if name in READS] if known else [None] * reads
    if len(found) != reads:
        return CANNOT
    answers = iter(found)
    instructions: list[Instruction] = []
    for name, key, value in done:
        if name in READS:
            answer = next(answers)
            if known:
                instructions.append(Instruction(Opcode.IS, canonical(key), _held(answer)))
        elif name in WRITES:
            instructions.append(Instruction(Opcode.PUT, canonical(key), _held(value)))
        else:
            instructions.append(Instruction(Opcode.APPEND, canonical(key), Elements((value,))))
    return instructions


def cells(state: "tuple[tuple[Value, Value], ...]") -> Mapping[object, object]:
    """The keys of a state, with what they hold."""
    return {canonical(key): _held(value) for key, value in state}


def _held(value: Value) -> object:
    return Elements(()) if value is None else listed(value, tuple)


def observes(operation: Operation, mutator: Operation) -> bool:
    """A transaction observes those that wrote a value, or appended an element of a list, which it found.

    Whether an element can be appended depends on what was written before.
    """
    changed = [each for each in steps(mutator) if each[0] not in READS]
    found = (micros(operation.output) or ()) if operation.outcome == "ok" else ()
    appended = [key for name, key, _ in steps(operation) if name == "append"]
    for other, on, new in changed:
        if other in WRITES and any(same(key, on) for key in appended):
            return True
        values = [value for name, key, value in found if name in READS and same(key, on)]
        if other in WRITES and new in (None, ()) and any(value in (None, ()) for value in values):
            return True  # Null and the empty list are the same value.
        elements = [each for value in values if isinstance(value, tuple) for each in value]
        # A list may have been written whole, and added to since.
        if any(same(each, new) for each in (*values, *elements)) or (elements and other in WRITES):
            return True
    return False


def _plain(answered: Value) -> object:
    """What the reads of an answer found; an empty list is what is there at first."""
    found = [micro[2] for micro in micros(answered) or () if micro[0] in READS]
    return canonical(tuple(None if each == () else each for each in found))


def steps(operation: Operation) -> tuple[Micro, ...]:
    """The steps of the transaction. Raises OperationError if its input is something else."""
    found = micros(operation.input)
    if found is None:
        what = f'operation {operation.index}: the input of {operation.f} must be a list of steps like ["r", "x", null]'
        raise OperationError(f"{what}, not {operation.input!r}", operation.index)
    return found


def micros(value: Value) -> tuple[Micro, ...] | None:
    """The steps of an input or output; None if it is something else."""
    if not isinstance(value, tuple) or not all(_is_micro(each) for each in value):
        return None
    return cast("tuple[Micro, ...]", value)


def _is_micro(value: Value) -> bool:
    return isinstance(value, tuple) and len(value) == 3 and value[0] in (*READS, *WRITES, "append")


def is_transaction(given: Value) -> bool:
    """Whether an input is a list of steps."""
    return micros(given) is not None


def by_component(model: Model, history: History) -> Adapted:
    """The history with keys: of operations on the same one, as on all that other transactions connect with it.

    What has no key in common is another object, and judged by itself. Raises AnswerError for an answer with a step
    that was not requested.
    """
    if len(history) and not any(map(steps, history)):
        raise OperationError("no transaction has any step, so there is nothing to check", history[0].index)
    parents: dict[object, object] = {}
    names: dict[object, Value] = {}

    def root(key: object) -> object:
        while parents.setdefault(key, key) != key:
            parents[key] = parents[parents[key]]
            key = parents[key]
        return key

    for operation in history.operations:
        if operation.outcome == "ok" and (why := invented(operation.input, operation.output)):
            raise AnswerError(f"operation {operation.index}: {why}", operation.index)
        own = [(canonical(key), key) for _, key, _ in steps(operation)]
        names.update(own)
        for key, _ in own:
            parents[root(key)] = root(own[0][0])
    members: dict[object, list[Value]] = {}
    for key in names:
        members.setdefault(root(key), []).append(names[key])

    def keyed() -> Iterator[Operation]:
        for operation in history.operations:
            own = steps(operation)
            together = members[root(canonical(own[0][1]))] if own else []
            yield replace(operation, key=together[0] if len(together) == 1 else tuple(together) or None)

    return Adapted(model, history.with_operations(keyed()))
