"""The proof that a history violates an isolation level.

It refers to transactions by number. `anomalies.py:anomaly_of` turns it into a named anomaly with keys and values.
"""

from collections.abc import Mapping

from msgspec import Struct

from splitbrain.histories.transactions.problems import Problem

lazy from .anomalies import Anomaly


class Violation(Struct, frozen=True):
    """Why a level is violated. Exactly one of `problem`, `cycle`, `tangle` and `anomaly` is set.

    For example, if transaction 5 saw one write of transaction 3 but missed another, the violation is
    `Violation(cycle=(3, 5), missed=(False, True), by_visibility=True)`.
    """

    # A result that is wrong in any order, such as a read of an aborted write: (type, transaction, step index). For
    # DUPLICATE, the last number is the key.
    problem: tuple[Problem, int, int] | None = None
    cycle: tuple[int, ...] = ()  # Each transaction must precede the next, and the last must precede the first.
    missed: tuple[bool, ...] = ()  # Whether each one missed a write of the next. If empty, any dependency will do.
    by_visibility: bool = False  # Each one sees the previous one, and the last misses a write of the first.
    proof_paths: Mapping[tuple[int, int], tuple[int, ...]] = {}
    """For each inferred edge (A, B) of the cycle, the path that proves it.

    If A missed a write of B, the path leads from the writer that A read to B. Otherwise it leads from A to a reader of
    B.
    """
    tangle: tuple[int, ...] = ()  # Transactions that violate `level` in every order of their writes.
    level: str = ""
    anomaly: "Anomaly | None" = None  # noqa: UP037
    """The anomaly, if the search has named it itself."""
