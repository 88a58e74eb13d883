"""`drain` of a queue: who drains it dequeues until it is empty, and others may do so meanwhile."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace as replace_data
from itertools import count
from typing import TypeAlias, cast

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .bytecode import CompiledStep, Instruction, Opcode
from .model import Adapted, Model, State, Step
from .operation_names import functions

Event: TypeAlias = tuple[int, int, int, bool]
"""Position of the drain or of the operation, place within it, number of the operation, and whether it returns."""


class Turn(Struct, frozen=True):
    """The place of a dequeue among those of its drain, from 1 on. `drain` is the number of that operation."""

    drain: int
    place: int


Turns: TypeAlias = Mapping[int, Turn]
"""The dequeues that have a turn, by their numbers."""

Reached: TypeAlias = tuple[tuple[int, int], ...]
"""The last turn of each drain that has begun."""


def as_dequeues(model: Model, history: History) -> Adapted:
    """The history with the dequeues that each drain consists of, the last of which found nothing.

    They come one after another. Where other operations happened meanwhile, positions cannot say so: then the model
    keeps the order. A drain of unknown outcome may have taken whatever nobody else got.
    """
    if "drain" not in functions(history):
        return Adapted(model, history)
    numbers = count(1 + max(each.index for each in history.operations))
    left = _left_over(history.operations)
    operations: list[Operation] = []
    events: list[Event] = []
    turns: dict[int, Turn] = {}
    for operation in history.operations:
        parts = [operation] if operation.f != "drain" else list(_parts(operation, numbers, left))
        alone = operation.return_ == operation.call + 1
        if len(parts) > 1 and operation.outcome == "ok" and not alone:
            turns |= {part.index: Turn(operation.index, place) for place, part in enumerate(parts, 1)}
        for place, part in enumerate(parts):
            begin, end = (2 * place, 2 * place + 1) if alone else (0, 0)
            events.append((operation.call, begin, len(operations), False))
            if part.return_ is not None:
                events.append((operation.call if alone else part.return_, end, len(operations), True))
            operations.append(part)
    return Adapted(in_turn(model, turns) if turns else model, history.with_operations(_in_order(operations, events)))


class InTurn(CompiledStep, frozen=True, kw_only=True, eq=False):
    """The step of a queue on which the dequeues of one drain take effect in their order.

    Its state also has the last turn of each drain. After it come later ones only, but not all of them: so a sequence
    stays legal where operations are left out, as far as the queue's own step, `plain`, lets them go.
    """

    plain: CompiledStep
    turns: Turns

    @property
    def original(self) -> object:
        return self.plain.original


def in_turn(model: Model, turns: Turns) -> Model:
    """The model of a queue, with the turns of its dequeues."""
    plain = cast("CompiledStep", model.step)

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        inner, reached = cast("tuple[State, Reached]", state)
        turn = turns.get(operation.index)
        if turn is not None:
            last = dict(reached)
            if last.get(turn.drain, 0) >= turn.place:
                return ()
            reached = tuple(sorted({**last, turn.drain: turn.place}.items()))
        return tuple((output, (following, reached)) for output, following in plain(inner, operation))

    def program(operation: Operation) -> Sequence[Instruction]:
        turn = turns.get(operation.index)
        if turn is None:
            return plain.program(operation)
        cell = ("drain", turn.drain)
        reach = Instruction(Opcode.MOST, cell, turn.place - 1), Instruction(Opcode.PUT, cell, turn.place)
        return [*reach, *plain.program(operation)]

    def cells(state: tuple[State, Reached]) -> Mapping[object, object]:
        inner, reached = state
        last = {turn.drain: 0 for turn in turns.values()} | dict(reached)
        return {**plain.cells(inner), **{("drain", drain): place for drain, place in last.items()}}

    return replace_data(
        model,
        initial=(model.initial, ()),
        step=InTurn(step, program, cells, plain.rest, plain.agrees, plain=plain, turns=turns),
        is_read=lambda each: each.index not in turns and model.is_read(each),
        beside=lambda each: (model.beside(each), turns.get(each.index)),
        describe_state=lambda state: model.describe_state(cast("tuple[State, Reached]", state)[0]),
    )


def _parts(drain: Operation, numbers: Iterator[int], left: int) -> Iterator[Operation]:
    if drain.outcome == "fail":
        return
    taken: Sequence[Value] = (None,) * left
    if drain.outcome == "ok":
        taken = (*(drain.output if isinstance(drain.output, tuple) else ()), None)
    for value in taken:
        yield replace(drain, index=next(numbers), f="dequeue", input=None, output=value)


def _left_over(operations: Sequence[Operation]) -> int:
    """How many elements that may have been enqueued nobody got."""
    got = 0
    for each in operations:
        if each.outcome == "ok" and each.f == "drain" and isinstance(each.output, tuple):
            got += len(each.output)
        got += each.f == "dequeue" and each.outcome == "ok" and each.output is not None
    return max(0, sum(each.f == "enqueue" and each.outcome != "fail" for each in operations) - got)


def _in_order(operations: list[Operation], events: list[Event]) -> list[Operation]:
    """The operations by their calls, at positions of the same order as the events; equal ones stay equal."""
    ranks = {place: rank for rank, place in enumerate(sorted({event[:2] for event in events}))}
    for position, place, number, returns in events:
        rank = ranks[position, place]
        operation = operations[number]
        operations[number] = replace(operation, return_=rank) if returns else replace(operation, call=rank)
    return sorted(operations, key=lambda each: each.call)
