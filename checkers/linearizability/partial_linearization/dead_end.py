"""Explores the orders of the last operations before a violation, to list the states that the culprit could see.

The culprit, `stuck`, is the operation at whose return the history stops being linearizable. For example, if `read → 3`
follows concurrent writes of 1 and 2, the report lists the states 1 and 2. A *pending* operation has an unknown outcome
and no return. A path's *reach* is the number of returns that it gets past.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from heapq import heappop, heappush
from itertools import count
from math import inf
from operator import itemgetter
from typing import NamedTuple

from msgspec import Struct

from splitbrain.histories.operation import Operation

from ...models.model import Model, State
from ...models.values import canonical, same
from ...verdict import weakened
from ..remaining_budget import Deadline


class Refusal(Struct, frozen=True):
    """A candidate state for the stuck operation. `left_by` is the operation that produced it, if known.

    Either the model rejects the response in this state, or it accepts it but `displaces` can then not be linearized.
    """

    state: State
    left_by: Operation | None
    displaces: Operation | None


class DeadEnd(Struct, frozen=True):
    """The point at which a partial linearization cannot be extended.

    Attributes:
        operation: The operation whose response makes the history non-linearizable.
        unplaced: The earliest-returning operation that the order lacks. This is usually `operation`. But if a read saw
            the value of a compare-and-set that later returns False, it is that read.
        refusals: The candidate states for `operation`.
        is_complete: Whether `refusals` lists all of them.
    """

    operation: Operation
    unplaced: Operation
    refusals: Sequence[Refusal]
    is_complete: bool


def return_of(operation: Operation) -> float:
    return inf if operation.return_ is None else operation.return_


class _Attempt(NamedTuple):
    """The state in which a path tried the stuck operation, and whether the model allowed its response there.

    `form` is the state in hashable form, and `left_by` the operation that produced it.
    """

    form: Hashable
    state: State
    left_by: Operation | None
    is_allowed: bool


class _Path(NamedTuple):
    """A partial linearization. `done` is the bit mask of its operations."""

    operations: tuple[Operation, ...]
    done: int
    state: State
    left_by: Operation | None = None
    attempt: _Attempt | None = None


class DeadEndSearch:
    """Explores orders from the initial `states` up to the return of `stuck`, starting near a `known` order.

    `longest` is the order that gets furthest, and `unplaced` is the earliest-returning operation that it lacks.
    `before` maps an operation's index to that of an overlapping operation that must precede it.

    If the model rejects the response of `stuck` in some state, the search continues as if the response were unknown.
    That state counts as possible only if all earlier responses can then be explained.
    """

    def __init__(
        self,
        model: Model,
        operations: Sequence[Operation],
        before: Mapping[int, int],
        stuck: Operation,
        states: Sequence[State],
        known: Sequence[Operation],
        clock: Deadline,
        max_steps: int,
    ) -> None:
        self._model = model
        self.stuck = stuck
        # Sorted by return, so that a path's lowest clear bit is the operation that is due next.
        self._operations = sorted((each for each in operations if each.call < return_of(stuck)), key=return_of)
        self._bits = {each.index: 1 << i for i, each in enumerate(self._operations)}
        self._predecessor_bits = {index: self._bits.get(before.get(index, -1), 0) for index in self._bits}
        self._completed_mask = (1 << sum(each.return_ is not None for each in self._operations)) - 1
        self._goal = self._bits[stuck.index].bit_length()  # The reach of a path that gets past `stuck`.
        self._seen: defaultdict[Hashable, list[int]] = defaultdict(list)
        # A heap of (pending operations added, negated length, tie-breaker, path).
        self._queue: list[tuple[int, int, int, _Path]] = []
        self._tie_breaker = count()
        self._steps = 0
        self._attempts: dict[Hashable, tuple[tuple[int, int], _Attempt]] = {}  # The best score and attempt per state.
        self._best = _Path((), 0, states[0])

        # Best-first search: extend the most promising path by each operation that may come next.
        self._seed(states, known)
        # The time limit applies only once there is a state to report.
        while self._queue and self._steps < max_steps and not (self._attempts and clock.spent()):
            pending_count, _, _, path = heappop(self._queue)
            for operation in self._enabled_operations(path):
                for longer in self._extended(path, operation):
                    self._add(longer, pending_count + (operation.return_ is None))
        self.is_complete = not self._queue
        self.longest = self._best.operations
        self.unplaced = self._operations[_reach(self._best)]

    @property
    def refusals(self) -> list[Refusal]:
        """The candidate states, sorted by furthest progress and then by fewest pending operations."""
        found = []
        for (reach, _), attempt in sorted(self._attempts.values(), key=itemgetter(0), reverse=True):
            fits_others = reach >= self._goal
            # List a state that fits either this response or all others. One that fits neither was never possible.
            if attempt.is_allowed != fits_others:
                found.append(Refusal(attempt.state, attempt.left_by, None if fits_others else self._operations[reach]))
        return found

    def _seed(self, states: Sequence[State], known: Sequence[Operation]) -> None:
        """Seed the search with every prefix of the known order."""
        paths = [_Path((), 0, state) for state in states]
        for path in paths:
            self._add(path, 0)
        for operation in known:
            longer = [each for path in paths for each in self._extended(path, operation)]
            paths = list({canonical(each.state): each for each in longer}.values())
            for path in paths:
                self._add(path, 0)

    def _enabled_operations(self, path: _Path) -> Iterator[Operation]:
        """Return the operations that real time and `before` allow next."""
        from_next_due = self._operations[_reach(path) :]
        unlinearized = (operation for operation in from_next_due if not path.done & self._bits[operation.index])
        return (
            each
            for each in unlinearized
            if not from_next_due[0].precedes(each) and not self._predecessor_bits[each.index] & ~path.done
        )

    def _extended(self, path: _Path, operation: Operation) -> Iterator[_Path]:
        self._steps += 1
        states = self._model.after(path.state, operation)
        attempt = path.attempt
        if operation is self.stuck:
            attempt = _Attempt(canonical(path.state), path.state, path.left_by, is_allowed=bool(states))
            # After a rejection, continue both with and without the operation's effect.
            states = states or (*self._model.after(path.state, weakened(operation)), path.state)
        for state in states:
            left_by = path.left_by if same(state, path.state) else operation
            yield _Path((*path.operations, operation), path.done | self._bits[operation.index], state, left_by, attempt)

    def _add(self, path: _Path, pending_count: int) -> None:
        """Record and enqueue a path, unless an equivalent path used a subset of its pending operations.

        Paths to which the search added fewer pending operations go first, because their combinations explode.
        """
        attempt, reach = path.attempt, _reach(path)
        completed = path.done & self._completed_mask
        # The tuple distinguishes an attempt in the state None from no attempt.
        equivalent_masks = self._seen[completed, canonical(path.state), attempt and (attempt.form,)]
        if any(not done & ~path.done for done in equivalent_masks):
            return
        equivalent_masks.append(path.done)

        # For each state that `stuck` was tried in, keep the path that got furthest with the fewest pending operations.
        if attempt is not None:
            score = min(reach, self._goal), -(path.done & ~self._completed_mask).bit_count()
            if attempt.form not in self._attempts or score > self._attempts[attempt.form][0]:
                self._attempts[attempt.form] = score, attempt

        # Extend the path later, unless it is past `stuck`. It can be `longest` only if no response was rejected.
        if reach < self._goal:
            if attempt is None or attempt.is_allowed:
                self._best = max(self._best, path, key=self._score)
            heappush(self._queue, (pending_count, -len(path.operations), next(self._tie_breaker), path))

    def _score(self, path: _Path) -> tuple[int, int, int]:
        """Rank a path: by reach, then by more completed operations, then by fewer pending ones."""
        return _reach(path), (path.done & self._completed_mask).bit_count(), -len(path.operations)


def _reach(path: _Path) -> int:
    """Return the number of returns that the path gets past, which is the number of trailing ones in `done`."""
    return (~path.done & (path.done + 1)).bit_length() - 1
