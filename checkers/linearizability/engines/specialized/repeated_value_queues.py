"""Checks FIFO queues with repeated values, using the rule that the n-th value enqueued is the n-th dequeued.

The search never guesses the queue's contents. For each rank n in turn, it chooses a matching enqueue and dequeue. Its
state is the set of used operations, and the earliest times at which the last pair can take effect. A general search
would instead try every order of the enqueues, long before a dequeue reveals the right one.

For example, `enqueue a` overlaps `enqueue b`, another `enqueue a` follows, and the dequeues return b, a, a in turn. The
first dequeue matches only `enqueue b`, so the order a, b is never tried. All times are indexes into the events.

A *pending* operation has an unknown outcome, and ends at infinity. An *empty response* is a dequeue that found nothing.
A *drain* removes all values; it arrives here as concurrent dequeues, whose *turns* give their order. `Used` is a set of
list indices, and `used.first` is the lowest one that it lacks.
"""

from collections.abc import Hashable, Iterator, Sequence
from math import inf
from typing import Final, NamedTuple

from splitbrain.histories.operation import Operation

from ....models.drains import Turns
from ....models.model import Model
from ....models.values import canonical
from ..engine import EngineResult, InapplicableError, Problem, result_of_order
from ..meter import LimitReachedError, Limits, Meter, StopReason
from .drain_order import initial_and_turns
from .group_order import end_of
from .used_operations import Used

ANYTHING: Final = sentinel("ANYTHING")
"""The value of a pending dequeue, which matches any enqueue."""

STATE_BYTES: Final = 600
"""Approximate bytes per search state."""


def decide(problem: Problem, limits: Limits) -> EngineResult:
    """Run `search` as an engine."""
    return result_of_order(*search(problem.model, problem.operations, limits))


def search(model: Model, operations: Sequence[Operation], limits: Limits) -> tuple[tuple[Operation, ...] | None, int]:
    """Return a linearization, or None if there is none, and the number of search states visited.

    Raise InapplicableError if the queue is not initially empty, has peeks or nil values, or if a dequeue returned with
    an unknown value. Raise LimitReachedError at a limit.
    """
    initial, turns = initial_and_turns(model)
    if initial != ():
        raise InapplicableError("the queue is not initially empty")
    if any(operation.f == "peek" for operation in operations):
        raise InapplicableError("the history has peeks")
    enqueues = [(operation, canonical(operation.input)) for operation in operations if operation.f == "enqueue"]
    if any(value is None for _, value in enqueues):
        raise InapplicableError("nil is enqueued")
    dequeues = [operation for operation in operations if operation.f == "dequeue"]
    if any(dequeue.outcome != "ok" and dequeue.return_ is not None for dequeue in dequeues):
        raise InapplicableError("a dequeue took an unknown value")
    pairing = _Search(
        _Side(enqueues),
        _Side(
            [(each, _dequeued_value(each)) for each in dequeues if each.outcome != "ok" or each.output is not None],
            turns,
        ),
        sorted((dequeue for dequeue in dequeues if dequeue.outcome == "ok" and dequeue.output is None), key=end_of),
        limits,
    )
    return pairing.order(), len(pairing.seen)


def _dequeued_value(dequeue: Operation) -> Hashable:
    return canonical(dequeue.output) if dequeue.outcome == "ok" else ANYTHING


class _Side:
    """Either all enqueues or all dequeues, in call order, with their intervals and values.

    The dequeues of one drain must be used in the order of their turns (drain_order.py).
    """

    def __init__(self, pairs: list[tuple[Operation, Hashable]], turns: Turns | None = None) -> None:
        pairs.sort(key=lambda pair: pair[0].call)
        self.operations = [operation for operation, _ in pairs]
        self.values = [value for _, value in pairs]
        self.calls = [each.call for each in self.operations]
        self.ends = [*map(end_of, self.operations)]
        self._candidates_cache: dict[Used, tuple[list[int], float]] = {}
        self._turns = turns or {}
        drains: dict[int, list[tuple[int, int]]] = {}
        for i, operation in enumerate(self.operations):
            if (turn := self._turns.get(operation.index)) is not None:
                drains.setdefault(turn.drain, []).append((turn.rank, i))
        self._drain_members = {drain: [i for _, i in sorted(members)] for drain, members in drains.items()}

    def is_next(self, operation: Operation, used: Used) -> bool:
        """Return whether all earlier operations of the same drain are used."""
        turn = self._turns.get(operation.index)
        if turn is None:
            return True
        members = self._drain_members.get(turn.drain, ())
        return all(i in used for i in members if self._turns[self.operations[i].index].rank < turn.rank)

    def candidates(self, used: Used) -> tuple[list[int], float]:
        """Return the operations that may come next, earliest return first, and the earliest return of any unused one.

        Skip an operation if another with the same value was called and returned no later, because the two can be
        swapped. This does not apply to an operation of a drain.
        """
        cached = self._candidates_cache.get(used)
        if cached is not None:
            return cached
        earliest_return = inf
        candidates: list[int] = []
        for i in range(used.first, len(self.calls)):
            if self.calls[i] >= earliest_return:
                break
            if i not in used:
                end, value, operation = self.ends[i], self.values[i], self.operations[i]
                if operation.index in self._turns:
                    if self.is_next(operation, used):
                        candidates.append(i)
                elif all(self.values[each] != value or self.ends[each] > end for each in candidates):
                    candidates.append(i)
                earliest_return = min(earliest_return, end)
        candidates = [i for i in candidates if self.calls[i] < earliest_return]
        self._candidates_cache[used] = sorted(candidates, key=self.ends.__getitem__), earliest_return
        return self._candidates_cache[used]


