"""Anomalies of single reads and writes, which do not depend on the order of transactions."""

from enum import IntEnum
from typing import Final


class Problem(IntEnum):
    """The anomaly in a step. Only AMBIGUOUS, a value that was written twice, is not a violation."""

    AMBIGUOUS = 0
    UNWRITTEN = 1  # A read of a value that was never written.
    ABORTED = 2  # A read of an aborted transaction's write.
    INTERMEDIATE = 3  # A read of a write that was not its transaction's last one to the key.
    INCOMPATIBLE = 4  # Two reads of a list, neither of which is a prefix of the other.
    DUPLICATE = 5  # An element that was appended once occurs twice.
    FUTURE = 6  # A read of the transaction's own later write.
    INTERNAL = 7  # A read that contradicts the transaction's earlier steps.
    MISPLACED = 8  # A transaction's appends were read in a different order.


NAMES: Final = {
    Problem.AMBIGUOUS: "value written twice",
    Problem.UNWRITTEN: "value nobody wrote",
    Problem.ABORTED: "G1a",
    Problem.INTERMEDIATE: "G1b",
    Problem.INCOMPATIBLE: "incompatible order",
    Problem.DUPLICATE: "duplicate elements",
    Problem.FUTURE: "future read",
    Problem.INTERNAL: "internal",
    Problem.MISPLACED: "incompatible order",
}
"""The display names, following Adya and Elle where they have one."""

COMMON_NAMES: Final = {Problem.ABORTED: "aborted read", Problem.INTERMEDIATE: "intermediate read"}

WEAKEST_FORBIDDING_LEVEL: Final = {
    Problem.UNWRITTEN: "read-uncommitted",
    Problem.DUPLICATE: "read-uncommitted",
    Problem.MISPLACED: "read-uncommitted",
    Problem.INCOMPATIBLE: "read-committed",
    Problem.ABORTED: "read-committed",
    Problem.INTERMEDIATE: "read-committed",
    Problem.FUTURE: "read-committed",
    Problem.INTERNAL: "read-atomic",
}
"""The weakest level that forbids each."""
