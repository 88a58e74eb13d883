"""Proves a weaker level by finding a linearization, which is much faster than checking the level itself.

The linearizations of all keys merge into one order that respects the listed order of calls and returns (Herlihy & Wing,
"Linearizability", TOPLAS 1990, theorem 1). If each process waited for its responses, that order respects process order
too. It then proves sequential consistency, and so every weaker level, whatever the initial or repeated values.

- The listed order need not be the true one, so the proof also holds for rounded times, and for files without times.
- Equal timestamps stay as listed. The linearizability checker would reorder them for each key separately, and such
  orders need not merge.
- An operation with an unknown outcome follows the earlier ones of its process and precedes none, in both orders.
- The proof covers the sessions that `rejoin_sessions` restores, because these have no overlapping operations.

A history that is not linearizable may still satisfy the level, so a failed attempt says nothing.
"""

from dataclasses import replace
from typing import Final

from splitbrain.histories.column_functions import first_overlap
from splitbrain.histories.history import History

from ..checker import Budget, stages
from ..linearizability import linearizable
from ..models.model import Model
from ..self_overlaps import self_overlaps

BASE_CONFIGURATIONS: Final = 100_000
CONFIGURATIONS_PER_OPERATION: Final = 4
"""The attempt's limit on the configurations of each key: a base, plus an allowance per operation of the history."""

MIN_SECONDS: Final = 2.0
"""The attempt gets a tenth of the time limit, or this much if that is more. It never gets more than half."""


def is_proven_by_linearization(model: Model, history: History, budget: Budget) -> bool:
    """Return whether a short search finds a linearization that respects the order of each process."""
    if not _processes_wait(history):
        return False
    listed = History().with_operations(history) if history.coarse else history
    # Only the first stage is needed. The later ones look for counterexamples.
    return bool(next(stages(linearizable(model), listed, _share_of(budget, len(history)))))


def _processes_wait(history: History) -> bool:
    """Return whether each operation was called after the earlier successful ones of its process had returned."""
    columns = history.columns
    # The native test is faster, but also objects if a process continues after an unknown outcome.
    if first_overlap(columns.process, columns.call, columns.return_) is None:
        return True
    return not any(self_overlaps(history, client_of={}))


def _share_of(budget: Budget, operations: int) -> Budget:
    configurations = BASE_CONFIGURATIONS + CONFIGURATIONS_PER_OPERATION * operations
    seconds = budget.seconds and min(max(budget.seconds / 10, MIN_SECONDS), budget.seconds / 2)
    return replace(budget, seconds=seconds, configurations=min(configurations, budget.configurations or configurations))
