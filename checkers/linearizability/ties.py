"""Histories ordered by a clock so coarse that clients return and call again within one time stamp.

Either of two such clients may have been first, but the operations of each client are ordered. No single order of events
expresses this, so this module searches for an order in which the history is linearizable. It wraps the model, so that a
client's next operation is possible only after its previous one.
"""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from math import inf
from typing import TypeAlias, cast

from msgspec.structs import replace as with_fields

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget
from ..models.model import Model, State, Step
from ..verdict import Validity
from .engines.choose import decide
from .prepare import relevant

Event: TypeAlias = tuple[int, int, bool, int]
"""Position, time, whether it is a return, and the place of the operation among those of its object."""


def settled(model: Model, history: History, budget: Budget) -> tuple[History, Sequence[Value]]:
    """The history with events of one time in the order that explains it best, and the objects that stay undecided."""
    objects: dict[Value, list[Operation]] = {}
    for operation in history.operations:
        objects.setdefault(model.partition(operation), []).append(operation)
    moved: dict[int, Operation] = {}
    undecided: list[Value] = []
    for key, operations in objects.items():
        ties = [tie for tie in _ties(operations) if _orders_clients(operations, tie)]
        if ties:
            found = _explained(model, operations, ties, budget)
            if found is None:
                undecided.append(key)
            else:
                moved.update((each.index, each) for each in found)
    operations = [moved.get(each.index, each) for each in history.operations]
    return history.with_operations(operations), undecided


def loosened(model: Model, operations: Sequence[Operation]) -> tuple[Sequence[Operation], Mapping[int, int]]:
    """The operations of an object, overlapping at each tie. And by index, the same client's operation before each."""
    ties = [tie for tie in _ties(operations) if _orders_clients(operations, tie)]
    loose = _placed(operations, [(tie, sorted(tie, key=lambda event: event[2])) for tie in ties])
    kept = {each.index for each in relevant(model, operations)}
    of_kept = ([event for event in tie if operations[event[3]].index in kept] for tie in ties)
    return loose, {operations[b].index: operations[a].index for tie in of_kept for a, b in _again(operations, tie)}


def remembering(model: Model, before: Mapping[int, int]) -> Model:
    """The model where each operation in `before` is possible only after the one that it names."""
    awaited = frozenset(before.values())

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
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
        own = operation.index if operation.index in before or operation.index in awaited else None
        return model.beside(operation), own

    plain = Model("", model.functions, model.initial, model.step)
    names = "is_read", "is_reset", "observes", "marks", "access", "blind", "narrowed"
    hints = {each: getattr(plain, each) for each in names}
    return replace(model, initial=(model.initial, ()), step=step, beside=beside, **hints)


def _explained(
    model: Model, operations: Sequence[Operation], ties: Sequence[Sequence[Event]], budget: Budget
) -> Sequence[Operation] | None:
    """The operations in an order that is linearizable if any is; None if that cannot be found out."""

    def judged(by: Model, those: Sequence[Operation]) -> tuple[Validity, Sequence[int]]:
        result = decide(by, relevant(by, those), budget)
        return result.validity, result.order

    if judged(model, operations)[0] is Validity.VALID:
        return operations
    loose, before = loosened(model, operations)
    if judged(model, loose)[0] is Validity.INVALID:
        return loose
    validity, order = judged(remembering(model, before), loose)
    if validity is not Validity.VALID:
        return None if validity is Validity.UNKNOWN else operations
    place = {index: number for number, index in enumerate(order)}
    return _placed(operations, [(tie, _in_turn(operations, tie, place)) for tie in ties])


def _ties(operations: Sequence[Operation]) -> Iterator[list[Event]]:
    """The events of each time, in their order."""
    events = [(each.call, each.invoked, False, place) for place, each in enumerate(operations)]
    events += [
        (each.return_, each.completed or 0, True, place)
        for place, each in enumerate(operations)
        if each.return_ is not None
    ]
    for _, tied in groupby(sorted(events), key=lambda event: event[1]):
        yield list(tied)


def _orders_clients(operations: Sequence[Operation], tie: Iterable[Event]) -> bool:
    """Whether the events of one time put one client before another. Both may have called again on other objects."""
    returned: set[int] = set()
    for _, _, is_return, place in tie:
        if is_return:
            returned.add(operations[place].process)
        elif returned - {operations[place].process}:
            return True
    return False


def _again(operations: Sequence[Operation], tie: Iterable[Event]) -> list[tuple[int, int]]:
    """The places of what somebody returned from, and then called, at that time."""
    returned: dict[int, int] = {}
    found: list[tuple[int, int]] = []
    for _, _, is_return, place in tie:
        process = operations[place].process
        if is_return:
            returned[process] = place
        elif process in returned:
            found.append((returned.pop(process), place))
    return found


def _in_turn(operations: Sequence[Operation], tie: Sequence[Event], place: Mapping[int, int]) -> list[Event]:
    """The events in an order that a linearization fits, in which operations have these places.

    Who calls again returned as soon as what it did before had its place; all others call first and return last.
    """
    last = {operations[event[3]].process: event for event in tie if not event[2]}
    reached: dict[int, float] = {}

    def turn(event: Event) -> float:
        operation = operations[event[3]]
        process = operation.process
        if event[2] and event > last.get(process, event[:1]):
            return inf
        if event[2]:
            reached[process] = max(reached.get(process, -1), place.get(operation.index, -1))
        return reached.get(process, -1)

    return sorted(tie, key=turn)


def _placed(
    operations: Sequence[Operation], ties: Iterable[tuple[Sequence[Event], Sequence[Event]]]
) -> Sequence[Operation]:
    """The operations with the events of each tie in another order, on the same positions."""
    found = list(operations)
    for tie, order in ties:
        for (position, *_), (_, _, is_return, place) in zip(tie, order, strict=True):
            change = {"return_": position} if is_return else {"call": position}
            found[place] = with_fields(found[place], **change)
    return found
