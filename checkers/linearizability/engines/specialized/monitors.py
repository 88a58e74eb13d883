"""Checks stacks, priority queues and queues with unique values in O(n log n) time, without a search.

For example, take the sequential stack history `push 1, push 2, pop → 1, pop → 2`. The value 1 cannot be the bottom one,
because 2 is present during its pop. Nor can 2, because 1 is present during its push. So the history is invalid.

Each *monitor* repeatedly removes a value that passes such a test, which does not change the verdict. The history is
linearizable exactly if all can be removed (Lee & Mathur, "Efficient decrease-and-conquer linearizability monitoring",
arXiv 2410.04581). unique_values.py prepares the input.

Time is divided into numbered *instants*. A value is certainly present from the first return of one of its operations
until the last call of one: its *critical interval*. An instant is *free* if no other value is certainly present.

* Stack: a value can be at the bottom if each of its operations has a free instant.
* Priority queue: the value of the lowest priority needs a free instant for its pop and for each peek.
* Queue: a value can be first if no other value must arrive before it, or be seen at the front before it leaves.
* In all three, an *empty response*, which found no value, needs a free instant.

To get a linearization too, each value takes the free instants nearest to its critical interval. So its lifetime never
spans an instant that an earlier removed value has taken.

`coverage.free` has a byte per instant, so `free.find(1, a, b)` is the first free instant in a range, or -1.
`coverage.remove` removes a critical interval, and returns the values that `wait` for an instant that this frees.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from heapq import heappop, heappush
from itertools import accumulate, groupby
from operator import itemgetter
from typing import Any

from msgspec import Struct

from splitbrain.histories.operation import Operation, Value

from .coverage import Coverage


class Element(Struct, gc=False):
    """The operations on one value."""

    push: Operation
    peeks: Sequence[Operation] = ()
    pop: Operation | None = None

    @property
    def operations(self) -> tuple[Operation, ...]:
        return (self.push, *self.peeks) if self.pop is None else (self.push, *self.peeks, self.pop)


class Part(Struct, frozen=True):
    """Some values of a history, and some of the operations that found the container empty."""

    elements: Sequence[Element]
    empties: Sequence[Operation] = ()

    @property
    def operations(self) -> tuple[Operation, ...]:
        return (*(operation for element in self.elements for operation in element.operations), *self.empties)


type Monitor = Callable[[Part], list[Operation] | Part]
"""Returns a linearization, or a non-linearizable subset. No operation may precede its value's push or follow its pop.
"""


def stack(part: Part) -> list[Operation] | Part:
    """The monitor for stacks. It removes values from the bottom up."""
    timeline = _Timeline(part)
    if violation := timeline.linearize_empties():
        return violation
    lives, coverage = timeline.lives, timeline.coverage
    # During a value's own critical interval, an instant is free for its peeks if only one interval covers it.
    has_peeks = any(life.peeks for life in lives)
    peek_coverage = Coverage(timeline.end + 1, (life.critical for life in lives), tolerated=1) if has_peeks else None
    # For each remaining value, the windows in which no free instant is known yet.
    unmet = {number: life.windows if life.pushed_by < life.stays_until else [] for number, life in enumerate(lives)}

    def can_be_bottom(number: int) -> bool:
        """Return whether each operation of the value has a free instant. If one has none, wait for it."""
        windows = unmet[number]
        critical = lives[number].critical
        while windows:
            first, last = windows[-1]
            if coverage.free.find(1, first, last + 1) < 0:
                inside = range(max(first, critical.start), min(last + 1, critical.stop))
                if peek_coverage is None or peek_coverage.free.find(1, inside.start, inside.stop) < 0:
                    coverage.wait(range(first, last + 1), number)
                    if peek_coverage is not None:
                        peek_coverage.wait(inside, number)
                    return False
            windows.pop()
        return True

    # Try every value. A blocked one becomes a candidate again when a removal frees an instant that it waits for.
    candidates = [*reversed(unmet)]
    while candidates:
        number = candidates.pop()
        if number not in unmet or not can_be_bottom(number):
            continue
        del unmet[number]
        life = lives[number]
        if life.stays_until <= life.pushed_by:  # All of its operations overlap, so they can be adjacent anywhere.
            timeline.linearize_on_top(life, life.stays_until, [life.stays_until] * len(life.peeks), life.stays_until)
            continue
        candidates += coverage.remove(life.critical)
        candidates += peek_coverage.remove(life.critical) if peek_coverage else ()
        timeline.linearize_on_top(life, coverage.free.rfind(1, 0, life.pushed_by + 1), *timeline.free_instants(life))
    return _deadlock({lives[number]: windows[-1] for number, windows in unmet.items()}) if unmet else timeline.order()


def priority_queue(priority: Callable[[Value], Any], part: Part, *, least_first: bool) -> list[Operation] | Part:
    """The monitor for priority queues. Values of equal priority do not block each other."""
    timeline = _Timeline(part)
    if violation := timeline.linearize_empties():
        return violation

    def priority_of(life: _Lifetime) -> Any:
        return priority(life.element.push.input)

    # The value that would be popped last comes first.
    lives = sorted(timeline.lives, key=priority_of, reverse=least_first)
    removed = 0
    for _, group in groupby(lives, priority_of):
        equals = [*group]
        removed += len(equals)
        for life in equals:
            timeline.coverage.remove(life.critical)
        for life in equals:
            for first, last in life.windows[1:]:  # The peeks and the pop. A push is legal at any time.
                if timeline.coverage.free.find(1, first, last + 1) < 0:
                    return _part([life, *_Blockers(lives[removed:]).of((first, last))])
            peeks, pop = timeline.free_instants(life)
            timeline.linearize_on_top(life, min(life.pushed_by, pop, *peeks), peeks, pop)
    return timeline.order()


def queue(part: Part) -> list[Operation] | Part:
    """The monitor for FIFO queues. It removes values from the front."""
    timeline = _Timeline(part)
    if violation := timeline.linearize_empties():
        return violation
    remaining = set(timeline.lives)
    # The instant by which each value must have reached the front, for a peek or its pop.
    seen_by = {life: min(last for _, last in life.windows[1:]) for life in timeline.lives}
    # These lists have the earliest value last, so that it can be popped.
    by_call = sorted(timeline.lives, key=lambda life: -life.pushed_from)
    by_arrival = sorted(timeline.lives, key=lambda life: -life.pushed_by)
    by_front_deadline = sorted(timeline.lives, key=lambda life: -seen_by[life])
    # A heap of the values that no other must arrive before, by earliest pop.
    arrived: list[tuple[int, int, _Lifetime]] = []
    order = []

    def most_urgent(lives: list[_Lifetime]) -> list[_Lifetime]:
        """Return up to two remaining values from the end of the list, discarding removed values on the way."""
        urgent: list[_Lifetime] = []
        while lives and len(urgent) < 2:
            urgent += remaining & {lives.pop()}
        lives += reversed(urgent)
        return urgent

    while remaining:
        # Find the values with the earliest deadlines: for being pushed, and for reaching the front.
        arriving, *_ = most_urgent(by_arrival)
        front, *runner_up = most_urgent(by_front_deadline)
        while by_call and by_call[-1].pushed_from <= arriving.pushed_by:
            life = by_call.pop()
            heappush(arrived, (life.stays_until, len(by_call), life))

        # Remove the arrived value that can leave first, if it is gone before `front` must be seen. Else try `front`.
        while (leaving := arrived[0][-1]) not in remaining:
            heappop(arrived)
        if leaving.stays_until <= seen_by[front]:
            order.append(leaving)
        # `front` need not leave before its own deadline, only before the next value's.
        elif front.pushed_from <= arriving.pushed_by and all(
            front.stays_until <= seen_by[other] for other in runner_up
        ):
            order.append(front)
        else:
            return _part(dict.fromkeys((arriving, front, *runner_up)))
        remaining.remove(order[-1])
    timeline.linearize_fifo(order)
    return timeline.order()


type _Window = tuple[int, int]
"""The first and the last instant at which an operation can take effect."""


class _Lifetime(Struct, eq=False, gc=False):
    """The lifetime of one value, in instants. A value that is never popped stays until the end.

    Its push takes effect between `pushed_from` and `pushed_by`, and its pop between `stays_until` and `popped_by`.
    """

    element: Element
    pushed_from: int
    pushed_by: int
    stays_until: int
    popped_by: int
    peeks: Sequence[_Window]

    @property
    def critical(self) -> range:
        return range(self.pushed_by + 1, self.stays_until)

    @property
    def windows(self) -> list[_Window]:
        return [(self.pushed_from, self.pushed_by), *self.peeks, (self.stays_until, self.popped_by)]


class _Timeline:
    """Numbers the instants of a history, and collects the instant at which each operation takes effect.

    A new instant begins at each call that follows a return. So two operations share an instant exactly if they overlap.
    """

    def __init__(self, part: Part) -> None:
        operations = part.operations
        calls = sorted(operation.call for operation in operations)
        self._first_returns: list[int] = []  # for each instant, the first return in it
        called = 0
        for position in sorted(operation.return_ for operation in operations if operation.return_ is not None):
            if called < len(calls) and calls[called] <= position:
                self._first_returns.append(position)
                called = bisect_left(calls, position + 1, called)
        self.end = len(self._first_returns)
        self.lives = [*map(self._life, part.elements)]
        self.coverage = Coverage(self.end + 1, (life.critical for life in self.lives))
        self._empties = part.empties
        self._points: list[tuple[int, int, Operation]] = []  # (instant, rank within it, operation)

    def window(self, operation: Operation) -> _Window:
        first = bisect_left(self._first_returns, operation.call)
        if operation.return_ is None:
            return first, self.end
        return first, bisect_left(self._first_returns, operation.return_ + 1, first) - 1

    def linearize_empties(self) -> Part | None:
        """Place the empty responses, or return the first that has no free instant, with the values that block it."""
        for empty in self._empties:
            first, last = self.window(empty)
            instant = self.coverage.free.find(1, first, last + 1)
            if instant < 0:
                return _part(_Blockers(self.lives).of((first, last)), empty)
            self._points.append((instant, 0, empty))
        return None

    def free_instants(self, life: _Lifetime) -> tuple[list[int], int]:
        """Return the latest free instant for each peek, and the earliest one for the pop."""
        pop = self.coverage.free.find(1, life.stays_until)
        return [self.coverage.free.rfind(1, 0, min(last, pop) + 1) for _, last in life.peeks], pop

    def linearize_on_top(self, life: _Lifetime, push: int, peeks: Sequence[int], pop: int) -> None:
        """Place a value above all earlier ones. Within an instant, values leave from the top, then others arrive."""
        height = len(self._points) + 1
        for operation, instant in zip(life.element.operations, (push, *peeks, pop), strict=False):
            if instant == pop:
                rank = -height
            else:
                rank = height if instant == push else 0
            self._points.append((instant, rank, operation))

    def linearize_fifo(self, lives: Sequence[_Lifetime]) -> None:
        """Place a queue's values as early as possible, each in the first possible period between empty responses."""
        empty = sorted({instant for instant, _, _ in self._points})
        periods = {life: bisect_left(empty, life.stays_until) for life in lives}
        push = pop = 0
        for life in sorted(lives, key=periods.__getitem__):
            start = empty[periods[life] - 1] if periods[life] else -1
            push = max(push, life.pushed_from, start)
            peeks = [max(push, pop, first) for first, _ in life.peeks]
            pop = max(push, pop, life.stays_until)
            for operation, instant in zip(life.element.operations, (push, *peeks, pop), strict=False):
                # Empty responses have rank 0. Follow the one that begins the period, and precede the one that ends it.
                self._points.append((instant, 1 if instant == start else -1, operation))

    def order(self) -> list[Operation]:
        """Return the linearization. Only timed-out pops can be in the final instant, and they are omitted."""
        self._points.sort(key=itemgetter(1))
        self._points.sort(key=itemgetter(0))
        return [operation for instant, _, operation in self._points if instant < self.end]

    def _life(self, element: Element) -> _Lifetime:
        pushed_from, pushed_by = self.window(element.push)
        stays_until, popped_by = (self.end, self.end) if element.pop is None else self.window(element.pop)
        peeks = []
        # A peek lies between the push and the pop, so they narrow each other's windows.
        for first, last in map(self.window, element.peeks):
            peeks.append((max(first, pushed_from), min(last, popped_by)))
            pushed_by, stays_until = min(pushed_by, last), max(stays_until, first)
        return _Lifetime(
            element, pushed_from, min(pushed_by, popped_by), max(stays_until, pushed_from), popped_by, peeks
        )


