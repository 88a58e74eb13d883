"""Applies the laws to the checkers of weaker levels, which a correct history would otherwise never reach."""

from unittest.mock import patch

from splitbrain.checkers.consistency import checker
from splitbrain.checkers.consistency.linearizable_first import is_proven_by_linearization


def without_linearizing_registers():
    """Return a context manager. Other models keep the attempt, because their only alternative is a bounded search."""

    def attempt(model, history, budget):
        return model.access is None and is_proven_by_linearization(model, history, budget)

    return patch.object(checker, "is_proven_by_linearization", attempt)
