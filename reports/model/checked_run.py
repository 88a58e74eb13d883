"""A checked run, with all the data that the terminal and the HTML report need."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.histories.selection import functions_with_results, one_per_client, with_indexes
from splitbrain.histories.timings import Timings, timings_of

from ..events.schema import Trace
from ..formatting.clients import client_names
from ..formatting.text import pluralize
from .failure import failure_of
from .record import Finding, RunRecord, Size
from .server_record import ServerRecord
from .violation import Violation, violation_of


@dataclass(frozen=True)
class CheckedRun:
    record: RunRecord
    history: History
    verdicts: Sequence[Verdict]
    servers: ServerRecord | None = None
    trace: Trace | None = None

    def __post_init__(self) -> None:
        object.__setattr__(self, "history", self.record.with_fault_ends(self.history))

    @cached_property
    def violation(self) -> Violation | None:
        return violation_of(self)

    @cached_property
    def culprit(self) -> Operation | None:
        """The operation with the invalid response, if the violation has one."""
        if self.violation is None or self.violation.operation is None:
            return None
        return next(iter(with_indexes(self.history, [self.violation.operation])), None)

    @cached_property
    def clients(self) -> Mapping[int, str]:
        """The client name of each process."""
        return client_names(one_per_client(self.history), self.history.labels)

    @cached_property
    def counted_from(self) -> int:
        """The end of the warm-up, or 0 if there is none or the violation lies within it."""
        if not self.record.warmed_at:
            return 0
        start = self.culprit.invoked if self.culprit else self.violated_at
        return self.record.warmed_at if start is None or start >= self.record.warmed_at else 0

    @cached_property
    def timings(self) -> Sequence[Timings]:
        return timings_of(self.history, self.counted_from)

    def has_result(self, operation: Operation) -> bool:
        """Return whether operations of this type return a value, so that a missing output is shown as null."""
        return operation.f in self._functions_with_results

    @cached_property
    def _functions_with_results(self) -> set[str]:
        functions = functions_with_results(self.history)
        # The culprit may be the only read, and have returned null. Its `allowed` results show that it has a result.
        if self.culprit is not None and self.violation is not None and self.violation.allowed:
            functions.add(self.culprit.f)
        return functions

    @property
    def violated_at(self) -> int | None:
        """The time of the invalid response, the crash, the broken invariant or the first unserved request."""
        if self.culprit is not None:
            return self.culprit.invoked if self.culprit.completed is None else self.culprit.completed
        failure = failure_of(self)
        # A checker's violation (`answer`) without a culprit concerns the whole history.
        return None if failure is None or failure.kind == "answer" else failure.time

    @property
    def earlier_sign(self) -> Finding | None:
        """The first invariant that broke before the invalid response."""
        at = self.violated_at if self.culprit else None
        return next(
            (finding for finding in self.record.findings if at and finding.time <= at and not finding.is_check), None
        )

    @property
    def size(self) -> Size:
        return self.record.size(len(self.history))


def reduction(small: Size, recorded: Size) -> str:
    """Compare the sizes of two runs, as in `operations 118 → 4, faults 21 → 1`."""
    counts = {"operations": (recorded.operations, small.operations), "faults": (recorded.faults, small.faults)}
    text = ", ".join(f"{noun} {before:,} → {now:,}" for noun, (before, now) in counts.items())
    # The total would differ from the option `servers` in a system with several groups or a view service.
    removed = recorded.servers - small.servers
    return f"{text}, {pluralize(removed, 'server')} removed" if removed > 0 else text


def shrinkage(small: Size, recorded: Size) -> str:
    """Return a heading such as `Shrunk run: operations 118 → 4, faults 21 → 1`."""
    return f"Shrunk run: {reduction(small, recorded)}"
