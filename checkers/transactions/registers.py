"""Indexes the readers and writers of registers, and derives dependencies without knowing the order of writes.

For example, R and W both read x = 1, and W then writes x = 2. W replaced the value that R read, so R → W is a `certain`
`rw` edge. If W had not read x, that edge would hold only under the write order "1, then 2" (see `edges`).

`t` is a transaction number, and `k` a key number. A step's version (`place`) counts from 1: it is 0 for the initial
state or an unread append, and -1 if unknown. An *open read* is one that several writes could explain.
"""

from array import array
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from itertools import pairwise, product
from typing import Final

from msgspec import Struct

from splitbrain.histories.columns import NEVER
from splitbrain.histories.transactions.columns import READ, UNORDERED, Transactions
from splitbrain.histories.transactions.open_reads import INITIAL
from splitbrain.support.time_limit import count_steps, in_time

from .dependencies import Dependencies, Edges
from .versions import rank

type Edge = tuple[int, int]
type WriteOrder = tuple[int, int, int]
"""A key, a transaction that wrote it, and another that wrote it later."""

WRITERS_PER_PASS: Final = 4096
"""The number of writers that `implied_writes` tracks per pass, which is the width of its bit masks."""

Implied = dict[Edge, int]
"""Maps each implied edge to the reader that implies it."""


class Read(Struct, frozen=True, gc=False):
    """Transaction `reader` read the value that `writer` wrote to `key`."""

    reader: int
    key: int
    writer: int


class Registers:
    """The reads and writes of registers. Appends that were never read count as writes, since they have no order."""

    def __init__(self, transactions: Transactions, found: Dependencies) -> None:
        self.transactions = transactions
        self.writers: dict[int, dict[int, int]] = defaultdict(dict)
        """For each key, its writers and the last version that each wrote."""
        self.readers: dict[tuple[int, int], list[int]] = defaultdict(list)
        """The readers of a key, by key and writer."""
        self.keys: dict[int, list[int]] = defaultdict(list)
        """The keys that each transaction used."""
        self.open: dict[int, list[tuple[int, Collection[int]]]] = defaultdict(list)
        """The open reads of each key: the reader, and the writers that it may have seen."""
        for t, step, read in transactions.open:
            self.open[transactions.key[step]].append((t, read.writers))
            self.keys[t].append(transactions.key[step])
        # Without registers (UNORDERED keys), only the writers of unread appends need an order.
        unread_appenders = sorted({t for group in found.unread for t in group})
        relevant = range(len(transactions)) if UNORDERED in transactions.ordered else unread_appenders
        for t in in_time(relevant):
            if found.happened[t]:
                self._index_steps(t, slice(transactions.first[t], transactions.last[t]))

    def _index_steps(self, t: int, steps: slice) -> None:
        transactions, readers = self.transactions, self.readers
        used = set()
        ordered, writers, versions = transactions.ordered, transactions.writers, transactions.versions
        for kind, k, version in zip(
            transactions.kind[steps], transactions.key[steps], transactions.place[steps], strict=True
        ):
            # Skip unknown versions, and all steps on lists except unread appends.
            if version < 0 or (ordered[k] != UNORDERED and (version or kind == READ)):
                continue
            if kind != READ:
                self.writers[k][t] = version
            elif k not in used:
                writer = writers[versions[k] + version - 1] if version else INITIAL
                if writer >= 0 or not version:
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
        found = (Read(t, k, writer) for (k, writer), readers in in_time(self.readers.items()) for t in readers)
        return sorted(found, key=lambda read: read.reader)

    @cached_property
    def by_time(self) -> list[int]:
        """The transactions in return order. A transaction that never returned is sorted by its call."""
        call, return_ = self.transactions.call, self.transactions.return_
        return sorted(range(len(call)), key=lambda t: call[t] if return_[t] == NEVER else return_[t])

    @cached_property
    def reported(self) -> list[WriteOrder]:
        """The orders of consecutive writes, according to the versions that the database reported."""
        if not self.transactions.revisions:
            return []
        orders = []
        for k, writers in in_time(self.writers.items()):
            by_revision = defaultdict(list)
            for t, version in writers.items():
                if (k, version) in self.transactions.revisions:
                    by_revision[rank(self.transactions.revisions[k, version])].append(t)
            for earlier, later in pairwise(sorted(by_revision)):
                orders += [(k, a, b) for a, b in product(by_revision[earlier], by_revision[later])]
        return orders

    @cached_property
    def certain(self) -> Edges:
        """The certain `rw` edges: the value read is initial, was also read by the writer, or has a lower version."""
        overwriters: dict[int, list[int]] = defaultdict(list)
        for k, a, b in self.reported:
            for t in self.readers.get((k, a), ()):
                overwriters[t].append(b)
        for (k, writer), readers in in_time(self.readers.items()):
            writers = self.writers.get(k, ())
            replacing = writers if writer == INITIAL else [t for t in readers if t in writers]
            if replacing:
                for t in readers:
                    count_steps(len(replacing))
                    overwriters[t] += replacing
        edges = Edges(array("i"), array("i"))
        for t in in_time(sorted(overwriters)):
            targets = sorted({*overwriters[t]} - {t})
            edges.source.extend([t] * len(targets))
            edges.target.extend(targets)
        return edges


