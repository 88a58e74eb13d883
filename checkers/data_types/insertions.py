"""Finds the elements that a set or queue returned although no operation could have inserted them."""

from collections.abc import Sequence

from splitbrain.histories.operation import Operation
from splitbrain.support.time_limit import in_time

from ..models.values import canonical


class Insertions:
    """The operations `f` of one collection. `by_element` lists them in call order, by their `canonical` input."""

    def __init__(self, operations: Sequence[Operation], f: str) -> None:
        self.by_element: dict[object, list[Operation]] = {}
        self._first_possible: dict[object, Operation] = {}
        for operation in in_time(operations):
            if operation.f == f:
                element = canonical(operation.input)
                self.by_element.setdefault(element, []).append(operation)
                if operation.outcome != "fail":
                    self._first_possible.setdefault(element, operation)

    def is_invented(self, element: object, read: Operation) -> bool:
        """Return whether no insertion of the element was called before the read returned."""
        return element not in self.by_element or read.precedes(self.by_element[element][0])

    def is_refused(self, element: object, read: Operation) -> bool:
        """Return whether every insertion of the element that was called before the read returned has failed."""
        return element not in self._first_possible or read.precedes(self._first_possible[element])
