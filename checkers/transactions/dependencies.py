"""Finds write-write, write-read and read-write dependencies. For registers it finds only write-read ones.

An append that was never read comes after all elements that were read, because every read shows a prefix of the list.
Failed transactions are left out, and so are transactions of unknown outcome whose writes were never read.

For example, A appends 1, B appends 2, C reads [1] and D reads [1, 2]. The edges are A → B (`ww`), A → C and B → D
(`wr`), and C → B (`rw`). A *problem* is an anomaly in one step, such as an aborted read.

`Transactions` has integer columns. Transaction `t` owns the steps from `first[t]` up to `last[t]`. A step has a `kind`,
a `key` number `k`, and a version in `place`: counted from 1, with 0 for the initial state or an unread append, and -1
if unknown. Version v has the writer `writers[versions[k] + v - 1]`, which is negative if it is UNWRITTEN or AMBIGUOUS.
`ordered[k]` is UNORDERED for a register. `odd` has the problems found while loading.
"""

from array import array
from collections.abc import Collection, Sequence
from itertools import pairwise

from msgspec import Struct

from splitbrain.histories.columns import NEVER
from splitbrain.histories.transactions.columns import (
    AMBIGUOUS,
    INFO,
    LIST,
    OK,
    READ,
    UNORDERED,
    UNWRITTEN,
    WRITE,
    Transactions,
)
from splitbrain.histories.transactions.problems import Problem


class Edges(Struct, frozen=True):
    """Directed edges, as parallel arrays of nodes."""

    source: array[int]
    target: array[int]

    @classmethod
    def of(cls, pairs: Collection[tuple[int, int]]) -> Edges:
        return cls(array("i", [a for a, _ in pairs]), array("i", [b for _, b in pairs]))

    def __len__(self) -> int:
        return len(self.source)


class Dependencies(Struct, frozen=True):
    """The dependency edges between transactions.

    Attributes:
        nodes: The number of transactions plus hubs. A *hub* is an auxiliary node between the readers of a list's
            longest version and the writers of its unread appends.
        happened: Whether each transaction took effect.
        writes: The `ww` edges, from the writer of a version to the writer of the next.
        reads: The `wr` edges, from the writer of a version to its readers.
        overwrites: The `rw` edges, from the readers of a version to the writer of the next.
        problems: Flattened (Problem, transaction, step) triples.
        unread: The writers of unread appends, whose order is unknown, for each key that has at least two.
    """

    nodes: int
    happened: array[int]
    writes: Edges
    reads: Edges
    overwrites: Edges
    problems: array[int]
    unread: Sequence[Sequence[int]]


def dependencies(transactions: Transactions) -> Dependencies:
    """Find the dependencies of transactions in linear time."""
    return _DependencyFinder(transactions).run()


