from array import array
from collections.abc import Sequence
from typing import Any

# The columns of columns.Transactions from `process` to `odd`, without `standing`.
Columns = tuple[Sequence[int], ...]
# Transactions, nodes, whether it is split, calls and returns, then pairs of columns: `overwrites`, and all of `before`.
Graph = tuple[int, int, bool, array[int], array[int], tuple[array[int], ...]]

# Nodes; then as bytes: happened, writes, reads, overwrites (two each), problems, the groups of unread, and their ends.
def dependencies(columns: Columns, /) -> tuple[Any, ...]: ...

# None if there is a cycle.
def schedule(*graph: Any) -> bytes | None: ...
def cycle(graph: Graph, allowed: int, /) -> bytes: ...
def overtaking(graph: Graph, late: array[int], allowed: int, /) -> bytes: ...
def chronological(graph: Graph, returns: array[int], /) -> bytes: ...

# None if it took too long.
def missed(
    columns: Columns, happened: array[int], order: array[int], previous: array[int], closed: bool, allowed: int, /
) -> bytes | None: ...
