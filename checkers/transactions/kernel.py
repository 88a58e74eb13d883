"""Dispatches the expensive functions to native code if it was built, or to their Python equivalents.

The environment variable SPLITBRAIN_KERNEL=python disables native code.
"""

from array import array
from itertools import pairwise
from typing import Any

from splitbrain.histories.transactions.columns import Transactions
from splitbrain.support import native

from ..time_limit import TooLongError
from . import dependencies as finding
from . import precedence, visibility
from .dependencies import Dependencies, Edges
from .precedence import Graph

try:
    from ._native import _transactions
except ImportError:
    NATIVE = False
else:
    NATIVE = native.ENABLED
"""Whether native code is used."""


def dependencies(transactions: Transactions) -> Dependencies:
    """Find the dependency edges between transactions."""
    if not NATIVE:
        return finding.dependencies(transactions)
    # Arrays arrive as bytes. `edges` is three (sources, targets) pairs, and `ends` splits `unread` into its groups.
    nodes, happened, *edges, problems, unread, ends = _transactions.dependencies(_column_arguments(transactions))
    writes, reads, overwrites = (Edges(*map(_to_array, edges[offset : offset + 2])) for offset in (0, 2, 4))
    groups = _to_array(unread)
    return Dependencies(
        nodes,
        array("B", happened),
        writes,
        reads,
        overwrites,
        problems=_to_array(problems),
        unread=[list(groups[begin:end]) for begin, end in pairwise((0, *_to_array(ends)))],
    )


def schedule(graph: Graph) -> array[int] | None:
    """Return the commit nodes that are forced past their transaction's return, or None if there is a cycle."""
    if not NATIVE:
        return precedence.schedule(graph)
    late = _transactions.schedule(*_graph_arguments(graph))
    return None if late is None else _to_array(late)


def short_cycle(graph: Graph) -> array[int]:
    """A short cycle; empty if there is none."""
    return (
        _to_array(_transactions.cycle(_graph_arguments(graph), precedence.MAX_STEPS))
        if NATIVE
        else precedence.cycle(graph)
    )


def overtaking(graph: Graph, late: array[int]) -> array[int]:
    """Return a short path that contradicts real time: its last transaction returned before its first was called."""
    if not NATIVE:
        return precedence.overtaking(graph, late)
    return _to_array(_transactions.overtaking(_graph_arguments(graph), late, precedence.MAX_STEPS))


def chronological(graph: Graph, return_: array[int]) -> array[int]:
    """Sort the transactions topologically by the acyclic `before` edges, staying close to return order."""
    if not NATIVE:
        return precedence.chronological(graph, return_)
    return _to_array(_transactions.chronological(_graph_arguments(graph), return_))


def missed(
    transactions: Transactions, found: Dependencies, order: array[int], previous: array[int], *, closed: bool
) -> array[int]:
    """Return a path in which each transaction sees the previous one, but the last misses a write of the first.

    The path is empty if there is no violation. Raise TooLongError at the step limit.

    `order` is a topological order, and `previous` has each transaction's predecessor in its process. With `closed`,
    visibility is transitive.
    """
    if not NATIVE:
        return array("i", visibility.Visibility(transactions, found, order, previous, closed=closed).missed())
    path = _transactions.missed(
        _column_arguments(transactions), found.happened, order, previous, closed, visibility.MAX_STEPS
    )
    if path is None:
        raise TooLongError
    return _to_array(path)


def _column_arguments(columns: Transactions) -> tuple[Any, ...]:
    """Return the columns in the order in which _native/binding.cpp reads them."""
    return (
        *(columns.process, columns.outcome, columns.call, columns.return_, columns.first, columns.last),
        *(columns.kind, columns.key, columns.place, columns.versions, columns.writers, columns.ordered, columns.odd),
    )


def _graph_arguments(graph: Graph) -> tuple[Any, ...]:
    edges = (graph.overwrites, *graph.before)
    flat = tuple(column for each in edges for column in (each.source, each.target))
    return graph.transactions, graph.nodes, graph.split, graph.call, graph.return_, flat


def _to_array(column: bytes) -> array[int]:
    return array("i", column)
