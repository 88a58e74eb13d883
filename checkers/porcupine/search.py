"""Searches for a linearization of one partition.

This is an iterative version of Wing & Gong's search with Lowe's configuration cache, as in "Faster linearizability
checking via P-compositionality" (Horn & Kroening, FORTE 2015). It differs in two ways:

- The linearized set is stored as the number of returns passed and a mask of the operations open at that point, so a
  configuration does not grow with the history.
- Pending operations, which are optional, are tried only after all completed candidates have failed.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from .configurations import remember
from .context import StepContext, StepTimeout
from .history import Operation
from .model import Model
from .partials import LongestPartials
from .timeline import lay_out
from .unknown import outcomes


@dataclass(frozen=True, slots=True)
class Budget:
    """The limits of a search: steps, configurations, and a `deadline` in seconds on `clock`."""

    steps: float
    configurations: float
    deadline: float | None
    clock: Callable[[], float]


@dataclass(frozen=True, slots=True)
class SearchResult:
    """The result of one search. `deepest` is the largest number of operations that were linearized.

    If the budget ran out, `linearizable` is None, and `spent` is "steps", "configurations" or "timeout".
    """

    linearizable: bool | None
    spent: str | None
    steps: int
    configurations: int
    deepest: int


def search(
    model: Model, operations: list[Operation], budget: Budget, partials: LongestPartials | None = None
) -> SearchResult:
    """Look for a linearization of well-formed operations, and note the longest partial ones in `partials`."""
    walk = _Walk(model, operations, budget, partials)
    linearizable, spent = None, None
    try:
        linearizable = walk.to_the_end()
    except _BudgetLimitReachedError as error:
        spent = str(error)
    except StepTimeout:
        spent = "timeout"
    return SearchResult(linearizable, spent, walk.steps, walk.configurations, max(walk.deepest, len(walk.stack)))


class _BudgetLimitReachedError(Exception):
    pass


# The candidate pending operations of a configuration: (number, result of the model's step).
_Choices = Iterator[tuple[int, tuple[bool, Any]]]


class _Walk:
    """A depth-first search over the configurations of one partition.

    A configuration consists of:

    - `returned`: the number of returns passed. Their operations are all linearized.
    - `mask`: the bits of the linearized operations that are open at the next return.
    - `used`: the bits of the linearized pending operations.
    - `state`: the model's state.

    The calls and returns of the remaining completed operations form a doubly linked list. The calls before its first
    return are the candidates, and `entry` is the next one to try. After these, `choices` yields the untried pending
    operations.
    """

    def __init__(
        self, model: Model, operations: list[Operation], budget: Budget, partials: LongestPartials | None
    ) -> None:
        self.step = model.within(StepContext(budget.deadline, budget.clock))
        self.operations = operations
        self.timeline = timeline = lay_out(operations)
        self.budget = budget
        self.partials = partials
        self.is_new = remember(model)
        head = timeline.head
        self.following = [*range(1, head + 1), 0]
        self.preceding = [head, *range(head)]
        self.state, self.returned, self.mask, self.used = model.init(), 0, 0, 0
        self.entry = self.following[head]
        self.choices: _Choices | None = None
        self.stack: list[tuple[int, Any, int, int, int, _Choices | None]] = []
        self.steps = self.configurations = self.deepest = 0
        self.is_new(self.returned, self.mask, self.used, self.state)

    def to_the_end(self) -> bool:
        """Run the search, and return whether it found a linearization. If so, `stack` holds it."""
        total = len(self.timeline.completed)
        while self.returned < total:
            if not self._linearize_completed() and not self._linearize_pending():
                if not self.stack:
                    return False
                self._take_back()
        return True

    def _linearize_completed(self) -> bool:
        """Linearize the first completed operation from `entry` on that leads to a new configuration, if any does."""
        timeline, following, is_new = self.timeline, self.following, self.is_new
        operation_at, bits, return_bits = timeline.operation_at, timeline.bits, timeline.return_bits
        step, inputs, outputs, state = self.step, timeline.inputs, timeline.outputs, self.state
        max_steps, deadline, entry = self.budget.steps, self.budget.deadline, self.entry
        while (number := operation_at[entry]) >= 0:
            if not timeline.predecessors or self._may_follow(timeline.completed[number]):
                if deadline is not None or self.steps >= max_steps:
                    self._spend_step()
                self.steps += 1
                legal, successor = step(state, inputs[number], outputs[number])
                if legal:
                    returned, mask = self.returned, self.mask | bits[number]
                    while mask & return_bits[returned]:
                        mask ^= return_bits[returned]
                        returned += 1
                    if is_new(returned, mask, self.used, successor):
                        self._push(entry, timeline.completed[number], successor)
                        self.returned, self.mask = returned, mask
                        self._unlink(entry, timeline.return_entries[number])
                        self.entry = following[timeline.head]
                        return True
            entry = following[entry]
        self.entry = entry
        return False

    def _linearize_pending(self) -> bool:
        """Linearize the next of the pending operations that leads to a new configuration, if any does."""
        if self.choices is None:
            self.choices = self._pending_choices()
        for number, (legal, successor) in self.choices:
            used = self.used | 1 << number
            if legal and self.is_new(self.returned, self.mask, used, successor):
                self._push(self.entry, self.timeline.pending[number], successor)
                self.used = used
                self.entry = self.following[self.timeline.head]
                return True
        return False

    def _pending_choices(self) -> _Choices:
        for number in range(self.timeline.called_before[self.returned]):
            position = self.timeline.pending[number]
            if not self.used >> number & 1 and self._may_follow(position):
                for result in outcomes(self._counted_step, self.state, self.operations[position].input):
                    yield number, result

    def _counted_step(self, state: Any, input: Any, output: Any) -> tuple[bool, Any]:
        self._spend_step()
        self.steps += 1
        return self.step(state, input, output)

    def _may_follow(self, position: int) -> bool:
        """Return False if the client's previous operation returned exactly at this call and is not linearized yet."""
        before = self.timeline.predecessors.get(position)
        if before is None or self.timeline.return_ranks[before] < self.returned:
            return True
        return bool(self.mask & self.timeline.bits[before])

    def _spend_step(self) -> None:
        deadline = self.budget.deadline
        if self.steps >= self.budget.steps:
            raise _BudgetLimitReachedError("steps")
        if deadline is not None and self.budget.clock() >= deadline:
            raise _BudgetLimitReachedError("timeout")

    def _push(self, entry: int, position: int, successor: Any) -> None:
        if self.configurations >= self.budget.configurations:
            raise _BudgetLimitReachedError("configurations")
        self.configurations += 1
        self.stack.append((entry, self.state, self.returned, self.mask, self.used, self.choices))
        self.state, self.choices = successor, None
        if self.partials is not None:
            self.partials.push(position, successor)

    def _take_back(self) -> None:
        self.deepest = max(self.deepest, len(self.stack))
        self.entry, self.state, self.returned, self.mask, self.used, self.choices = self.stack.pop()
        if self.partials is not None:
            self.partials.pop()
        number = self.timeline.operation_at[self.entry]
        if number >= 0:
            self._relink(self.entry, self.timeline.return_entries[number])
            self.entry = self.following[self.entry]

    def _unlink(self, call: int, return_: int) -> None:
        following, preceding = self.following, self.preceding
        for entry in (call, return_):
            before, after = preceding[entry], following[entry]
            following[before] = after
            preceding[after] = before

    def _relink(self, call: int, return_: int) -> None:
        following, preceding = self.following, self.preceding
        for entry in (return_, call):
            following[preceding[entry]] = entry
            preceding[following[entry]] = entry
