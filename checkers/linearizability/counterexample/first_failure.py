"""Finds the operation at whose return a history stopped being linearizable: the *culprit*."""

from collections.abc import Sequence
from typing import Final

from splitbrain.histories.operation import Operation

from ...models.model import Model
from ..engines import kernel, timeouts
from ..engines.columns import RegisterColumns, TooManyStatesError
from ..engines.meter import LimitReachedError, Limits
from ..engines.search_result import ALL_RULES, PruningRule

BASE_CONFIGURATIONS: Final = 50_000
CONFIGURATIONS_PER_OPERATION: Final = 12
"""The configuration limit of the search for the culprit: a base, plus an allowance per operation."""


def culprit_of(model: Model, operations: Sequence[Operation], limits: Limits) -> Operation | None:
    """Return the culprit among the relevant operations of one object.

    If the search reaches a limit, return the operation at which it stopped, if any. Return None if the operations are
    linearizable.
    """
    try:
        row = culprit_row(kernel.columns_of(model, operations, limits), limits)
    except TooManyStatesError, LimitReachedError:
        return None
    return None if row is None else operations[row]


def culprit_row(columns: kernel.AnyColumns, limits: Limits) -> int | None:
    """Like `culprit_of`, but return a row of the columns. May raise TooManyStatesError or LimitReachedError."""
    # The LIVE rule looks ahead to later reads, so with it the search could fail before it reaches the culprit.
    result = kernel.search(columns, limits, ALL_RULES & ~PruningRule.LIVE)
    # The search gave up. One that only counts the timed-out updates may still locate the violation.
    if result.valid is None and isinstance(columns, RegisterColumns):
        refuted_at = timeouts.refuted_at(columns, limits)
        if refuted_at is not None:
            return refuted_at
    return None if result.valid else result.operation
