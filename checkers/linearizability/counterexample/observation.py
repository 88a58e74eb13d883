"""An index of which operations observe which others: `Model.observes`, without asking it for every pair."""

from collections.abc import Callable, Hashable, Sequence

from splitbrain.histories.operation import Operation

from ...models.model import ANY, Model


class Observation:
    """Labels: an operation observes exactly those mutators whose label it has seen; `everything` stands for all labels.

    For operations of one object, by their positions. `label[position]` is None for a read. Once `spent()` is true, the
    remaining operations are taken to observe everything, which is always safe.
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
        if model.access is not None:
            for operation in operations:
                access = model.access(operation)
                self.label.append(None if access.writes is ANY else ("value", access.writes))
                if access.differs is not ANY:
                    self.seen.append((self.everything,))
                else:
                    self.seen.append(() if access.reads is ANY else (("value", access.reads),))
            return
        mutators = [place for place, operation in enumerate(operations) if not model.is_read(operation)]
        self.label = [None] * len(operations)
        for place in mutators:
            self.label[place] = place
        for operation in operations:
            observed = (place for place in mutators if model.observes(operation, operations[place]))
            self.seen.append((self.everything,) if spent() else tuple(observed))
