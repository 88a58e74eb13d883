"""Infers whether timestamps are rounded. Measured times are, but handwritten ones are exact.

This matters only if widening the intervals by the rounding error (see `mapping/rounding.py`) reorders events.
"""

from itertools import groupby
from typing import Any, Final

from ...field_mapping import field_option
from ..mapping.layout import Layout, layout_of
from ..mapping.rounding import TIMES, Rounding, clients_of, rounding_of, widened
from ..rows.table import Table
from ..rows.time_order import in_time_order
from .builder import MappingBuilder

MIN_MEASURED_OPERATIONS: Final = 50
"""With at least this many operations, times that have a unit are assumed to be measured, not handwritten."""


def infer_rounding(builder: MappingBuilder, table: Table) -> None:
    """Assign the meaning `rounded`, and ask if the times may be exact. The client field must already be known."""
    mapping = builder.build()
    rounding = None if builder.is_user_specified("rounded") else rounding_of(mapping, table, builder.fields_for(*TIMES))
    if rounding is None:
        return
    layout = layout_of(mapping, table)
    clients = clients_of(mapping, table)
    if _order(clients, layout) != _order(clients, widened(layout, clients, rounding)):
        assume_rounding(builder, rounding, len(clients))


def assume_rounding(builder: MappingBuilder, rounding: Rounding, operation_count: int) -> None:
    """Record a rounding that reorders events, with a question unless it is certain."""
    # `slack_ns` is the largest error. Plain integers count as nanoseconds, and so have an error of at most 1.
    is_measured = operation_count >= MIN_MEASURED_OPERATIONS and rounding.slack_ns > 1
    builder.assign("rounded", *rounding.fields)
    if rounding.rests_on_zeros or not (rounding.is_evident or is_measured):
        choices = {"rounded": field_option("rounded", *rounding.fields), "exact": field_option("rounded")}
        builder.ask("whether the times are rounded", choices)


def _order(clients: list[Any], layout: Layout) -> list[list[int]]:
    """The events in groups of calls and groups of returns. The order inside a group means nothing."""
    events, _ = in_time_order(clients, layout.invoked, layout.completed)  # Returns are negative.
    return [sorted(group) for _, group in groupby(events, key=lambda event: event < 0)]
