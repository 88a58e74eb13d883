"""A lock with owners, decided in about linear time.

The operations of one process are ordered, so each acquire belongs to the next release of that process. The process
holds the lock at least from the return of the acquire to the call of the release. The history is linearizable exactly
if these periods do not overlap.
"""

from collections.abc import Iterable, Sequence
from itertools import chain, pairwise

from splitbrain.histories.operation import Operation

from ....models.model import Model
from ..engine import Conflict, InapplicableError, Solution, specialist
from .group_order import by_call, end_of


@specialist
def decide(model: Model, operations: Sequence[Operation]) -> Solution:
    """Return a linearization or a conflict.

    Raise InapplicableError if the lock is initially held, or if a process has concurrent operations.
    """
    if model.initial is not None:
        raise InapplicableError("the lock is initially held")
    processes: dict[int, list[Operation]] = {}
    for operation in by_call(operations):
        processes.setdefault(operation.process, []).append(operation)
    periods: list[tuple[Operation, ...]] = []
    for process, own in processes.items():
        if any(not before.precedes(after) for before, after in pairwise(own)):
            raise InapplicableError(f"process {process} has concurrent operations")
        own_periods = _periods(own)
        if isinstance(own_periods, Conflict):
            return own_periods
        periods += own_periods
    periods.sort(key=lambda period: end_of(period[0]))
    for before, after in pairwise(periods):
        # A period is (acquire, release), or (acquire,) if the lock was never released.
        if len(before) == 1 or end_of(after[0]) < before[1].call:
            return Conflict("two owners", (*before, *after))
    return tuple(operation for period in periods for operation in period)


def _periods(operations: Iterable[Operation]) -> list[tuple[Operation, ...]] | Conflict:
    """Pair each acquire of one process with its release, if any. Return a conflict if they do not alternate."""
    periods: list[tuple[Operation, ...]] = []
    held: Operation | None = None
    for operation in operations:
        # Only a process's last operation can have timed out (no `return_`). Assume that such a release took effect and
        # such an acquire did not, because a free lock blocks no other process.
        if operation.f == "acquire" and held is None and operation.return_ is not None:
            held = operation
        elif operation.f == "release" and held is not None:
            periods.append((held, operation))
            held = None
        elif operation.return_ is not None:
            if held is None:
                return Conflict("released without being held", (*chain(*periods[-1:]), operation))
            return Conflict("acquired twice", (held, operation))
    return [*periods, (held,)] if held is not None else periods
