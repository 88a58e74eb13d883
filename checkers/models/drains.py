"""Expands a queue's `drain` into dequeues. A drain is not atomic, so other operations may interleave with it.

A drain removes and returns all elements. For example, `drain → [1, 2]` becomes three dequeues that return 1, 2 and nil.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace as replace_data
from itertools import count
from typing import cast

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.initial import initial_value_of
from splitbrain.histories.operation import Operation, Value

from .bytecode import CompiledStep, Instruction, Opcode
from .model import Adapted, Model, State, Step
from .operation_names import functions

type Event = tuple[int, int, int, bool]
"""(original event position, offset within a drain, index in the new operation list, whether it is a return)."""


class Turn(Struct, frozen=True):
    """The position of a dequeue within its drain, counted from 1. `drain` is the drain's operation index."""

    drain: int
    rank: int


type Turns = Mapping[int, Turn]
"""The turns of the dequeues whose order the model enforces, by operation index."""

type LastTurns = tuple[tuple[int, int], ...]
"""The last turn of each drain that has begun."""


def as_dequeues(model: Model, history: History) -> Adapted:
    """Replace each drain with a sequence of dequeues, the last of which finds the queue empty.

    If other events occurred during the drain, event positions cannot express that sequence, so the returned model
    enforces it. A drain with an unknown outcome may have taken all elements that no other operation returned.
    """
    if "drain" not in functions(history):
        return Adapted(model, history)
    numbers = count(1 + max(each.index for each in history.operations))
    unreturned = _count_unreturned(history)
    operations: list[Operation] = []
    events: list[Event] = []
    turns: dict[int, Turn] = {}
    for operation in history.operations:
        parts = (
            [operation] if operation.f != "drain" else [*_dequeues_of(operation, numbers, unreturned[operation.key])]
        )
        is_uninterrupted = operation.return_ == operation.call + 1 and not history.coarse  # Ties may be reordered.
        if len(parts) > 1 and operation.outcome == "ok" and not is_uninterrupted:
            turns |= {part.index: Turn(operation.index, offset) for offset, part in enumerate(parts, 1)}
        for offset, part in enumerate(parts):
            # The dequeues of an uninterrupted drain follow each other. Otherwise each spans the whole drain.
            # Reordering a tie permutes its positions, so in a coarse history these must all differ.
            begin, end = (2 * offset, 2 * offset + 1) if is_uninterrupted or history.coarse else (0, 0)
            events.append((operation.call, begin, len(operations), False))
            if part.return_ is not None:
                events.append((operation.call if is_uninterrupted else part.return_, end, len(operations), True))
            operations.append(part)
    return Adapted(
        with_drain_order(model, turns) if turns else model, history.with_operations(_renumbered(operations, events))
    )


class DrainOrderStep(CompiledStep, frozen=True, kw_only=True, eq=False):
    """A queue step that applies the dequeues of each drain in order.

    The state includes each drain's last turn. Turns must increase but may be skipped, so removing operations keeps a
    sequence legal whenever it does so under the underlying step, `plain`.
    """

    plain: CompiledStep
    turns: Turns

    @property
    def original(self) -> object:
        return self.plain.original


def with_drain_order(model: Model, turns: Turns) -> Model:
    """Return the queue model, extended to enforce `turns`."""
    plain = cast("CompiledStep", model.step)
    is_compiled = isinstance(model.step, CompiledStep)  # It is not if each key has its own initial elements.

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        inner, reached = cast("tuple[State, LastTurns]", state)
        turn = turns.get(operation.index)
        if turn is not None:
            last = dict(reached)
            if last.get(turn.drain, 0) >= turn.rank:
                return ()
            reached = tuple(sorted({**last, turn.drain: turn.rank}.items()))
        return tuple((output, (following, reached)) for output, following in plain(inner, operation))

    def program(operation: Operation) -> Sequence[Instruction]:
        turn = turns.get(operation.index)
        if turn is None:
            return plain.program(operation)
        cell = ("drain", turn.drain)
        # The bytecode equivalent of `step`: require that the drain's last turn is lower, and then store this one.
        reach = Instruction(Opcode.MOST, cell, turn.rank - 1), Instruction(Opcode.PUT, cell, turn.rank)
        return [*reach, *plain.program(operation)]

    def cells(state: tuple[State, LastTurns]) -> Mapping[object, object]:
        inner, reached = state
        last = {turn.drain: 0 for turn in turns.values()} | dict(reached)
        return {**plain.cells(inner), **{("drain", drain): rank for drain, rank in last.items()}}

    return replace_data(
        model,
        initial=(model.initial, ()),
        step=DrainOrderStep(step, program, cells, plain.rest, plain.agrees, plain=plain, turns=turns)
        if is_compiled
        else step,
        is_read=lambda each: each.index not in turns and model.is_read(each),
        # `beside` declares what `step` depends on, other than the operation's name and input.
        beside=lambda each: (model.beside(each), turns.get(each.index)),
        describe_state=lambda state: model.describe_state(cast("tuple[State, LastTurns]", state)[0]),
    )


def _dequeues_of(drain: Operation, numbers: Iterator[int], left: int) -> Iterator[Operation]:
    """Yield a drain's dequeues, with indexes from `numbers`. An indeterminate drain has `left` of them."""
    if drain.outcome == "fail":
        return
    taken: Sequence[Value] = (None,) * left
    if drain.outcome == "ok":
        taken = (*_elements(drain), None)
    for value in taken:
        yield replace(drain, index=next(numbers), f="dequeue", input=None, output=value)


def _elements(drain: Operation) -> tuple[Value, ...]:
    """Return the elements of a successful drain. A response that is neither a list nor null is a single element."""
    if isinstance(drain.output, tuple):
        return drain.output
    return () if drain.output is None else (drain.output,)


def _count_unreturned(history: History) -> Counter[Value]:
    """Count for each key the elements that its queue may have held, but that were never returned."""
    counts = Counter[Value]()
    for operation in history:
        key = operation.key
        if key not in counts:
            initial = initial_value_of(history.initial, key)
            counts[key] = len(initial) if isinstance(initial, tuple) else 0
        if operation.f == "enqueue" and operation.outcome != "fail":
            counts[key] += 1
        elif operation.f == "drain" and operation.outcome == "ok":
            counts[key] -= len(_elements(operation))
        elif operation.f == "dequeue" and operation.outcome == "ok" and operation.output is not None:
            counts[key] -= 1
    return counts


def _renumbered(operations: list[Operation], events: list[Event]) -> list[Operation]:
    """Renumber the call and return positions by event order, preserving ties, and sort the operations by call."""
    ranks = {offset: rank for rank, offset in enumerate(sorted({event[:2] for event in events}))}
    for position, offset, number, is_return in events:
        rank = ranks[position, offset]
        operation = operations[number]
        operations[number] = replace(operation, return_=rank) if is_return else replace(operation, call=rank)
    return sorted(operations, key=lambda each: each.call)
