"""Readers and writers of registers, and the dependencies that follow although the order of writes is not recorded."""

from array import array
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import cached_property
from itertools import pairwise, product
from typing import Final, TypeAlias

from msgspec import Struct

from splitbrain.histories.columns import NEVER
from splitbrain.histories.transactions.columns import READ, UNORDERED, Transactions
from splitbrain.histories.transactions.open_reads import INITIAL

from .dependencies import Dependencies, Edges
from .limits import TooLongError
from .versions import rank

Edge: TypeAlias = tuple[int, int]
WriteOrder: TypeAlias = tuple[int, int, int]
"""A key, a transaction that wrote it, and another that wrote it later."""

BLOCK: Final = 4096
"""How many transactions are followed at a time."""

Implied = dict[Edge, int]
"""Pairs of transactions of which the first must come before the second, each with the reader that shows it."""


class Read(Struct, frozen=True, gc=False):
    """A transaction has read a key from the writer of what it found."""

    reader: int
    key: int
    writer: int


class Registers:
    """The reads and writes of registers. Appends that were never read count as writes, since they have no order."""

    def __init__(self, given: Transactions, found: Dependencies) -> None:
        self.given = given
        self.writers: dict[int, dict[int, int]] = defaultdict(dict)
        """For each key its writers, with the place of the last value that each wrote."""
        self.readers: dict[tuple[int, int], list[int]] = defaultdict(list)
        """The readers of a key, by key and writer."""
        self.keys: dict[int, list[int]] = defaultdict(list)
        """The keys that each transaction used."""
        self.open: dict[int, list[tuple[int, Collection[int]]]] = defaultdict(list)
        """The open reads of each key: the reader, and the writers that it may have seen."""
        for t, step, read in given.open:
            self.open[given.key[step]].append((t, read.writers))
            self.keys[t].append(given.key[step])
        rivals = sorted({t for group in found.unread for t in group})
        relevant = range(len(given)) if UNORDERED in given.ordered else rivals
        for t in relevant:
            if found.happened[t]:
                self._look_at(t, slice(given.first[t], given.last[t]))

    def _look_at(self, t: int, steps: slice) -> None:
        given, used, readers = self.given, set(), self.readers
        ordered, writers, versions = given.ordered, given.writers, given.versions
        for kind, k, at in zip(given.kind[steps], given.key[steps], given.place[steps], strict=True):
            if at < 0 or (ordered[k] != UNORDERED and (at or kind == READ)):
                continue
            if kind != READ:
                self.writers[k][t] = at
            elif k not in used:
                writer = writers[versions[k] + at - 1] if at else INITIAL
                if writer >= 0 or not at:
                    readers[k, writer].append(t)
            used.add(k)
        self.keys[t] += sorted(used)

    def edges(self, order: WriteOrder, commit: int) -> Iterator[Edge]:
        """The edges that follow from an order of two writes, in a graph where t commits at node `t + commit`."""
        k, first, second = order
        yield first + commit, second
        for reader in self.readers.get((k, first), ()):
            if reader != second:
                yield reader, second + commit

    @cached_property
    def reads(self) -> list[Read]:
        """The first read of each key by each transaction, unless it wrote the key before."""
        found = (Read(t, k, writer) for (k, writer), readers in self.readers.items() for t in readers)
        return sorted(found, key=lambda read: read.reader)

    @cached_property
    def by_time(self) -> list[int]:
        """The transactions in the order of their returns. The call stands in for a missing return."""
        call, return_ = self.given.call, self.given.return_
        return sorted(range(len(call)), key=lambda t: call[t] if return_[t] == NEVER else return_[t])

    @cached_property
    def reported(self) -> list[WriteOrder]:
        """The orders of successive writes that follow from the versions of the database."""
        if not self.given.revisions:
            return []
        orders = []
        for k, writers in self.writers.items():
            groups = defaultdict(list)
            for t, at in writers.items():
                if (k, at) in self.given.revisions:
                    groups[rank(self.given.revisions[k, at])].append(t)
            for earlier, later in pairwise(sorted(groups)):
                orders += [(k, a, b) for a, b in product(groups[earlier], groups[later])]
        return orders

    @cached_property
    def certain(self) -> Edges:
        """Reads before writes: of the initial value, of a value that the writer read too, or of an older version."""
        later: dict[int, list[int]] = defaultdict(list)
        for k, a, b in self.reported:
            for t in self.readers.get((k, a), ()):
                later[t].append(b)
        for (k, writer), readers in self.readers.items():
            writers = self.writers.get(k, ())
            replacing = writers if writer == INITIAL else [t for t in readers if t in writers]
            if replacing:
                for t in readers:
                    later[t] += replacing
        edges = Edges(array("i"), array("i"))
        for t in sorted(later):
            targets = sorted({*later[t]} - {t})
            edges.source.extend([t] * len(targets))
            edges.target.extend(targets)
        return edges


def implied_writes(
    registers: Registers,
    order: Sequence[int],
    reads: Edges,
    previous: Sequence[int],
    spent: Callable[[], bool],
    *,
    closed: bool,
) -> Implied:
    """Orders of writes that follow because a transaction saw one writer, and still read the value of another.

    A transaction sees the writers that it read from (`reads`), and if `closed` everything that these saw. `order` is a
    topological order. A reader of the initial value comes before the writer that it saw. Raises TooLongError.
    """
    before: dict[int, list[int]] = defaultdict(list)
    for source, target in zip(reads.source, reads.target, strict=True):
        before[target].append(source)
    of_reader: dict[int, list[Read]] = defaultdict(list)
    for read in registers.reads:
        of_reader[read.reader].append(read)
    found: Implied = {}
    for begin in range(0, len(order), BLOCK):
        bits = {t: 1 << place for place, t in enumerate(order[begin : begin + BLOCK])}
        if spent():
            raise TooLongError
        writers: dict[int, int] = defaultdict(int)
        for t, bit in bits.items():
            for k in registers.keys[t]:
                if t in registers.writers.get(k, ()):
                    writers[k] |= bit
        past: dict[int, int] = {}
        sessions: dict[int, int] = {}
        for t in order[begin:]:
            sees = 0
            for other in before.get(t, ()):
                sees |= bits.get(other, 0) | (past.get(other, 0) if closed else 0)
            if previous and (other := previous[t]) >= 0:
                sessions[t] = bits.get(other, 0) | sessions.get(other, 0)
                sees |= sessions[t] | (past.get(other, 0) if closed else 0)
            past[t] = sees
            if not sees:
                continue
            for read in of_reader.get(t, ()):
                missed = sees & writers[read.key] & ~(bits.get(read.writer, 0) | past.get(read.writer, 0))
                while missed:
                    writer = order[begin + missed.bit_length() - 1]
                    found.setdefault((writer, read.writer) if read.writer != INITIAL else (t, writer), t)
                    missed &= ~(bits[writer] | past[writer])  # its past comes before it anyway
    return found
