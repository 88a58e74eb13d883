"""Derives the value of a key from an operation, for the operations of the bundled models.

Anomaly messages are verified with these functions, so they are conservative: an unrecognized operation may have written
any value, and has observed none.

A `cas` has the input `(expected, new)`. Its output is True, or on a mismatch False or the value that it found. For a
successful `cas 3 → 4`, the *observed* value is 3, and the *attempted* and *stored* values are 4. After a timeout, it
has only the attempted value.
"""

from collections.abc import Collection, Iterable
from typing import Final
lazy from json import dumps

from msgspec import Struct

from splitbrain.histories.operation import Operation, Value

WRITERS: Final = frozenset({"write", "put"})
READS: Final = frozenset({"read", "get"})


class KnownValue(Struct, frozen=True):
    """A value that an operation read or wrote. The wrapper distinguishes a null value from no value."""

    value: Value


def refused(operation: Operation) -> bool:
    """Return whether the system reported that the operation had no effect: a `fail`, or a compare-and-set mismatch."""
    if operation.outcome == "fail":
        return True
    return operation.f == "cas" and operation.outcome == "ok" and operation.output is not True


def installs(operation: Operation, value: Value) -> bool:
    """Return whether the operation, if it takes effect, may set its key to `value`."""
    if operation.f in READS:
        return False
    if operation.f in WRITERS:
        return value in (operation.input, _next_version(operation))
    if operation.f == "cas" and isinstance(operation.input, tuple) and len(operation.input) == 2:
        return operation.input[1] == value
    if operation.f == "append" and isinstance(operation.input, str) and isinstance(value, str):
        return value.endswith(operation.input)
    return True


def _next_version(operation: Operation) -> Value:
    """Return `(value, version + 1)` for a versioned put, and the input for any other write."""
    match operation.input:
        case (value, int(version)) if operation.f == "put":
            return (value, version + 1)
    return operation.input


def attempted_value(operation: Operation) -> KnownValue | None:
    """Return the value that a write, put or compare-and-set tried to store. Return None for other operations."""
    if operation.f in WRITERS:
        return KnownValue(operation.input)
    if operation.f == "cas" and isinstance(operation.input, tuple) and len(operation.input) == 2:
        return KnownValue(operation.input[1])
    return None


def observed_value(operation: Operation) -> KnownValue | None:
    """Return the value that the operation observed, or None if it proves no value."""
    if operation.outcome != "ok":
        return None
    if operation.f in READS:
        return KnownValue(operation.output)
    if operation.f == "cas" and isinstance(operation.input, tuple) and len(operation.input) == 2:
        if operation.output is True:
            return KnownValue(operation.input[0])
        return None if operation.output in (False, None) else KnownValue(operation.output)
    if operation.f == "append" and isinstance(operation.output, str):
        return KnownValue(operation.output)
    return None


def stored_value(operation: Operation) -> KnownValue | None:
    """Return the value that an acknowledged operation stored, or None if it stored none or the value is unknown."""
    if operation.outcome != "ok" or refused(operation):
        return None
    if operation.f in WRITERS:
        return None if operation.output is False else KnownValue(operation.input)  # A versioned put may miss.
    if operation.f == "cas" and isinstance(operation.input, tuple) and len(operation.input) == 2:
        return KnownValue(operation.input[1])
    if operation.f == "append" and isinstance(operation.output, str):
        return KnownValue(operation.output)
    return None


def expected_base(append: Operation, allowed: Collection[str], operations: Iterable[Operation]) -> Operation | None:
    """Return the last acknowledged write whose value the append could have extended, but did not.

    `allowed` has the append's valid responses, as JSON. If `append "b"` returned "b" instead of "ab", the result is the
    write that left "a".
    """
    if append.f != "append" or not isinstance(append.input, str) or not isinstance(append.output, str):
        return None
    base = None
    for write in operations:
        stored = stored_value(write) if write.key == append.key and write.precedes(append) else None
        if stored is None or not isinstance(stored.value, str) or append.output.startswith(stored.value):
            continue
        if dumps(stored.value + append.input, ensure_ascii=False) in allowed:
            base = write
    return base


def can_be_composed(value: str, operations: Iterable[Operation], once: str | None = None) -> bool:
    """Return whether some puts and appends among `operations` could produce `value`.

    Each may be used any number of times, and in any order, except that `once` is appended at most once.
    """
    puts = {""}
    pieces = set()
    for operation in operations:
        if operation.f in WRITERS and isinstance(operation.input, str):
            puts.add(operation.input)
        elif operation.f == "append" and isinstance(operation.input, str):
            pieces.add(operation.input)
        elif operation.f not in READS:
            return True
    lengths = sorted({len(piece) for piece in pieces} - {0})
    # The prefixes that can be produced, as (length, whether `once` was used).
    reached = {(len(put), False) for put in puts if value.startswith(put)}
    for position in range(len(value)):
        for used in (False, True):
            if (position, used) in reached:
                for length in lengths:
                    piece = value[position : position + length]
                    if piece in pieces and not (used and piece == once):
                        reached.add((position + length, used or piece == once))
    return (len(value), False) in reached or (len(value), True) in reached
