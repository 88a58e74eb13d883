"""A judged run, with everything that the terminal and the page show of it."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

from ..checkers.verdict import Verdict
from ..histories.history import History
from .record import RunRecord
from .server_record import ServerRecord
from .violation import Violation, violation_of
from .words import counted


@dataclass(frozen=True)
class JudgedRun:
    record: RunRecord
    history: History
    verdicts: Sequence[Verdict]
    servers: ServerRecord | None = None

    @cached_property
    def violation(self) -> Violation | None:
        return violation_of(self.record, self.history, self.verdicts)

    @property
    def size(self) -> tuple[int, int]:
        """The number of operations, and of faults that began."""
        return len(self.history), self.record.faults_begun


def reduction(small: tuple[int, int], recorded: tuple[int, int]) -> str:
    """Compares the sizes of two runs: `4 of 118 operations and 1 of 21 faults`."""
    return f"{small[0]:,} of {counted(recorded[0], 'operation')} and {small[1]:,} of {counted(recorded[1], 'fault')}"


def shrinkage(small: tuple[int, int], recorded: tuple[int, int]) -> str:
    """The same as the start of a sentence: `Shrunk to 4 of 118 operations and 1 of 21 faults`."""
    return f"Shrunk to {reduction(small, recorded)}"
