"""Orders the writes of one register so that its reads are as fresh as possible. staleness.py reports the result.

A read's *age* is the number of writes between it and the write that it observed. If a and b are written concurrently
and a later read returns a, its age is 1 under the order (a, b), and 0 under (b, a). `by_zone` finds an order of age 0
and `no_older_than_one` one of age at most 1, if these exist. `by_end` and `by_need` are heuristics for greater ages.

A value's *zone* lies between the first return and the last call among its write and its reads. It is a *forward zone*
if the return comes first, in which case a linearizable register holds the value throughout.
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Iterator, Sequence
from itertools import accumulate, islice, takewhile

from msgspec import Struct


class Write(Struct, frozen=True):
    """A write that took effect between the event positions `call` and `end`. All positions in a history are distinct.

    `end` is no later than the first return of a read of its value. `seen` is the last call of such a read, or -1.
    """

    call: int
    end: int
    seen: int = -1


type Order = Sequence[int]
"""Indexes into a list of writes, in an order that respects real time."""


def age(writes: Sequence[Write], order: Order) -> int:
    """Return the age of the stalest read under this write order, with each read placed optimally."""
    # A read follows all writes that ended before its call. `last[i]` is the greatest position in `order` among the
    # first i + 1 writes to end.
    positions = sorted(range(len(order)), key=lambda position: writes[order[position]].end)
    ends = [writes[order[position]].end for position in positions]
    last = list(accumulate(positions, max))
    max_age = 0
    for position, write in enumerate(order):
        ended_count = bisect_left(ends, writes[write].seen)
        if ended_count:
            max_age = max(max_age, last[ended_count - 1] - position)
    return max_age


def by_zone(writes: Sequence[Write]) -> Order:
    """Order the writes by the start of their zones. If any order has no stale read, this one has none.

    Gibbons & Korach, "Testing shared memories" (SIAM J. Comput. 1997), section 4. If two writes had to be in the
    opposite order, the zone of the second would overlap the forward zone of the first.
    """
    return sorted(range(len(writes)), key=lambda each: min(writes[each].end, max(writes[each].call, writes[each].seen)))


def by_end(writes: Sequence[Write]) -> Order:
    """The order in which the writes ended."""
    return sorted(range(len(writes)), key=lambda each: writes[each].end)


def by_need(writes: Sequence[Write]) -> Order:
    """Build an order backwards with a greedy heuristic that places the longest-waiting write as soon as possible.

    When a write is placed, each remaining write whose value was read after it ended starts to wait.
    """
    unplaced = _UnplacedWrites(writes)
    waiting: deque[int] = deque()
    placed: list[int] = []
    while len(placed) < len(writes):
        # The lists are in descending order, so `first()` is the latest. A waiting write is no longer in `by_seen`.
        chosen = unplaced.by_end.first()
        if waiting:
            # Each write placed makes the waiting writes' reads older. The first may have to wait for later calls.
            chosen = waiting[0] if unplaced.can_be_last(waiting[0]) else unplaced.by_call.first()
        unplaced.by_call.remove(chosen)
        unplaced.by_end.remove(chosen)
        if chosen in unplaced.by_seen:
            unplaced.by_seen.remove(chosen)
        else:
            waiting.remove(chosen)
        placed.append(chosen)
        for write in list(unplaced.seen_after(writes[chosen].end)):
            unplaced.by_seen.remove(write)
            waiting.append(write)
    return placed[::-1]


def no_older_than_one(writes: Sequence[Write]) -> Order | None:
    """Return an order in which no read is more than one write old, or None if there is none.

    This is LBT from Golab, Hurwitz & Li, "On the k-atomicity-verification problem" (ICDCS 2013). It builds the order
    backwards. A write whose value was read after the last write ended must directly precede that write:

    - With two such writes, the candidate cannot be last.
    - With one, the next choice is forced.
    - With none, the placed writes no longer constrain the rest, so no backtracking is needed.

    Candidates are tried in turn, with a chain length limit that doubles each round, so that a long failing chain does
    not delay a short successful one.
    """
    unplaced = _UnplacedWrites(writes)
    placed: list[int] = []
    while len(placed) < len(writes):
        candidates, max_length = unplaced.candidates(), 1
        chain: list[int] | None = None
        while candidates and chain is None:
            undecided = []
            for candidate in candidates:
                decided, chain = _chain(unplaced, candidate, max_length)
                if chain is not None:
                    break
                if not decided:
                    undecided.append(candidate)
            candidates, max_length = undecided, 2 * max_length
        if chain is None:
            return None
        placed += chain
    return placed[::-1]


def _chain(unplaced: _UnplacedWrites, last: int, max_length: int) -> tuple[bool, list[int] | None]:
    """Place `last` and the writes that it forces, and remove them from `unplaced`. Return (decided, chain).

    The chain is in reverse order. It is None, and `unplaced` is unchanged, on a conflict (decided) or if it would
    exceed `max_length` (undecided).
    """
    chain: list[int] = []
    decided = True
    current: int | None = last
    while current is not None:
        required = list(
            islice((each for each in unplaced.seen_after(unplaced.writes[current].end) if each != current), 2)
        )
        decided = len(chain) < max_length
        if not decided or len(required) == 2 or not unplaced.can_be_last(current):
            for write in reversed(chain):
                unplaced.restore(write)
            return decided, None
        unplaced.remove(current)
        chain.append(current)
        current = required[0] if required else None
    return True, chain


class _SortedList:
    """A doubly linked list of indexes, by descending key. Removals can be undone in reverse order."""

    def __init__(self, keys: Sequence[int]) -> None:
        # The list is circular, with this extra index as its sentinel.
        self._head = len(keys)
        order = [*sorted(range(len(keys)), key=keys.__getitem__, reverse=True), self._head]
        self._after = [0] * len(order)
        self._before = [0] * len(order)
        for this, following in zip(order, order[1:] + order[:1], strict=True):
            self._after[this], self._before[following] = following, this
        self._is_member = bytearray(b"\1" * len(keys))

    def __contains__(self, number: int) -> bool:
        return bool(self._is_member[number])

    def __iter__(self) -> Iterator[int]:
        number = self._after[self._head]
        while number != self._head:
            yield number
            number = self._after[number]

    def first(self) -> int:
        return self._after[self._head]

    def remove(self, number: int) -> None:
        self._is_member[number] = 0
        before, after = self._before[number], self._after[number]
        self._after[before], self._before[after] = after, before

    def restore(self, number: int) -> None:
        self._is_member[number] = 1
        self._after[self._before[number]] = self._before[self._after[number]] = number


class _UnplacedWrites:
    """The writes that have not been placed yet."""

    def __init__(self, writes: Sequence[Write]) -> None:
        self.writes = writes
        self.by_call = _SortedList([write.call for write in writes])
        self.by_end = _SortedList([write.end for write in writes])
        self.by_seen = _SortedList([write.seen for write in writes])

    def remove(self, write: int) -> None:
        for line in (self.by_call, self.by_end, self.by_seen):
            line.remove(write)

    def restore(self, write: int) -> None:
        for line in (self.by_call, self.by_end, self.by_seen):
            line.restore(write)

    def can_be_last(self, write: int) -> bool:
        """Return whether no other remaining write was called after this one ended."""
        latest = next((other for other in self.by_call if other != write), None)
        return latest is None or self.writes[latest].call < self.writes[write].end

    def candidates(self) -> list[int]:
        """Return the writes that can be last."""
        latest = self.by_call.first()
        ended = takewhile(lambda each: self.writes[each].end > self.writes[latest].call, self.by_end)
        return [latest, *(each for each in ended if each != latest)]

    def seen_after(self, position: int) -> Iterator[int]:
        """The writes whose value was read by an operation that was called after this position."""
        return takewhile(lambda each: self.writes[each].seen > position, self.by_seen)
