"""The result and statistics of a check."""

from dataclasses import dataclass, field
from typing import ClassVar


@dataclass(frozen=True, slots=True)
class Statistics:
    """The work that a check did. It is deterministic unless the check timed out.

    Attributes:
        steps: The number of calls of the model's step, across all partitions.
        configurations: The largest number of configurations (linearized operations and state) cached at once.
        deepest: The most operations linearized in `partition`, or in any partition if that is None.
        partition: The first illegal partition, or otherwise the first undecided one. None if all are legal.
    """

    steps: int = 0
    configurations: int = 0
    deepest: int = 0
    partition: int | None = None


@dataclass(frozen=True)
class CheckResult:
    """`CheckResult.OK`, `CheckResult.ILLEGAL` or `CheckResult.UNKNOWN`.

    Compare with `==`, which looks at the name only: an UNKNOWN returned by a check also carries a one-line `reason` and
    `statistics`, so it equals CheckResult.UNKNOWN without being that object. OK is true, ILLEGAL is false; UNKNOWN is
    neither: testing its truth raises TypeError, so that no assertion passes on it.
    """

    name: str
    reason: str | None = field(default=None, compare=False)
    statistics: Statistics | None = field(default=None, compare=False)
    timed_out: bool = field(default=False, compare=False, repr=False)
    """Whether the result is UNKNOWN because of the timeout, and not because of another limit."""

    OK: ClassVar[CheckResult]
    ILLEGAL: ClassVar[CheckResult]
    UNKNOWN: ClassVar[CheckResult]

    def __bool__(self) -> bool:
        if self == CheckResult.UNKNOWN:
            why = f" ({self.reason})" if self.reason else ""
            raise TypeError(f"the result is Unknown{why}, neither true nor false: compare it with CheckResult.OK")
        return self == CheckResult.OK

    def __str__(self) -> str:
        return self.name


CheckResult.OK = CheckResult("Ok")
CheckResult.ILLEGAL = CheckResult("Illegal")
CheckResult.UNKNOWN = CheckResult("Unknown")
