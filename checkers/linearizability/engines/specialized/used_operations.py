"""The set of operations that a search has used."""

from typing import NamedTuple


class Used(NamedTuple):
    """Contains every index below `first`, and `first + i` for each bit i that is set in `others`."""

    first: int
    others: int

    def with_index(self, index: int) -> "Used":
        """Return the set with one more index."""
        first = self.first
        others = self.others | 1 << (index - self.first)
        while others & 1:
            first, others = first + 1, others >> 1
        return Used(first, others)

    def __contains__(self, index: object) -> bool:
        return isinstance(index, int) and (index < self.first or bool(self.others >> (index - self.first) & 1))