class _State(NamedTuple):
    """A search state. `empties` counts the used empty responses.

    Equally many enqueues and dequeues are used. The next ones cannot take effect before `enqueued_at` and
    `dequeued_at`, respectively.
    """

    enqueues: Used
    dequeues: Used
    empties: int
    enqueued_at: int
    dequeued_at: int


_Points = tuple[tuple[int, Operation], ...]
"""Operations in order, with the positions at which they take effect."""


class _Search:
    """Pairs enqueues with dequeues by depth-first search. `empties` are the empty responses, in return order."""

    def __init__(self, enqueues: _Side, dequeues: _Side, empties: Sequence[Operation], limits: Limits) -> None:
        self._enqueues = enqueues
        self._dequeues = dequeues
        self._empties = empties
        self._max_states = limits.configurations
        self._meter = Meter(limits)
        self._meter.track_memory(lambda: STATE_BYTES * len(self.seen))
        self.seen: set[_State] = set()

    def order(self) -> tuple[Operation, ...] | None:
        """Return a linearization without unneeded pending operations, or None if there is none."""
        start = _State(Used(0, 0), Used(0, 0), 0, -1, -1)  # Nothing is used, and -1 precedes all events.
        path: list[_Points] = [()]
        # For each state on the path, `stack` has its untried successors, and `path` the operations that led to it.
        stack = [self._successors(start)]
        while stack:
            if (move := next(stack[-1], None)) is None:
                stack.pop()
                path.pop()
                continue
            state, points = move
            if state is None:
                # Success. The sort is stable, so operations at one position stay in the order of the path.
                all_points = [each for part in (*path, points) for each in part]
                return tuple(operation for _, operation in sorted(all_points, key=lambda each: each[0]))
            if state not in self.seen:
                self._meter.tick()
                if len(self.seen) == self._max_states:
                    raise LimitReachedError(StopReason.CONFIGURATIONS)
                self.seen.add(state)
                path.append(points)
                stack.append(self._successors(state))
        return None

    def _successors(self, state: _State) -> Iterator[tuple[_State | None, _Points]]:
        """Yield each successor state with the operations that it linearizes. A state of None means success."""
        enqueue_side, dequeue_side = self._enqueues, self._dequeues
        enqueues, enqueue_deadline = enqueue_side.candidates(state.enqueues)
        dequeues, dequeue_deadline = dequeue_side.candidates(state.dequeues)
        for empty_count, enqueue_from, empty_points in self._gaps(state, enqueue_deadline):
            if empty_count == len(self._empties):
                if dequeue_deadline == inf:  # Only pending dequeues remain, and they need not take effect.
                    yield None, (*empty_points, *self._rest(state.enqueues, enqueue_from))
                dequeue_before = dequeue_deadline
            else:  # The next empty response's return is a deadline too.
                dequeue_before = min(dequeue_deadline, end_of(self._empties[empty_count]))

            # Try each pair with matching values, as early as possible. It must precede the unused operations' returns.
            for enqueue in enqueues:
                value = enqueue_side.values[enqueue]
                enqueued_at = max(enqueue_from, enqueue_side.calls[enqueue])
                for dequeue in dequeues:
                    dequeued_at = max(state.dequeued_at, enqueued_at, dequeue_side.calls[dequeue])
                    if (
                        dequeue_side.values[dequeue] in (value, ANYTHING)
                        and enqueued_at < enqueue_deadline
                        and dequeued_at < dequeue_before
                    ):
                        used = state.enqueues.with_index(enqueue), state.dequeues.with_index(dequeue)
                        pair = (
                            (enqueued_at, enqueue_side.operations[enqueue]),
                            (dequeued_at, dequeue_side.operations[dequeue]),
                        )
                        yield _State(*used, empty_count, enqueued_at, dequeued_at), (*empty_points, *pair)

    def _gaps(self, state: _State, enqueue_deadline: float) -> Iterator[tuple[int, int, _Points]]:
        """Yield each choice of empty responses before the next pair: (total used, earliest enqueue, their points).

        They are used in return order, because taking the one with the earlier return first never hurts.
        """
        yield state.empties, state.enqueued_at, ()
        enqueued_at = state.enqueued_at
        points = list[tuple[int, Operation]]()
        for number in range(state.empties, len(self._empties)):
            empty = self._empties[number]
            point = max(empty.call, state.dequeued_at)
            if not point < min(end_of(empty), enqueue_deadline) or not self._dequeues.is_next(empty, state.dequeues):
                return
            enqueued_at = max(enqueued_at, point)
            points.append((point, empty))
            yield number + 1, enqueued_at, tuple(points)

    def _rest(self, used: Used, enqueued_at: int) -> _Points:
        """Linearize the remaining completed enqueues, whose values are never dequeued."""
        side = self._enqueues
        unused = [i for i in range(used.first, len(side.calls)) if i not in used]
        return tuple((max(enqueued_at, side.calls[i]), side.operations[i]) for i in unused if side.ends[i] < inf)
