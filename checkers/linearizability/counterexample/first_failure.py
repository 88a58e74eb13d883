"""Finds the operation at whose return a history stopped being linearizable."""

from collections.abc import Sequence
from typing import Final

from splitbrain.histories.operation import Operation

from ...models.model import Model
from ..engines import kernel, timeouts
from ..engines.columns import RegisterColumns, TooManyStatesError
from ..engines.meter import LimitReachedError, Limits
from ..engines.search_result import ALL_RULES, PruningRule

CONFIGURATIONS: Final = 50_000
PER_OPERATION: Final = 12
"""How many configurations it takes at most to find it, and how many more for each operation."""


def culprit_of(model: Model, operations: Sequence[Operation], limits: Limits) -> Operation | None:
    """The operation at whose return relevant operations of one object are no longer linearizable.

    Where that could not be found out within the limits, the one that the search had come to; None if they are
    linearizable, or it had not come to any.
    """
    try:
        found = culprit_at(kernel.columns_of(model, operations, limits), limits)
    except (TooManyStatesError, LimitReachedError):
        return None
    return None if found is None else operations[found]


def culprit_at(columns: kernel.AnyColumns, limits: Limits) -> int | None:
    """The number of that operation in the columns. Raises TooManyStatesError and LimitReachedError."""
    answer = kernel.search(columns, limits, ALL_RULES & ~PruningRule.LIVE)
    if answer.valid is None and isinstance(columns, RegisterColumns):
        refuted_at = timeouts.refuted_at(columns, limits)
        if refuted_at is not None:
            return refuted_at
    return None if answer.valid else answer.operation
