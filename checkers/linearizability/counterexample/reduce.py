"""Shrinks a non-linearizable set of operations, using only sound omissions.

For example, omitting `write 5` but keeping `read → 5` would invent a violation, because the read *observes* the write.
`Observation` indexes that relation: `label[i]` identifies what operation i writes (None for a read), and `seen[i]` has
the labels that it observes. A *reset*, such as a write, sets the state regardless of all earlier operations.
"""

from collections.abc import Hashable, Sequence, Set
from math import inf
from typing import Final

from splitbrain.histories.operation import Operation

from ...checker import Budget
from ...models.model import Model
from ...verdict import Validity
from ..engines import choose
from ..remaining_budget import Deadline
from .observation import Observation

ATTEMPT_BUDGET: Final = Budget(seconds=None, configurations=20_000, bytes=None)
"""The budget for one attempt. It counts steps, so that counterexamples are deterministic unless time runs out."""

MAX_WORK: Final = 400_000
"""Reduction stops after this total of search steps and examined operations."""


def fails(model: Model, operations: Sequence[Operation], clock: Deadline) -> bool:
    """Return whether a short search proves the relevant operations non-linearizable."""
    if not operations or clock.spent():
        return False
    return choose.decide(model, operations, clock.within(ATTEMPT_BUDGET)).validity is Validity.INVALID


class Reduction:
    """Shrinks one object's `operations`, which are in call order. `remaining` holds list indices into them.

    A subset is accepted only if it is not linearizable, and none of its operations observes an omitted mutator without
    a reset between them (soundness.py, step 4). Reduction stops at the deadline.
    """

    def __init__(self, model: Model, operations: Sequence[Operation], clock: Deadline) -> None:
        self.model = model
        self.clock = clock
        self.operations = operations
        self.remaining = set(range(len(operations)))
        self.work = 0
        self._observation = Observation(model, operations, spent=clock.spent)
        self._resets = sorted(
            (operation.return_, operation.call, i)
            for i, operation in enumerate(operations)
            if operation.return_ is not None and operation.outcome == "ok" and model.is_reset(operation)
        )

    def start_from(self, indexes: set[int]) -> bool:
        """Keep only the operations with these history indexes.

        If they prove no violation, do nothing and return False.
        """
        subset = {i for i, operation in enumerate(self.operations) if operation.index in indexes}
        return self._try_subset(subset)

    def minimize(self, *needed: Operation) -> None:
        """Remove operations other than `needed`: first all reads, and then chunks whose size halves in each round."""
        indexes = {operation.index for operation in needed}
        essential = {i for i in self.remaining if self.operations[i].index in indexes}
        reads = {i for i in self.remaining if self._observation.label[i] is None}
        self._try_subset(self.remaining - reads | essential, essential)
        size = len(self.remaining)
        while size > 1:
            size = (size + 1) // 2
            removable = sorted(self.remaining - essential)
            for start in range(0, len(removable), size):
                chunk = {*removable[start : start + size]} & self.remaining
                if chunk and self.work < MAX_WORK and not self.clock.spent():
                    self._try_subset(self.remaining - chunk, essential)

    def _try_subset(self, subset: set[int], essential: Set[int] = frozenset()) -> bool:
        self.work += len(subset)
        closed = self._sound_subset(subset)
        if closed and essential <= closed and self._fails(closed):
            self.remaining = closed
            return True
        return False

    def _fails(self, subset: set[int]) -> bool:
        result = choose.decide(
            self.model, [self.operations[i] for i in sorted(subset)], self.clock.within(ATTEMPT_BUDGET)
        )
        self.work += result.work
        return result.validity is Validity.INVALID

    def _sound_subset(self, subset: set[int]) -> set[int]:
        """Return the subset after repeatedly removing the operations that observe an omitted mutator."""
        remaining = set(subset)
        omitted: dict[Hashable, float] = {}
        for i in range(len(self.operations)):
            if i not in remaining:
                self._omit(i, omitted)
        before = len(remaining) + 1
        while len(remaining) < before:
            before = len(remaining)
            self._remove_observers(remaining, omitted)
        return remaining

    def _remove_observers(self, remaining: set[int], omitted: dict[Hashable, float]) -> None:
        """Make one removal pass. `last_reset` is the latest call of a remaining reset that precedes the operation."""
        last_reset, next_reset = -1, 0
        for i in sorted(remaining):
            while next_reset < len(self._resets) and self._resets[next_reset][0] < self.operations[i].call:
                _, call, reset = self._resets[next_reset]
                next_reset += 1
                if reset in remaining:
                    last_reset = max(last_reset, call)
            # The default is below the -1 of "no reset", so a label without an omitted mutator never matches.
            if any(omitted.get(label, -2) >= last_reset for label in self._observation.seen[i]):
                remaining.remove(i)
                self._omit(i, omitted)

    def _omit(self, i: int, omitted: dict[Hashable, float]) -> None:
        """Update `omitted`, which maps each label and `everything` to the latest return of an omitted mutator."""
        label = self._observation.label[i]
        return_ = self.operations[i].return_
        if label is not None:
            for each in (label, self._observation.everything):
                omitted[each] = max(inf if return_ is None else return_, omitted.get(each, -1))
