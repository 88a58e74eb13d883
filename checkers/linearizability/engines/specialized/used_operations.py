"""The set of operations that a search has used.

Searches use operations roughly in call order, so this form stays small in a long history: {0, 1, 2, 4} is `Used(3,
0b10)`. Bit 0 of `others` is always clear, so equal sets are equal tuples.
"""

from typing import NamedTuple


class Used(NamedTuple):
    """Contains every index below `first`, and `first + i` for each bit i that is set in `others`."""

    first: int
    others: int

    def with_index(self, index: int) -> Used:
        """Return the set with one more index."""
        first = self.first
        others = self.others | 1 << (index - self.first)
        while others & 1:
            first, others = first + 1, others >> 1
        return Used(first, others)

    def __contains__(self, index: object) -> bool:
        return isinstance(index, int) and (index < self.first or bool(self.others >> (index - self.first) & 1))
