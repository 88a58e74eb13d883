"""Anomalies of single reads and writes, which do not depend on the order of transactions."""

from enum import IntEnum
from typing import Final


class Problem(IntEnum):
    """The anomaly in a step. Only AMBIGUOUS, a value that was written twice, is not a violation."""

    AMBIGUOUS = 0
    UNWRITTEN = 1
    ABORTED = 2
    INTERMEDIATE = 3
    INCOMPATIBLE = 4
    DUPLICATE = 5
    FUTURE = 6
    INTERNAL = 7
    MISPLACED = 8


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
