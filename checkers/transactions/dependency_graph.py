"""Exports transaction dependencies as a networkx graph for custom analysis. No check loads this module."""

from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise

import networkx as nx

from splitbrain.histories.argument_errors import argument_error, conversion_advice
from splitbrain.histories.history import History
from splitbrain.histories.transactions.columns import LIST, OK, READ, Transactions
from splitbrain.histories.transactions.open_reads import INITIAL

from .anomalies import RW, WR, WW
from .dependencies import Dependencies
from .kernel import dependencies
from .registers import Registers
from .steps import transactions_of

type _Edge = tuple[int, int, str, int]
"""Two transactions, the kind of their dependency, and the number of its key."""


def dependency_graph(history: History) -> "nx.MultiDiGraph[int]":  # noqa: UP037 (It is generic only for type checkers.)
    """The transactions that took effect, with their `ww`, `wr` and `rw` dependencies (Adya 1999).

    A node is the index of a transaction in the history, and has its `process`, `outcome` and `steps`. Two nodes have at
    most one edge of each `kind`, which is also the edge's key in networkx. Its `keys` are the database keys that cause
    the dependency.

    A cycle proves that the history is not serializable. The graph contains only the write orders that the history
    reveals, so an acyclic graph does not prove serializability. Raises HistoryError if the operations are not
    transactions.
    """
    if not isinstance(history, History):
        raise argument_error("dependency_graph() takes a History", history, conversion_advice(history))
    transactions = transactions_of(history)
    found = dependencies(transactions)
    rows = transactions.rows
    graph: nx.MultiDiGraph[int] = nx.MultiDiGraph()
    for t, operation in enumerate(history.at(rows)):
        if found.happened[t]:
            steps = tuple(transactions.steps_of(t))
            graph.add_node(rows[t], process=operation.process, outcome=str(operation.outcome), steps=steps)
    keys_by_edge: dict[tuple[int, int, str], set[int]] = defaultdict(set)
    for a, b, kind, k in (*_list_edges(transactions, found), *_register_edges(transactions, found)):
        # A negative number is the initial state or an unknown writer.
        if a != b and min(a, b) >= 0 and found.happened[a] and found.happened[b]:
            keys_by_edge[a, b, kind].add(k)
    for (a, b, kind), keys in sorted(keys_by_edge.items()):
        graph.add_edge(rows[a], rows[b], kind, kind=kind, keys=tuple(map(transactions.key_named, sorted(keys))))
    return graph


def _list_edges(transactions: Transactions, found: Dependencies) -> Iterator[_Edge]:
    """The `wr` edges of all keys, and the other edges of lists.

    The checker keeps fewer edges with the same cycles, and does not keep their keys.
    """
    # `writers[k][v - 1]` wrote version v of key k. A step's version (`place`) is 0 for a read of the initial state and
    # for an append that was never read. Such appends follow the last version that was read.
    writers = [transactions.writers[first:last] for first, last in pairwise(transactions.versions)]
    unread: dict[int, set[int]] = defaultdict(set)
    reads = []
    for t in range(len(transactions)):
        for step in range(transactions.first[t], transactions.last[t]):
            k, version = transactions.key[step], transactions.place[step]
            if transactions.kind[step] != READ and not version:
                unread[k].add(t)
            elif transactions.kind[step] == READ and version >= 0 and transactions.outcome[t] == OK:
                reads.append((t, k, version))
    for t, k, version in reads:
        if version:
            yield writers[k][version - 1], t, WR, k
        if transactions.ordered[k] == LIST:
            yield from ((t, later, RW, k) for later in writers[k][version : version + 1] or unread[k])
    for k, key_writers in enumerate(writers):
        if transactions.ordered[k] == LIST:
            order = [t for t in key_writers if t >= 0 and found.happened[t]]
            yield from ((a, b, WW, k) for a, b in pairwise(order))
            yield from ((last, later, WW, k) for last in order[-1:] for later in unread[k])


def _register_edges(transactions: Transactions, found: Dependencies) -> Iterator[_Edge]:
    """Yield register edges. A write follows the initial value, its transaction's read, and lower reported versions."""
    registers = Registers(transactions, found)
    orders = [*registers.reported]
    orders += [(k, INITIAL, t) for k, writers in registers.writers.items() for t in writers]
    orders += [
        (read.key, read.writer, read.reader)
        for read in registers.reads
        if read.reader in registers.writers.get(read.key, ())
    ]
    for k, first, second in orders:
        yield first, second, WW, k
        yield from ((reader, second, RW, k) for reader in registers.readers.get((k, first), ()))
