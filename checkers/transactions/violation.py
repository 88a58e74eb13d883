"""The proof that a history violates an isolation level.

It refers to transactions by number. `anomalies.py:anomaly_of` turns it into a named anomaly with keys and values.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from msgspec import Struct

from splitbrain.histories.transactions.problems import Problem

if TYPE_CHECKING:
    from .anomalies import Anomaly


class Violation(Struct, frozen=True):
    """Why a level is violated: a `problem` with one step, a `cycle` of transactions, or a `tangle`.

    `missed` says for each transaction of the cycle whether it missed a write of the next; if empty, any edge will do.
    With `by_visibility`, each transaction sees the one before it, and the last one misses a write of the first.
    """

    # (problem, transaction, step); for DUPLICATE, a key instead of a step
    problem: tuple[Problem, int, int] | None = None
    cycle: tuple[int, ...] = ()
    missed: tuple[bool, ...] = ()
    by_visibility: bool = False
    proof_paths: Mapping[tuple[int, int], tuple[int, ...]] = {}
    """For each inferred edge (A, B) of the cycle, the path that proves it.

    If A missed a write of B, the path leads from the writer that A read to B. Otherwise it leads from A to a reader of
    B.
    """
    tangle: tuple[int, ...] = ()
    level: str = ""
    """A tangle is a set of transactions that violates this level in every order of its writes."""
    anomaly: "Anomaly | None" = None
    """The anomaly, if the search has named it itself."""