class _DependencyFinder:
    def __init__(self, transactions: Transactions) -> None:
        self.transactions = transactions
        self.problems = array("i", transactions.odd)
        self.happened = _happened(transactions)
        self.is_intermediate = bytearray(len(transactions.writers))
        """For each version, whether the same transaction wrote the key again."""
        self.unread: dict[int, list[int]] = {}
        """For each list, the writers of appends that were never read."""
        self.full_readers: dict[int, list[int]] = {}
        """For each list with unread appends, the readers of its longest version."""
        self.clean_length = [NEVER] * len(transactions.ordered)
        """For each list, the number of elements before the first aborted or unwritten one."""
        self.ww_edges: tuple[list[int], list[int]] = [], []
        self.wr_edges: tuple[list[int], list[int]] = [], []
        self.rw_edges: tuple[list[int], list[int]] = [], []

    def run(self) -> Dependencies:
        self._order_writes()
        self._check_own_writes()
        self._follow_reads()
        nodes = len(self.transactions)
        for k, writers in self.unread.items():
            nodes = self._link(self.full_readers.get(k, []), writers, nodes)
        writes, reads, overwrites = (
            Edges(array("i", sources), array("i", targets))
            for sources, targets in (self.ww_edges, self.wr_edges, self.rw_edges)
        )
        unread = [writers for writers in self.unread.values() if len(writers) > 1]
        return Dependencies(nodes, self.happened, writes, reads, overwrites, _sorted(self.problems), unread)

    def _order_writes(self) -> None:
        """Add a `ww` edge between the writers of consecutive versions of each list."""
        versions, writers, happened = self.transactions.versions, self.transactions.writers, self.happened
        source, target = self.ww_edges
        for k, (first, last) in enumerate(pairwise(versions)):
            if self.transactions.ordered[k] == UNORDERED:
                continue
            has_dirty = False
            previous_writer = -1
            for index in range(first, last):
                writer = writers[index]
                if writer < 0 or not happened[writer]:
                    if writer != AMBIGUOUS and not has_dirty:
                        self.clean_length[k], has_dirty = index - first, True
                    continue
                if previous_writer != writer and previous_writer >= 0:
                    source.append(previous_writer)
                    target.append(writer)
                previous_writer = writer

    def _check_own_writes(self) -> None:
        """Find intermediate versions and misordered appends, and order unread appends after each list's last writer."""
        transactions, happened = self.transactions, self.happened
        kind = transactions.kind
        key = transactions.key
        step_versions = transactions.place
        versions = transactions.versions
        # Per key: the transaction and version of the last write visited. An append is misplaced if it was read without,
        # or ahead of, an earlier append of its transaction.
        writer, last_version = [-1] * len(transactions.ordered), [0] * len(transactions.ordered)
        for t, (first, last) in enumerate(zip(transactions.first, transactions.last, strict=True)):
            for step in range(first, last):
                if kind[step] == READ:
                    continue
                k, version = key[step], step_versions[step]
                if writer[k] == t:
                    previous_version = last_version[k]
                    if previous_version and happened[t]:
                        self.is_intermediate[versions[k] + previous_version - 1] = 1
                    if (
                        version
                        and (not previous_version or version <= previous_version)
                        and happened[t]
                        and transactions.ordered[k] != UNORDERED
                    ):
                        self.problems.extend((Problem.MISPLACED, t, step))
                writer[k], last_version[k] = t, version
                if not version and happened[t]:
                    unread_writers = self.unread.setdefault(k, [])
                    if not unread_writers or unread_writers[-1] != t:
                        unread_writers.append(t)
        source, target = self.ww_edges
        for k, unread_writers in self.unread.items():
            newest_first = reversed(transactions.writers[versions[k] : versions[k + 1]])
            last_read_writer = next((writer for writer in newest_first if writer >= 0 and happened[writer]), -1)
            if last_read_writer < 0:
                continue
            for t in unread_writers:
                if t != last_read_writer:
                    source.append(last_read_writer)
                    target.append(t)

    def _follow_reads(self) -> None:
        """Add the `wr` and `rw` edges of each committed read, and record its problems."""
        transactions, happened = self.transactions, self.happened
        is_intermediate, clean_length = self.is_intermediate, self.clean_length
        kind, key, step_versions = transactions.kind, transactions.key, transactions.place
        versions, ordered = transactions.versions, transactions.ordered
        writers, problems = transactions.writers, self.problems
        wr_source, wr_target = self.wr_edges
        rw_source, rw_target = self.rw_edges
        key_count = len(ordered)

        # Per key, for the transaction in `used_by`: the version that it saw apart from its own writes (or -1), the
        # number of these writes, and their first and last version.
        used_by, snapshot, own_count, own_first, own_last = ([-1] * key_count for _ in range(5))
        for t, (first, last) in enumerate(zip(transactions.first, transactions.last, strict=True)):
            if transactions.outcome[t] != OK:
                continue
            # A transaction that uses each key once cannot contradict itself.
            keys_are_distinct = last - first == 1 or len({*key[first:last]}) == last - first
            for step in range(first, last):
                k, version = key[step], step_versions[step]
                if keys_are_distinct:
                    if kind[step] == WRITE:
                        continue
                elif used_by[k] != t:
                    used_by[k], snapshot[k], own_count[k] = t, -1, 0
                if kind[step] == WRITE:
                    if not own_count[k]:
                        own_first[k] = version
                    own_count[k] += 1
                    own_last[k] = version
                    continue
                if version < 0:
                    continue
                if not keys_are_distinct:  # The read must agree with the transaction's earlier steps.
                    seen_version = version
                    if own_count[k]:
                        # It must end with all own appends, or return the last own write.
                        seen_version = version - own_count[k] if ordered[k] == LIST else snapshot[k]
                        if (
                            not version
                            or own_last[k] != version
                            or (ordered[k] == LIST and own_first[k] != seen_version + 1)
                        ):
                            problems.extend((Problem.INTERNAL, t, step))
                    # Apart from own writes, all reads of a key must see the same version.
                    if snapshot[k] not in (-1, seen_version):
                        problems.extend((Problem.INTERNAL, t, step))
                    snapshot[k] = seen_version

                # `writers[next_index - 1]` wrote the version that was read, and `writers[next_index]` the next one.
                next_index = versions[k] + version
                if version:  # The version's writer gives a `wr` edge or a problem.
                    writer = writers[next_index - 1]
                    # The read shows a value that no committed transaction wrote.
                    if version > clean_length[k] or (
                        ordered[k] != LIST and writer != AMBIGUOUS and not (writer >= 0 and happened[writer])
                    ):
                        self._find_dirty(t, step, k, version)
                    if writer == t:
                        if not any(
                            kind[s] == WRITE and key[s] == k and step_versions[s] == version for s in range(first, step)
                        ):
                            problems.extend((Problem.FUTURE, t, step))
                    elif writer >= 0 and happened[writer]:
                        if is_intermediate[next_index - 1]:
                            problems.extend((Problem.INTERMEDIATE, t, step))
                        wr_source.append(writer)
                        wr_target.append(t)
                if ordered[k] == UNORDERED:
                    continue
                if next_index < versions[k + 1]:  # The next version's writer gives an `rw` edge.
                    writer = writers[next_index]
                    if writer >= 0 and writer != t and happened[writer]:
                        rw_source.append(t)
                        rw_target.append(writer)
                elif k in self.unread:
                    self.full_readers.setdefault(k, []).append(t)

    def _find_dirty(self, t: int, step: int, k: int, version: int) -> None:
        """Record a problem if the read returned an unwritten or aborted value."""
        base = self.transactions.versions[k]
        begin = self.clean_length[k] if self.transactions.ordered[k] == LIST else version - 1
        writers = {self.transactions.writers[base + index] for index in range(begin, version)}
        if UNWRITTEN in writers:
            self.problems.extend((Problem.UNWRITTEN, t, step))
        if any(writer >= 0 and writer != t and not self.happened[writer] for writer in writers):
            self.problems.extend((Problem.ABORTED, t, step))

    def _link(self, readers: list[int], writers: list[int], node_count: int) -> int:
        """Add `rw` edges from all readers to all writers, and return the new node count.

        To keep the edge count linear, they pass through a transaction that is in both groups, or through a new hub.
        """
        source, target = self.rw_edges
        if len(writers) == 1 or len(readers) <= 1:
            pairs = [(reader, writer) for reader in readers for writer in writers if reader != writer]
        else:
            # The next free node number, `node_count`, becomes the hub if one is needed.
            via = min(set(readers).intersection(writers), default=node_count)
            pairs = [(reader, via) for reader in readers if reader != via]
            pairs += [(via, writer) for writer in writers if writer != via]
            node_count += via == node_count
        source += [reader for reader, _ in pairs]
        target += [writer for _, writer in pairs]
        return node_count


def _sorted(problems: array[int]) -> array[int]:
    """The problems by kind, then by transaction."""
    triples = sorted(zip(problems[::3], problems[1::3], problems[2::3], strict=True))
    return array("i", [number for triple in triples for number in triple])


def _happened(transactions: Transactions) -> array[int]:
    """Mark the transactions that took effect: the acknowledged ones, and indeterminate ones whose writes were read."""
    happened = array("B", [outcome == OK for outcome in transactions.outcome])
    if INFO not in transactions.outcome:
        return happened

    # A list has versions only for elements that were read. For a register, the reads must be looked up.
    for k, (first, last) in enumerate(pairwise(transactions.versions)):
        if transactions.ordered[k] != LIST:
            continue
        for writer in transactions.writers[first:last]:
            if writer >= 0 and transactions.outcome[writer] == INFO:
                happened[writer] = 1
    for kind, k, version in zip(transactions.kind, transactions.key, transactions.place, strict=True):
        if kind == READ and version > 0 and transactions.ordered[k] != LIST:
            writer = transactions.writers[transactions.versions[k] + version - 1]
            if writer >= 0 and transactions.outcome[writer] == INFO:
                happened[writer] = 1
    return happened