class _Blockers:
    """Finds the fewest values whose critical intervals cover a window."""

    def __init__(self, lives: Iterable[_Lifetime]) -> None:
        def longest_two(best: list[_Lifetime], life: _Lifetime) -> list[_Lifetime]:
            return sorted((*best, life), key=lambda each: -each.stays_until)[:2]

        self._lives = sorted(lives, key=lambda each: each.pushed_by)
        # For each prefix, the two values that stay longest. One may be the window's owner, which cannot block itself.
        self._longest = [*accumulate(self._lives, longest_two, initial=list[_Lifetime]())]

    def of(self, window: _Window, owner: _Lifetime | None = None) -> Iterator[_Lifetime]:
        instant, last = window
        while instant <= last:
            pushed = bisect_left(self._lives, instant, key=lambda each: each.pushed_by)
            blocker = next(each for each in self._longest[pushed] if each is not owner)
            assert blocker.stays_until > instant, "the window has no free instant"
            yield blocker
            instant = blocker.stays_until


def _deadlock(blocked: dict[_Lifetime, _Window]) -> Part:
    """Return values that block each other from the stack's bottom: the first value and its transitive blockers."""
    blockers, reached = _Blockers(blocked), dict[_Lifetime, None]()
    work = [next(iter(blocked))]
    while work:
        if (life := work.pop()) not in reached:
            reached[life] = None
            work += blockers.of(blocked[life], life)
    return _part(reached)


def _part(lives: Iterable[_Lifetime], *empties: Operation) -> Part:
    return Part([life.element for life in lives], empties)
