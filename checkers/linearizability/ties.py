"""Handles timestamps so coarse that a client can return and call again at the same time.

A *tie* is a group of events with equal timestamps. Within a tie, different clients may have acted in any order, but
each client's own operations are ordered. No single event order expresses this, so this module searches for one in which
the history is linearizable. It wraps the model, so that a client's next operation is legal only after its previous one.

For example, A's `write 1` returns at time 5, and B calls `read → null` at time 5. The read looks stale if the return is
listed first, but is legal if the call is. A *position* is an event's index in that list.
"""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from math import inf
from typing import Final, TypeAlias, cast

from msgspec.structs import replace as with_fields

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget
from ..models.model import Model, State, Step
from ..verdict import Validity
from .engines.choose import decide
from .engines.engine import EngineResult
from .prepare import relevant
from .remaining_budget import Deadline

Event: TypeAlias = tuple[int, int, bool, int]
"""(position, timestamp, is a return, index of the operation within its object)."""
_TIMESTAMP: Final = 1
_IS_RETURN: Final = 2
_OPERATION: Final = 3


def resolve_ties(model: Model, history: History, budget: Budget) -> tuple[History, Sequence[Value]]:
    """Reorder ties to make the history linearizable if possible. Also return the keys that remain undecided."""
    clock = Deadline(budget)
    objects: dict[Value, list[Operation]] = {}
    for operation in history.operations:
        objects.setdefault(model.partition(operation), []).append(operation)
    moved: dict[int, Operation] = {}
    undecided: list[Value] = []
    for key, operations in objects.items():
        ties = [tie for tie in _ties(operations) if _orders_clients(operations, tie)]
        if ties:
            reordered = _linearizable_reordering(model, operations, ties, clock)
            if reordered is None:
                undecided.append(key)
            else:
                moved.update((each.index, each) for each in reordered)
    operations = [moved.get(each.index, each) for each in history.operations]
    return history.with_operations(operations), undecided


def overlap_ties(model: Model, operations: Sequence[Operation]) -> tuple[Sequence[Operation], Mapping[int, int]]:
    """Make one object's operations overlap at each tie.

    Also return a mapping from an operation's index to that of its client's previous operation in the same tie.
    """
    ties = [tie for tie in _ties(operations) if _orders_clients(operations, tie)]
    calls_first = [(tie, sorted(tie, key=lambda event: event[_IS_RETURN])) for tie in ties]

    indexes = {operation.index for operation in relevant(model, operations)}
    previous: dict[int, int] = {}
    for tie in ties:
        relevant_events = [event for event in tie if operations[event[_OPERATION]].index in indexes]
        for earlier, later in _consecutive_pairs(operations, relevant_events):
            previous[operations[later].index] = operations[earlier].index
    return _with_new_positions(operations, calls_first), previous


def with_client_order(model: Model, before: Mapping[int, int]) -> Model:
    """Wrap the model so that operation i is legal only after operation `before[i]`."""
    awaited = frozenset(before.values())

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        # `done` has the linearized operations whose successor is still to come.
        inner, done = cast("tuple[State, tuple[int, ...]]", state)
        index = operation.index
        if index in before:
            if before[index] not in done:
                return ()
            done = tuple(each for each in done if each != before[index])
        if index in awaited:
            done = tuple(sorted((*done, index)))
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


def _linearizable_reordering(
    model: Model, operations: Sequence[Operation], ties: Sequence[Sequence[Event]], clock: Deadline
) -> Sequence[Operation] | None:
    """Return the operations with their ties in a linearizable order if one exists. Return None if undecided."""

    def check(variant: Model, candidates: Sequence[Operation]) -> EngineResult:
        budget = clock.left()
        if budget.seconds is not None:  # Leave time for the other keys, and for the check that follows.
            budget = replace(budget, seconds=budget.seconds / 2)
        return decide(variant, relevant(variant, candidates), budget)

    if check(model, operations).validity is Validity.VALID:
        return operations
    overlapping, before = overlap_ties(model, operations)
    if check(model, overlapping).validity is Validity.INVALID:  # Invalid even without the clients' own order.
        return overlapping
    result = check(with_client_order(model, before), overlapping)
    if result.validity is not Validity.VALID:
        return None if result.validity is Validity.UNKNOWN else operations
    ranks = {index: rank for rank, index in enumerate(result.order)}
    return _with_new_positions(operations, [(tie, _order_tie(operations, tie, ranks)) for tie in ties])


def _ties(operations: Sequence[Operation]) -> Iterator[list[Event]]:
    """Yield the events in order, grouped by timestamp."""
    events = [(each.call, each.invoked, False, i) for i, each in enumerate(operations)]
    events += [
        (each.return_, each.completed or 0, True, i) for i, each in enumerate(operations) if each.return_ is not None
    ]
    for _, tied in groupby(sorted(events), key=lambda event: event[_TIMESTAMP]):
        yield list(tied)


def _orders_clients(operations: Sequence[Operation], tie: Iterable[Event]) -> bool:
    """Return whether the tie puts one client's return before another's call. Their other calls may use other keys."""
    returned: set[int] = set()
    for _, _, is_return, i in tie:
        if is_return:
            returned.add(operations[i].process)
        elif returned - {operations[i].process}:
            return True
    return False


def _consecutive_pairs(operations: Sequence[Operation], tie: Iterable[Event]) -> list[tuple[int, int]]:
    """Return the pairs (i, j) of list indices where a client returned from i and called j within the tie."""
    returned: dict[int, int] = {}
    pairs: list[tuple[int, int]] = []
    for _, _, is_return, i in tie:
        process = operations[i].process
        if is_return:
            returned[process] = i
        elif process in returned:
            pairs.append((returned.pop(process), i))
    return pairs


def _order_tie(operations: Sequence[Operation], tie: Sequence[Event], ranks: Mapping[int, int]) -> list[Event]:
    """Order a tie's events to fit a linearization. `ranks` maps each operation's index to its rank in it.

    A client that calls again does so as soon as its previous operations are linearized. All other calls come first, and
    all other returns last.
    """
    last_call = {operations[event[_OPERATION]].process: event for event in tie if not event[_IS_RETURN]}
    reached: dict[int, float] = {}  # Each client's highest rank so far. `sorted` calls `rank_of` in list order.

    def rank_of(event: Event) -> float:
        operation = operations[event[_OPERATION]]
        process = operation.process
        if event[_IS_RETURN]:
            has_later_call = process in last_call and event < last_call[process]
            if not has_later_call:
                return inf
            reached[process] = max(reached.get(process, -1), ranks.get(operation.index, -1))
        return reached.get(process, -1)

    return sorted(tie, key=rank_of)


def _with_new_positions(
    operations: Sequence[Operation], ties: Iterable[tuple[Sequence[Event], Sequence[Event]]]
) -> Sequence[Operation]:
    """Return the operations with each tie's positions reassigned. `ties` has (original order, new order) pairs."""
    reordered = list(operations)
    for tie, order in ties:
        for (position, *_), (_, _, is_return, i) in zip(tie, order, strict=True):
            change = {"return_": position} if is_return else {"call": position}
            reordered[i] = with_fields(reordered[i], **change)
    return reordered
