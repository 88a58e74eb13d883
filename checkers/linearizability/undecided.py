"""Advice for an object that the checker could not decide, from the properties of its operations."""

from collections.abc import Iterator, Sequence
from itertools import accumulate

from splitbrain.histories.operation import Operation
from splitbrain.support.advice import spelled

from ..models.model import ANY, Model
from ..models.step_kinds import kind_of
from ..models.values import canonical
from .engines.meter import StopReason
from .prepare import relevant

_FAST_IF_UNIQUE = ("string", "set", "queue", "bag", "stack", "priority-queue")


def advice_for(model: Model, operations: Sequence[Operation], limit: StopReason) -> str:
    """Suggest how to get a verdict after the check reached this limit."""
    resource = "memory" if limit is StopReason.MEMORY else "time"
    raise_limit = "increase --max-states" if limit is StopReason.CONFIGURATIONS else f"give the check more {resource}"
    return ", or ".join((raise_limit, *_remedies(model, relevant(model, operations))))


def _remedies(model: Model, operations: Sequence[Operation]) -> Iterator[str]:
    if kind_of(model) == "counter":
        yield f"check only the bounds of each read with {spelled('model', 'counter-bounds')}"
    if _repeats_values(model, operations):
        yield "test with unique values"
    if model.is_own and model.is_read is Model.is_read:  # A user's model that still has the default.
        yield "mark the model's read-only operations with `is_read`"
    if timeouts := sum(operation.return_ is None for operation in operations):
        yield f"test with fewer timeouts (now {timeouts:,})"
    if (concurrent := _max_concurrency(operations)) > 2:
        yield f"test with fewer clients on one key (now {concurrent:,} at once)"


def _max_concurrency(operations: Sequence[Operation]) -> int:
    """Return the largest number of completed operations that were open at once."""
    changes: list[tuple[int, int]] = []
    for operation in operations:
        if operation.return_ is not None:
            changes += (operation.call, 1), (operation.return_, -1)
    return max(accumulate(change for _, change in sorted(changes)), default=0)


def _repeats_values(model: Model, operations: Sequence[Operation]) -> bool:
    """Return whether a value is written twice, and the model has a fast engine for unique values."""
    written = []
    if model.access is not None:  # A register. An operation that writes nothing has ANY.
        written = [value for operation in operations if (value := model.access(operation).writes) is not ANY]
    elif kind_of(model) in _FAST_IF_UNIQUE:
        written = [canonical(operation.input) for operation in operations if operation.input is not None]
    return len(set(written)) < len(written)
