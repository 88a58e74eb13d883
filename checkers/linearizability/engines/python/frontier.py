"""A breadth-first search of bounded width, for registers with few values and many timeouts.

For example, a register holds 1, `write 3` and `cas 1 3` time out, and a read returns 3. Either update explains the
read, and leaves the other for later. Each possibility is a *configuration*, and together they are the *frontier*. Such
choices multiply, so the search approximates, like the decision diagrams of combinatorial optimization:

* A *restricted* search keeps only the `width` cheapest configurations. If one reaches the end, it is a linearization.
* A *relaxed* search keeps `width` configurations that differ only in the timed-out updates used, and merges further
  ones by taking the minimum of each count. That only adds possibilities, so an empty frontier refutes the history.

Timed-out updates with equal arguments form a *class*, and are only counted. Each increments the *counter* of its class,
and shared counters such as "updates to 3". Merging the example forgets which update was used, but not that one was.

Neither search tries the orders of writes that nobody reads. Applying a write *satisfies* all open writes, because they
can be linearized just before it. They remain available until they are *applied* themselves.

An *event* is `n` for the call of operation n, or `~n` for its return. `columns.step` returns the next value, or NOWHERE
if the operation is illegal. This is the Python equivalent of `_native/frontier.hpp`.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from heapq import heappop, heappush
from itertools import count
from operator import add
from typing import Final, NamedTuple

from ..columns import NEVER, NOWHERE, WRITE, RegisterColumns
from ..meter import LimitReachedError, Limits, Meter, StopReason
from ..search_result import Sweep
from .configurations import ordered_events

CONFIGURATION_BYTES: Final = 1000

type _Trail = tuple[_Trail, int, int] | None
"""The earlier updates, and the position and the operation of the last one."""


def sweep(columns: RegisterColumns, counters: Sequence[int], width: int, limits: Limits, *, is_relaxed: bool) -> Sweep:
    """Run one search over all events. `counters` has a bit mask for each operation (see `timeouts.counters_of`)."""
    search = _Search(columns, counters, width, limits, is_relaxed=is_relaxed)
    try:
        stuck_at = search.run()
    except LimitReachedError as spent:
        return Sweep(spent.args[0], search.configurations)
    return Sweep(StopReason.NONE, search.configurations, stuck_at, search.is_exact, search.updates())


class _Configuration(NamedTuple):
    value: int
    satisfied: frozenset[int]
    """The open operations that may return now."""
    applied: frozenset[int]
    """The open updates that cannot take effect again."""
    used: tuple[int, ...]
    """For each counter, the number of timed-out updates that took effect."""
    trail: _Trail

    def without(self, operation: int) -> _Configuration:
        return self._replace(satisfied=self.satisfied - {operation}, applied=self.applied - {operation})


class _Search:
    def __init__(
        self, columns: RegisterColumns, counters: Sequence[int], width: int, limits: Limits, *, is_relaxed: bool
    ) -> None:
        self.columns = columns
        self.width = width
        self.is_relaxed = is_relaxed
        self.max_configurations = limits.configurations
        self.meter = Meter(limits)
        self.configurations = 0
        self.is_exact = True  # Until a configuration is dropped or merged.
        self.position = 0
        self.held = 0  # An estimate of the peak number of configurations in memory.
        self.meter.track_memory(lambda: CONFIGURATION_BYTES * self.held)
        bits = range(max(counters, default=0).bit_length())
        # For each timed-out update, the amount (0 or 1) that it adds to each counter.
        self.increments = {at: [mask >> bit & 1 for bit in bits] for at, mask in enumerate(counters) if mask}
        self.supply = (0,) * len(bits)  # For each counter, the number of timed-out updates called so far.
        self.reads: set[int] = set()
        self.open_updates: list[int] = []
        self.timed_out: dict[int, int] = {}
        """The first update of each class, by the counter of the class."""
        self.frontier = [_Configuration(columns.initial, frozenset(), frozenset(), self.supply, None)]

    def run(self) -> int | None:
        """Return the operation at whose return no configuration was left, if any."""
        for position, event in enumerate(ordered_events(self.columns.times)):
            self.position = position
            self.meter.tick()
            if event >= 0:
                self._invoke(event)
            else:
                self._complete(~event)
            if not self.frontier:
                return ~event
        return None

    def updates(self) -> list[tuple[int, int]]:
        updates = []
        trail = self.frontier[0].trail if self.frontier else None
        while trail is not None:
            trail, position, operation = trail
            updates.append((position, operation))
        return updates[::-1]

    def _invoke(self, operation: int) -> None:
        returns = self.columns.times.return_
        if returns[operation] == NEVER:
            if increments := self.increments.get(operation):
                self.supply = tuple(map(add, self.supply, increments, strict=False))
                self.timed_out.setdefault(increments.index(1), operation)  # Its lowest counter is that of its class.
        elif self.columns.is_pure(operation):
            self.reads.add(operation)
            self.frontier = [*map(self._with_reads, self.frontier)]
        else:
            self.open_updates = sorted([*self.open_updates, operation], key=lambda each: (returns[each], each))

    def _complete(self, operation: int) -> None:
        """Replace the frontier by the configurations in which the operation is satisfied."""
        is_read = operation in self.reads
        visited: dict[int, list[_Configuration]] = defaultdict(list)
        survivors: dict[int, list[_Configuration]] = defaultdict(list)

        # Best-first search: extend the cheapest configuration by one update, until the operation has taken effect.
        serial = count()
        queue = sorted((self._priority(each), next(serial), each) for each in self.frontier)
        while queue:
            if not self.is_relaxed and sum(map(len, survivors.values())) >= self.width:
                self.is_exact = False
                break
            self.meter.tick()
            _, serial_number, current = heappop(queue)
            self.held = max(self.held, serial_number)
            is_finished = operation in (current.satisfied if is_read else current.applied)
            # The lowest serial numbers are the old frontier. A write that was satisfied there may return as it is, but
            # is expanded too, because applying it now leaves a different value.
            was_satisfied = serial_number < len(self.frontier) and operation in current.satisfied
            if is_finished or was_satisfied:
                self._add(current.without(operation), survivors[current.value])
            if not is_finished and (stored := self._add(current, visited[current.value])):
                for successor in self._successors(stored):
                    heappush(queue, (self._priority(successor), next(serial), successor))
        self.frontier = [each for of_value in survivors.values() for each in of_value]
        (self.reads if is_read else self.open_updates).remove(operation)

    def _successors(self, current: _Configuration) -> Iterator[_Configuration]:
        """Yield the result of each legal update. Among updates with the same effect, try only the first to return."""
        columns = self.columns
        writes = {each for each in self.open_updates if columns.kind[each] == WRITE}
        tried = set()
        for operation in (*self.open_updates, *self.timed_out.values()):
            kind = columns.kind[operation]
            value = columns.step(current.value, operation)
            if value == NOWHERE or operation in current.applied or (kind, value) in tried:
                continue
            applied, used = current.applied, current.used
            # A timed-out update is available only if enough of them have been called. An open one is used once.
            if operation in self.increments:
                used = tuple(map(add, used, self.increments[operation], strict=False))
                if _excess(used, self.supply):
                    continue
            else:
                applied |= {operation}
            tried.add((kind, value))
            satisfied = current.satisfied.union(applied, writes if kind == WRITE else ())
            trail = None if self.is_relaxed else (current.trail, self.position, operation)
            yield self._with_reads(_Configuration(value, satisfied, applied, used, trail))

    def _with_reads(self, current: _Configuration) -> _Configuration:
        possible = {read for read in self.reads if self.columns.step(current.value, read) != NOWHERE}
        return current._replace(satisfied=current.satisfied | possible)

    def _priority(self, current: _Configuration) -> tuple[int, int]:
        """Return a sort key that prefers configurations with many timed-out updates left to explain later reads.

        A write weighs more than a compare-and-set, which is legal for only one value. The division makes the last
        updates of a class the most expensive. The numbers are tuning choices, and cannot make a verdict wrong.
        """
        cost = 0
        for counter, operation in self.timed_out.items():
            left = self.supply[counter] - current.used[counter]
            weight = 3 if self.columns.kind[operation] == WRITE else 1
            cost += weight * (24 // (left + 1) - 4 * left)
        return cost, len(current.applied) - len(current.satisfied)

    def _add(self, new: _Configuration, stored: list[_Configuration]) -> _Configuration | None:
        """Store or merge a configuration, and return the result. Return None if a stored one dominates it."""
        mergeable = []
        for index, other in enumerate(stored):
            # `other` dominates if it has satisfied at least as much, and has used up no more updates.
            if new.satisfied <= other.satisfied and other.applied <= new.applied:
                excess = _excess(other.used, new.used)
                if not excess:
                    return None
                if (other.satisfied, other.applied) == (new.satisfied, new.applied):
                    mergeable.append((excess, index))
        if self.configurations == self.max_configurations:
            raise LimitReachedError(StopReason.CONFIGURATIONS)
        self.configurations += 1
        if self.is_relaxed and len(mergeable) >= self.width:
            self.is_exact = False
            _, most_similar = min(mergeable)
            stored[most_similar] = new._replace(used=tuple(map(min, new.used, stored[most_similar].used, strict=False)))
            return stored[most_similar]
        stored.append(new)
        return new


def _excess(counts: Sequence[int], others: Sequence[int]) -> int:
    """Return the total amount by which `counts` exceeds `others`, ignoring counts that are lower."""
    return sum(own - other for own, other in zip(counts, others, strict=True) if own > other)
