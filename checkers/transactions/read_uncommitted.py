"""Reduces list reads to the facts that read uncommitted restricts.

At this level, a read may show appends that are rolled back later, so two reads of a list need not agree. But every
element must have been appended, and the longest read gives the order of the committed appends.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence

from msgspec.structs import replace

from splitbrain.histories.operation import Value
from splitbrain.histories.transactions.columns import APPEND, LIST, OK, READS, Transactions
from splitbrain.histories.transactions.open_reads import AmbiguousRead
from splitbrain.support.time_limit import in_time

from ..models.values import canonical
from .steps import history_with, transactions_of

type _Read = tuple[int, int, tuple[Value, ...]]
"""A transaction, the position of a step in it, and the elements that this step read."""


def orders_only(transactions: Transactions) -> Transactions:
    """Keep only the decisive read of each list."""
    lists = _lists_of(transactions)
    reads = [each.decisive_read() for each in lists.values() if each.reads]
    kept = {(t, position): elements for t, position, elements in reads}

    def steps_of(t: int) -> Iterator[Sequence[Value]]:
        for position, step in enumerate(transactions.steps_of(t)):
            f, key, value = step[:3]
            is_list_read = f in READS and canonical(key) in lists
            if (t, position) in kept:
                yield f, key, kept[t, position]
            elif not is_list_read and not isinstance(value, AmbiguousRead):
                yield step

    reduced = transactions_of(history_with(transactions, steps_of))
    return replace(reduced, rows=transactions.rows, omitted=transactions.omitted or reduced.omitted)


class _List:
    """The appends and the committed reads of one key."""

    def __init__(self) -> None:
        self.appended: Counter[Hashable] = Counter()
        self.uncommitted: set[Hashable] = set()
        self.reads: list[_Read] = []

    def decisive_read(self) -> _Read:
        """Return a read with an unwritten or duplicated element, or else the longest sequence of committed appends."""
        for t, position, elements in in_time(self.reads):
            counts = Counter(map(canonical, elements))
            if any(count > self.appended[element] for element, count in counts.items()):
                return t, position, elements
        committed_reads = ((t, position, self._committed(elements)) for t, position, elements in self.reads)
        return max(committed_reads, key=lambda read: len(read[2]))

    def _committed(self, elements: Sequence[Value]) -> tuple[Value, ...]:
        return tuple(element for element in elements if canonical(element) not in self.uncommitted)


def _lists_of(transactions: Transactions) -> dict[Hashable, _List]:
    keys = (transactions.key_named(k) for k, kind in enumerate(transactions.ordered) if kind == LIST)
    lists = {canonical(key): _List() for key in keys}
    for t, outcome in enumerate(in_time(transactions.outcome)):
        for position, (f, key, value, *_) in enumerate(transactions.steps_of(t)):
            list_ = lists.get(canonical(key))
            if list_ is None or isinstance(value, AmbiguousRead):
                continue
            if f == APPEND:
                list_.appended[canonical(value)] += 1
                if outcome != OK:
                    list_.uncommitted.add(canonical(value))
            elif f in READS and outcome == OK and value is not None:
                list_.reads.append((t, position, value if isinstance(value, tuple) else (value,)))
    return lists
