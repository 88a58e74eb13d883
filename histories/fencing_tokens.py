"""Decides whether `acquire → 0` beside `acquire → 1` is a rejection or the first fencing token."""

from collections.abc import Iterable, Mapping

from .operation import Operation, Value


def tokens_start_at_zero(operations: Iterable[Operation], kinds: Mapping[str, str]) -> bool:
    """Return whether no lock returns a number twice, and a client that received 0 releases the lock next.

    `kinds` maps recorded operation names to `acquire` and `release`, where they differ.
    """
    issued: set[tuple[Value, Value]] = set()
    last_result: dict[tuple[int, Value], Value] = {}
    is_zero_released = False
    for operation in operations:
        kind = kinds.get(operation.f, operation.f)
        holder = operation.process, operation.key
        if kind == "acquire" and type(operation.output) is int:
            if (operation.key, operation.output) in issued:
                return False
            issued.add((operation.key, operation.output))
            last_result[holder] = operation.output
        elif kind == "release" and operation.outcome != "fail" and operation.output != 0:
            is_zero_released |= last_result.get(holder) == 0
    return is_zero_released
