"""Checks whether real time allows the order that responses force on groups of operations.

For example, a set's results [1] and [1, 2] force four *layers*: `add 1`, the reads of [1], `add 2`, the reads of [1,
2]. The order within a layer is free. With *blocks* it is the reverse: only the order between them is free.
"""

from collections.abc import Iterable, Sequence
from math import inf
from operator import attrgetter

from msgspec import Struct

from splitbrain.histories.operation import Operation

call_of = attrgetter("call")


def end_of(operation: Operation) -> float:
    """Return the operation's return position, or infinity if it is pending."""
    return inf if operation.return_ is None else operation.return_


def by_call(operations: Iterable[Operation]) -> list[Operation]:
    """Sort by call. This order always respects real time."""
    return sorted(operations, key=call_of)


def first_disorder(layers: Iterable[Sequence[Operation]]) -> tuple[Operation, Operation] | None:
    """Return the first pair (a, b) in which a returned before b was called, although b is in an earlier layer.

    Return None if concatenating the layers, each in call order, respects real time.
    """
    latest: Operation | None = None
    for layer in layers:
        for operation in layer:
            if latest is not None and operation.return_ is not None and operation.return_ < latest.call:
                return operation, latest
        for operation in layer:
            if latest is None or operation.call > latest.call:
                latest = operation
    return None


class Block(Struct, frozen=True):
    """Operations that must be linearized contiguously, in this order.

    `first` is their earliest return (-1 for the initial state's block), and `last` is their latest call. If first <
    last, the block is *forward* and occupies that whole interval. Otherwise it is *backward*, and needs only one
    instant between the two.
    """

    operations: tuple[Operation, ...]
    first: float
    last: float

    @classmethod
    def of(cls, operations: Iterable[Operation], first: float = inf) -> Block:
        """Create a block from ordered operations. It begins no later than `first`."""
        ordered = tuple(operations)
        return cls(ordered, min(first, min(map(end_of, ordered))), max(map(call_of, ordered)))

    @property
    def endpoints(self) -> tuple[Operation, ...]:
        """The operation that returned first, and the one that was called last."""
        return min(self.operations, key=end_of), max(self.operations, key=call_of)


class BlockConflict(Struct, frozen=True):
    """Two blocks that must occupy the same instant."""

    one: Block
    other: Block


def arrange(blocks: Iterable[Block]) -> tuple[Operation, ...] | BlockConflict:
    """Concatenate the blocks into a linearization, or return two blocks that conflict.

    Two forward blocks conflict if they overlap, and a backward block conflicts with a forward one that contains it. See
    Gibbons & Korach, "Testing shared memories" (SIAM J. Comput. 1997), section 4.
    """
    order: list[Operation] = []
    deferred: list[Block] = []  # Backward blocks that begin inside `forward`, and can follow it.
    forward: Block | None = None
    for block in sorted(blocks, key=lambda block: (min(block.first, block.last), block.first)):
        if forward is None or min(block.first, block.last) >= forward.last:
            for backward in deferred:
                order += backward.operations
            deferred.clear()
            if block.first < block.last:
                forward = block
            order += block.operations
        elif block.first < block.last or block.first < forward.last:
            return BlockConflict(forward, block)
        else:
            deferred.append(block)
    return (*order, *(operation for backward in deferred for operation in backward.operations))
