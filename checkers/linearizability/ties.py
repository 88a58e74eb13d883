"""Searches for an order of the events with equal timestamps in which the history is linearizable.

../ties.py defines the terms. This module lets the operations of each tie overlap, and wraps the model, so that a
client's next operation is legal only after its previous one.
"""

from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import replace
from math import inf
from typing import cast

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget
from ..models.model import Model, State, Step
from ..ties import Event, Tie, consecutive_rows, find_ties, first_processes, overlapped, with_reordered_ties
from ..verdict import Validity
from .engines.choose import decide
from .engines.engine import EngineResult
from .prepare import relevant
from .remaining_budget import Deadline


def resolve_ties(model: Model, history: History, budget: Budget) -> tuple[History, Sequence[Value]]:
    """Reorder ties to make the history linearizable if possible. Also return the keys that remain undecided."""
    clock = Deadline(budget)
    objects: dict[Value, list[Operation]] = {}
    for operation in history.operations:
        objects.setdefault(model.partition(operation), []).append(operation)
    clients = first_processes(history)
    moved: dict[int, Operation] = {}
    undecided: list[Value] = []
    for key, operations in objects.items():
        ties = find_ties(operations, clients)
        if ties:
            reordered = _linearizable_reordering(model, operations, ties, clock)
            if reordered is None:
                undecided.append(key)
            else:
                moved.update((each.index, each) for each in reordered)
    operations = [moved.get(each.index, each) for each in history.operations]
    return history.with_operations(operations), undecided


def overlap_ties(
    model: Model, operations: Sequence[Operation], clients: Mapping[int, int]
) -> tuple[Sequence[Operation], Mapping[int, int]]:
    """Make one object's operations overlap at each tie.

    Also return a mapping from an operation's index to that of its client's previous operation in the same tie.
    """
    return _overlap(model, operations, find_ties(operations, clients))


def with_client_order(model: Model, before: Mapping[int, int]) -> Model:
    """Wrap the model so that operation i is legal only after operation `before[i]`."""
    awaited = Counter(before.values())

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        # `done` has the linearized operations, once for each successor that is still to come.
        inner, done = cast("tuple[State, tuple[int, ...]]", state)
        index = operation.index
        if index in before:
            if before[index] not in done:
                return ()
            position = done.index(before[index])
            done = done[:position] + done[position + 1 :]
        if index in awaited:
            done = tuple(sorted(done + (index,) * awaited[index]))
        return tuple((output, (following, done)) for output, following in model.step(inner, operation))

    def beside(operation: Operation) -> Hashable:
        """Keep ordered operations distinct. Engines merge operations with equal arguments, results and `beside`."""
        own = operation.index if operation.index in before or operation.index in awaited else None
        return model.beside(operation), own

    # Reset the hints to their safe defaults. They do not hold for the wrapped state, which even a read can change.
    plain = Model("", model.functions, model.initial, model.step)
    names = "is_read", "is_reset", "observes", "marks", "access", "blind", "narrowed"
    hints = {each: getattr(plain, each) for each in names}
    return replace(model, initial=(model.initial, ()), step=step, beside=beside, **hints)


def _overlap(
    model: Model, operations: Sequence[Operation], ties: Sequence[Tie]
) -> tuple[Sequence[Operation], Mapping[int, int]]:
    indexes = {operation.index for operation in relevant(model, operations)}
    previous: dict[int, int] = {}
    for tie in ties:
        relevant_events = [event for event in tie if operations[event.row].index in indexes]
        for earlier, later in consecutive_rows(relevant_events):
            previous[operations[later].index] = operations[earlier].index
    return with_reordered_ties(operations, map(overlapped, ties)), previous


def _linearizable_reordering(
    model: Model, operations: Sequence[Operation], ties: Sequence[Tie], clock: Deadline
) -> Sequence[Operation] | None:
    """Return the operations with their ties in a linearizable order if one exists. Return None if undecided."""

    def check(variant: Model, candidates: Sequence[Operation]) -> EngineResult:
        budget = clock.left()
        if budget.seconds is not None:  # Leave time for the other keys, and for the check that follows.
            budget = replace(budget, seconds=budget.seconds / 2)
        return decide(variant, relevant(variant, candidates), budget)

    if check(model, operations).validity is Validity.VALID:
        return operations
    overlapping, before = _overlap(model, operations, ties)
    if check(model, overlapping).validity is Validity.INVALID:  # Invalid even without the clients' own order.
        return overlapping
    result = check(with_client_order(model, before), overlapping)
    if result.validity is not Validity.VALID:
        return None if result.validity is Validity.UNKNOWN else operations
    ranks = {index: rank for rank, index in enumerate(result.order)}
    return with_reordered_ties(operations, [_order_tie(operations, tie, ranks) for tie in ties])


def _order_tie(operations: Sequence[Operation], tie: Tie, ranks: Mapping[int, int]) -> Tie:
    """Order a tie's events to fit a linearization. `ranks` maps each operation's index to its rank in it.

    A client that calls again does so as soon as its previous operations are linearized. All other calls come first, and
    all other returns last.
    """
    last_call = {event.process: event for event in tie if not event.is_return}
    reached: dict[int, float] = {}  # Each client's highest rank so far. `sorted` calls `rank_of` in list order.

    def rank_of(event: Event) -> float:
        operation = operations[event.row]
        process = event.process
        if event.is_return:
            has_later_call = process in last_call and event < last_call[process]
            if not has_later_call:
                return inf
            reached[process] = max(reached.get(process, -1), ranks.get(operation.index, -1))
        return reached.get(process, -1)

    return sorted(tie, key=rank_of)