def implied_writes(
    registers: Registers,
    order: Sequence[int],
    reads: Edges,
    previous: Sequence[int],
    *,
    closed: bool,
) -> Implied:
    """Infer write orders: if a transaction sees a key's writer A but reads B's value, then A precedes B.

    If it reads the initial value instead, the reader itself precedes A. A transaction sees the writers that it read
    from (`reads`), the earlier transactions of its session (`previous`), and if `closed` everything that these saw.
    `order` is a topological order.
    """
    read_from: dict[int, list[int]] = defaultdict(list)
    for source, target in zip(reads.source, reads.target, strict=True):
        read_from[target].append(source)
    reads_by_reader: dict[int, list[Read]] = defaultdict(list)
    for read in registers.reads:
        reads_by_reader[read.reader].append(read)
    last_read = {read.key: rank for rank, t in enumerate(in_time(order)) for read in reads_by_reader.get(t, ())}

    # Sets of transactions are bit masks. To bound their size, each pass gives bits to only one slice of `order`.
    implied: Implied = {}
    for begin in range(0, len(order), WRITERS_PER_PASS):
        bits = {t: 1 << offset for offset, t in enumerate(order[begin : begin + WRITERS_PER_PASS])}
        writer_masks: dict[int, int] = defaultdict(int)
        for t, bit in bits.items():
            for k in registers.keys[t]:
                if t in registers.writers.get(k, ()):
                    writer_masks[k] |= bit
        # Bit masks over this pass's writers: those that each transaction sees, and those earlier in its session.
        past: dict[int, int] = {}
        session_past: dict[int, int] = {}
        end = max((last_read.get(k, -1) + 1 for k in writer_masks), default=0)  # Later reads have other keys.
        for t in in_time(order[begin:end]):
            sees = 0
            for other in read_from.get(t, ()):
                sees |= bits.get(other, 0) | (past.get(other, 0) if closed else 0)
            if previous and (other := previous[t]) >= 0:
                session_past[t] = bits.get(other, 0) | session_past.get(other, 0)
                sees |= session_past[t] | (past.get(other, 0) if closed else 0)
            past[t] = sees
            if not sees:
                continue
            for read in reads_by_reader.get(t, ()):
                # The visible writers of the key that are not already known to precede the one that was read.
                missed = sees & writer_masks[read.key] & ~(bits.get(read.writer, 0) | past.get(read.writer, 0))
                while missed:
                    # The highest bit is the latest of these writers.
                    writer = order[begin + missed.bit_length() - 1]
                    implied.setdefault((writer, read.writer) if read.writer != INITIAL else (t, writer), t)
                    missed &= ~(bits[writer] | past[writer])  # The writer's own past is ordered by transitivity.
    return implied
