"""Indexes the relation `Model.observes`, so that it need not be evaluated repeatedly for each pair of operations.

An operation *observes* a mutator if its result could differ without it. reduce.py uses this to decide which mutators a
counterexample can omit. On a register, `write 5` has the label `("value", 5)`, which `read → 5` sees. In other models,
a mutator's label is its list index.
"""

from collections.abc import Callable, Hashable, Sequence

from splitbrain.histories.operation import Operation

from ...models.model import ANY, Model


class Observation:
    """Records which mutators each operation of one object observes.

    Operation i observes mutator j if `seen[i]` contains `label[j]` or `everything`. A read's label is None. Once
    `spent()` is true, the remaining operations are assumed to observe everything, which is always sound.
    """

    everything: Hashable = ("everything",)

    def __init__(
        self,
        model: Model,
        operations: Sequence[Operation],
        spent: Callable[[], bool] = lambda: False,
    ) -> None:
        self.operations = operations
        self.label: list[Hashable] = []
        self.seen: list[tuple[Hashable, ...]] = []
        if model.access is not None:  # A register. ANY means that a field of `access` does not apply.
            for operation in operations:
                access = model.access(operation)
                self.label.append(None if access.writes is ANY else ("value", access.writes))
                if access.differs is not ANY:  # A compare-and-set returned False, which any write could explain.
                    self.seen.append((self.everything,))
                else:
                    self.seen.append(() if access.reads is ANY else (("value", access.reads),))
            return
        mutators = [i for i, operation in enumerate(operations) if not model.is_read(operation)]
        self.label = [None] * len(operations)
        mutators_by_mark: dict[Hashable, list[int]] = {}
        for i in mutators:
            self.label[i] = i
            for mark in model.marks(operations[i]).leaves:
                mutators_by_mark.setdefault(mark, []).append(i)
        for operation in operations:
            if spent():
                self.seen.append((self.everything,))
                continue
            candidates = {i for mark in model.marks(operation).needs for i in mutators_by_mark.get(mark, ())}
            self.seen.append(tuple(i for i in sorted(candidates) if model.observes(operation, operations[i])))
