"""Finds a write that a chain of successful compare-and-sets has skipped."""

from collections.abc import Sequence

from splitbrain.histories.operation import Operation

from ..formatting.implied_values import WRITERS, installs, observed_value, refused, stored_value
from .context import MAX_OBSERVERS


def skipped_write(
    cas: Operation, counterexample: Sequence[Operation], scope: Sequence[Operation]
) -> tuple[Operation, Operation] | None:
    """Return the start of the chain that ends in `cas`, and a write that was acknowledged between the two.

    For example, `write 2`, `cas 2 → 4` and `cas 4 → 5` form a chain if nothing else in `scope` writes 2 or 4. No other
    write fits between its first and last operation, even one that overlaps the operation in the middle.
    """
    # `stored_value` is None unless the write was acknowledged.
    writes = [op for op in counterexample if op.f in WRITERS and stored_value(op) and op.precedes(cas)]
    indexes = {op.index for op in counterexample}
    link = cas
    for _ in range(MAX_OBSERVERS):  # Walk backwards, each time to the only possible writer of the replaced value.
        if link.f != "cas" or refused(link) or (replaced := observed_value(link)) is None:
            break
        sources = [op for op in scope if installs(op, replaced.value) and not refused(op)]
        # That writer must be acknowledged, and part of the counterexample.
        if len(sources) != 1 or sources[0].index not in indexes or stored_value(sources[0]) is None:
            break
        (link,) = sources
        if skipped := [write for write in writes if link.precedes(write)]:
            return link, skipped[-1]
    return None
