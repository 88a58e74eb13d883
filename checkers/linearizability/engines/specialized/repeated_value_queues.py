"""Decides queues with repeated values, by the rule that the n-th value to come is the n-th to leave.

The search never guesses the contents of the queue. It takes one position after the other, and chooses an enqueue and a
dequeue for it. Its state is the set of used operations, and the earliest times at which the last ones took effect.
Other searches follow every possible order of the enqueues, long before a dequeue shows the right one.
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
from .drain_order import plain
from .group_order import end_of
from .used_operations import Used

ANYTHING: Final = object()
"""What a dequeue got that never returned."""

OF_A_PLACE: Final = 600
"""How many bytes a place of the search takes, about."""


def decide(problem: Problem, limits: Limits) -> EngineResult:
    """The engine: see `search`."""
    return result_of_order(*search(problem.model, problem.operations, limits))


def search(model: Model, operations: Sequence[Operation], limits: Limits) -> tuple[tuple[Operation, ...] | None, int]:
    """The operations of a queue in order, None if no order explains them; and how many places of the search were seen.

    Raises InapplicableError if the queue is not empty at first, nil is in it, or somebody got an unknown value in time;
    LimitReachedError at a limit.
    """
    initial, turns = plain(model)
    if initial != ():
        raise InapplicableError("the queue is not initially empty")
    if any(each.f == "peek" for each in operations):
        raise InapplicableError("the history has peeks")
    enqueues = [(each, canonical(each.input)) for each in operations if each.f == "enqueue"]
    if any(value is None for _, value in enqueues):
        raise InapplicableError("nil is enqueued")
    dequeues = [each for each in operations if each.f == "dequeue"]
    if any(each.outcome != "ok" and each.return_ is not None for each in dequeues):
        raise InapplicableError("a dequeue took an unknown value")
    found = _Search(
        _Side(enqueues),
        _Side([(each, _got(each)) for each in dequeues if each.outcome != "ok" or each.output is not None], turns),
        sorted((each for each in dequeues if each.outcome == "ok" and each.output is None), key=end_of),
        limits,
    )
    return found.order(), len(found.seen)


def _got(dequeue: Operation) -> Hashable:
    return canonical(dequeue.output) if dequeue.outcome == "ok" else ANYTHING


class _Side:
    """The enqueues, or the dequeues, in the order of their calls: when each may take effect, and its value.

    Those with a turn come after those of the same drain that have an earlier one.
    """

    def __init__(self, pairs: list[tuple[Operation, Hashable]], turns: Turns | None = None) -> None:
        pairs.sort(key=lambda pair: pair[0].call)
        self.operations = [operation for operation, _ in pairs]
        self.values = [value for _, value in pairs]
        self.calls = [each.call for each in self.operations]
        self.ends = [*map(end_of, self.operations)]
        self._next: dict[Used, tuple[list[int], float]] = {}
        self._turns = turns or {}
        drains: dict[int, list[tuple[int, int]]] = {}
        for place, operation in enumerate(self.operations):
            if (turn := self._turns.get(operation.index)) is not None:
                drains.setdefault(turn.drain, []).append((turn.place, place))
        self._in_turn = {drain: [place for _, place in sorted(places)] for drain, places in drains.items()}

    def is_next(self, operation: Operation, used: Used) -> bool:
        """Whether all that has an earlier turn in the same drain is used."""
        turn = self._turns.get(operation.index)
        if turn is None:
            return True
        places = self._in_turn.get(turn.drain, ())
        return all(place in used for place in places if self._turns[self.operations[place].index].place < turn.place)

    def next(self, used: Used) -> tuple[list[int], float]:
        """The operations that may come next, the most urgent first, and when the first that is left returns.

        Of two with the same value, one that was called and returned before the other is taken first: if an order begins
        with the latter, they can change places, unless that has a turn.
        """
        known = self._next.get(used)
        if known is not None:
            return known
        deadline = inf
        found: list[int] = []
        for place in range(used.first, len(self.calls)):
            if self.calls[place] >= deadline:
                break
            if place not in used:
                end, value, operation = self.ends[place], self.values[place], self.operations[place]
                if operation.index in self._turns:
                    if self.is_next(operation, used):
                        found.append(place)
                elif all(self.values[each] != value or self.ends[each] > end for each in found):
                    found.append(place)
                deadline = min(deadline, end)
        found = [place for place in found if self.calls[place] < deadline]
        self._next[used] = sorted(found, key=self.ends.__getitem__), deadline
        return self._next[used]


class _Place(NamedTuple):
    """How far a search has come: as many values have left as have come, the last ones at these positions."""

    enqueues: Used
    dequeues: Used
    empties: int
    came: int
    left: int


_Done = tuple[tuple[int, Operation], ...]
"""Operations in order, with the positions at which they take effect."""


class _Search:
    """Looks for a way to pair enqueues with dequeues, depth first.

    `empties` are the dequeues that found nothing, in the order of their returns.
    """

    def __init__(self, enqueues: _Side, dequeues: _Side, empties: Sequence[Operation], limits: Limits) -> None:
        self._enqueues = enqueues
        self._dequeues = dequeues
        self._empties = empties
        self._most = limits.configurations
        self._meter = Meter(limits)
        self._meter.watch(lambda: OF_A_PLACE * len(self.seen))
        self.seen: set[_Place] = set()

    def order(self) -> tuple[Operation, ...] | None:
        """All operations in order, but for pending ones that need not have happened; None if there is no order."""
        start = _Place(Used(0, 0), Used(0, 0), 0, -1, -1)
        path: list[_Done] = [()]
        ways = [self._moves(start)]
        while ways:
            if (move := next(ways[-1], None)) is None:
                ways.pop()
                path.pop()
                continue
            place, done = move
            if place is None:
                whole = [each for part in (*path, done) for each in part]
                return tuple(operation for _, operation in sorted(whole, key=lambda each: each[0]))
            if place not in self.seen:
                self._meter.tick()
                if len(self.seen) == self._most:
                    raise LimitReachedError(StopReason.CONFIGURATIONS)
                self.seen.add(place)
                path.append(done)
                ways.append(self._moves(place))
        return None

    def _moves(self, place: _Place) -> Iterator[tuple[_Place | None, _Done]]:
        """Where the next value may lead, and what is done by then. None is the end."""
        come, leave = self._enqueues, self._dequeues
        enqueues, latest = come.next(place.enqueues)
        dequeues, soonest = leave.next(place.dequeues)
        for empties, since, found in self._gaps(place, latest):
            if empties == len(self._empties):
                if soonest == inf:
                    yield None, (*found, *self._rest(place.enqueues, since))
                until = soonest
            else:  # who found the queue empty returns some time
                until = min(soonest, end_of(self._empties[empties]))
            for enqueue in enqueues:
                value, came = come.values[enqueue], max(since, come.calls[enqueue])
                for dequeue in dequeues:
                    left = max(place.left, came, leave.calls[dequeue])
                    if leave.values[dequeue] in (value, ANYTHING) and came < latest and left < until:
                        used = place.enqueues.and_(enqueue), place.dequeues.and_(dequeue)
                        pair = (came, come.operations[enqueue]), (left, leave.operations[dequeue])
                        yield _Place(*used, empties, came, left), (*found, *pair)

    def _gaps(self, place: _Place, latest: float) -> Iterator[tuple[int, int, _Done]]:
        """How many dequeues may have found the queue empty by now, and from where on the next value may come then.

        They are taken in the order of their returns: it can only help to take one first that returned before another.
        """
        yield place.empties, place.came, ()
        came, found = place.came, list[tuple[int, Operation]]()
        for number in range(place.empties, len(self._empties)):
            empty = self._empties[number]
            point = max(empty.call, place.left)
            if not point < min(end_of(empty), latest) or not self._dequeues.is_next(empty, place.dequeues):
                return
            came = max(came, point)
            found.append((point, empty))
            yield number + 1, came, tuple(found)

    def _rest(self, used: Used, came: int) -> _Done:
        """The enqueues that are left, whose values nobody got."""
        side = self._enqueues
        left = [place for place in range(used.first, len(side.calls)) if place not in used]
        return tuple((max(came, side.calls[place]), side.operations[place]) for place in left if side.ends[place] < inf)
