"""Finds the longest partial linearization of one object.

The engines locate the first return at which the history is not linearizable, and supply an order up to it. dead_end.py
then tries other orders of only the last operations, so the work in Python is linear in the history's length.

Reports show this order and its *dead end*: the operation that cannot follow (`stuck`), with the states that were tried.
`weakened` gives an operation an unknown outcome. `model.specialised` is a faster model for a fixed set of operations.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import takewhile
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.support.time_limit import OutOfTimeError

from ...models.model import Model, State
from ...verdict import Validity, weakened
from ..engines.choose import decide
from ..prepare import relevant
from ..remaining_budget import Deadline
from ..replay import WholeStates, replay_of
from ..ties import with_client_order
from ..verify import is_linearization, until_deadline
from .dead_end import DeadEnd, DeadEndSearch, return_of

WINDOW_OPERATIONS: Final = 60
"""Number of operations at the end of an order whose states are recorded, and which may be reordered."""

MIN_WINDOW_OPERATIONS: Final = 10
MAX_WINDOW_COST: Final = 100_000
"""The window shrinks until its steps copy at most this many elements, but not below that many operations."""

MAX_SEARCH_STEPS: Final = 10_000
MAX_SEARCH_COST: Final = 500_000
"""The search for the dead end is limited to this many steps of the model, and to this many copied elements."""


class LargeStateError(Exception):
    """The states at the end of the order are too large to list."""


class Point(Struct, frozen=True):
    """A linearization point, with the states around it. Only a nondeterministic model has several."""

    operation: Operation
    before: tuple[State, ...]
    after: tuple[State, ...]


class Order(Struct, frozen=True):
    """A verified order, with the `points` of its last operations. Without a `dead_end` it is a linearization."""

    operations: Sequence[Operation]
    points: Sequence[Point]
    dead_end: DeadEnd | None = None
    step_cost: int = 1
    """The number of elements that a step copies at the first of the `points`."""


def longest_order(
    model: Model,
    operations: Sequence[Operation],
    clock: Deadline,
    suspect: Operation | None = None,
    before: Mapping[int, int] = {},
    partial: Sequence[int] = (),
) -> Order | None:
    """Return the partial linearization that reaches the latest return, or None if none is verified in time.

    `suspect` is a guess at where the order ends, and only saves time. `before` preserves each client's order where
    equal timestamps make its operations overlap (`ties.overlap_ties`). `partial` is the order with which the checker's
    search got stuck; only its end is searched again. Raises LargeStateError.
    """
    operations = relevant(model, operations)
    # The beginning of a register's `partial` may have used up a timed-out write, without which a valid read gets stuck.
    can_resume = len(partial) > 2 * WINDOW_OPERATIONS and not before and model.access is None
    try:
        if can_resume and (resumed := _resumed(model, operations, partial, clock)):
            return resumed
        proposed, stuck = _until_first_failure(model, operations, before, clock, suspect)
        model = model.specialised(operations) if model.specialised else model
        order = _accepted_prefix(model, proposed, clock)
    except OutOfTimeError:
        return None
    if stuck is not None:
        order = _to_dead_end(model, operations, before, order, stuck, clock)
    return order if _is_verified(model, operations, order) else None


def _resumed(model: Model, operations: Sequence[Operation], partial: Sequence[int], clock: Deadline) -> Order | None:
    """Keep the beginning of `partial`, and search only the rest, starting from the state at that point."""
    model = model.specialised(operations) if model.specialised else model
    remaining = {operation.index: operation for operation in operations}
    start = _accepted_prefix(model, [remaining.pop(index) for index in partial[: -2 * WINDOW_OPERATIONS]], clock)
    if not start.points or len(start.points[-1].after) > 1:  # The model for the rest needs a single initial state.
        return None
    # The other hints may assume the model's own initial state.
    hints: dict[str, Any] = {"is_read": model.is_read, "agrees": model.agrees, "beside": model.beside}
    later = Model(model.name, model.functions, start.points[-1].after[0], model.step, **hints)
    linearized = set(partial[-2 * WINDOW_OPERATIONS :])
    suspect = min((operation for operation in remaining.values() if operation.index not in linearized), key=return_of)
    rest = longest_order(later, [*remaining.values()], clock, suspect)
    if rest is None or rest.dead_end is None:
        return None
    order = Order((*start.operations, *rest.operations), rest.points, replace(rest.dead_end, is_complete=False))
    return order if _is_verified(model, operations, order) else None


def _until_first_failure(
    model: Model, operations: Sequence[Operation], before: Mapping[int, int], clock: Deadline, suspect: Operation | None
) -> tuple[Sequence[Operation], Operation | None]:
    """Return a linearization up to the first failing return, and the operation that returns there, if any."""
    by_index = {operation.index: operation for operation in operations}
    returns = sorted((operation for operation in operations if operation.return_ is not None), key=return_of)

    @cache
    def order_with(responses: int) -> Sequence[int] | None:
        """Return a linearization of the prefix with this many responses, or None."""
        if not responses:
            return ()
        cut = return_of(returns[responses - 1])
        begun = (operation for operation in operations if operation.call <= cut)
        part = relevant(model, [each if return_of(each) <= cut else weakened(each) for each in begun])
        fitted = model.specialised(part) if model.specialised else model
        result = decide(fitted, part, clock.left())
        # The order violates `before`, so search again with a model that enforces it.
        if len(_prefix_in_client_order(result.order, before)) < len(result.order):
            present = {operation.index for operation in part}
            awaited = {later: earlier for later, earlier in before.items() if earlier in present}
            result = decide(with_client_order(fitted, awaited), part, clock.left())
        if result.validity is Validity.UNKNOWN or clock.spent():
            raise OutOfTimeError
        return result.order if result.validity is Validity.VALID else None

    possible, impossible = 0, len(returns) + 1  # Response counts of a linearizable and a failing prefix.
    guess = len(returns) if suspect is None else bisect_left(returns, return_of(suspect), key=return_of)
    stride = 1
    while possible + 1 < impossible:  # Exponential search from the guess, then bisection.
        responses = guess if possible < guess < impossible else (possible + impossible) // 2
        if order_with(responses) is None:
            impossible, guess = responses, responses - stride
        else:
            possible, guess = responses, responses + stride
        stride *= 2
    order = [by_index[index] for index in _prefix_in_client_order(order_with(possible) or (), before)]
    return order, returns[possible] if possible < len(returns) else None


def _prefix_in_client_order(order: Sequence[int], before: Mapping[int, int]) -> Sequence[int]:
    """Truncate the order at the first operation that overtakes an earlier one of the same client."""
    placed: set[int | None] = {None}  # An operation without a predecessor is always allowed.
    for i, index in enumerate(order):
        if before.get(index) not in placed:
            return order[:i]
        placed.add(index)
    return order


def _accepted_prefix(model: Model, proposed: Sequence[Operation], clock: Deadline) -> Order:
    """Return the longest prefix that the model accepts. The engine did not see the responses after its cut."""
    accepted = [*takewhile(replay_of(model, proposed).apply, until_deadline(proposed, clock))]

    # Only the last operations need whole states, and larger states allow fewer of them.
    skipped = max(0, len(accepted) - WINDOW_OPERATIONS)
    replay = replay_of(model, accepted)
    for operation in until_deadline(accepted[:skipped], clock):
        replay.apply(operation)
    step_cost = max(1, replay.step_cost())
    window = min(WINDOW_OPERATIONS, MAX_WINDOW_COST // step_cost)
    if window < MIN_WINDOW_OPERATIONS:
        raise LargeStateError
    for operation in accepted[skipped:-window]:
        replay.apply(operation)
    return Order(accepted, tuple(_points(model, replay.states(), accepted[-window:])), step_cost=step_cost)


def _points(model: Model, states: tuple[State, ...], operations: Iterable[Operation]) -> Iterator[Point]:
    replay = WholeStates(model, states)
    for operation in operations:
        before = replay.states()
        if not replay.apply(operation):
            return
        yield Point(operation, before, replay.states())


def _to_dead_end(
    model: Model,
    operations: Sequence[Operation],
    before: Mapping[int, int],
    order: Order,
    stuck: Operation,
    clock: Deadline,
) -> Order:
    """Search for the best ending among the order's last operations, and attach the dead end."""
    fixed = order.operations[: len(order.operations) - len(order.points)]
    states = order.points[0].before if order.points else (model.initial,)
    placed = {operation.index for operation in fixed}
    free = [operation for operation in operations if operation.index not in placed]
    max_steps = min(MAX_SEARCH_STEPS, MAX_SEARCH_COST // order.step_cost)
    search = DeadEndSearch(model, free, before, stuck, states, order.operations[len(fixed) :], clock, max_steps)
    dead_end = DeadEnd(stuck, search.unplaced, search.refusals, search.is_complete and not fixed)
    return Order(
        (*fixed, *search.longest), tuple(_points(model, states, search.longest))[-WINDOW_OPERATIONS:], dead_end
    )


def _is_verified(model: Model, operations: Sequence[Operation], order: Order) -> bool:
    """Verify the order as a linearization, treating operations that are still open at its dead end as optional."""
    indexes = [operation.index for operation in order.operations]
    if order.dead_end is not None:
        end, placed = return_of(order.dead_end.unplaced), set(indexes)
        begun = (operation for operation in operations if operation.call < end)
        operations = [each if each.index in placed or return_of(each) < end else weakened(each) for each in begun]
    return is_linearization(model, operations, indexes)
