"""Statistics of the fault phase: when operations succeeded, and how long faults were active.

The fault phase ends at `healed_at`, when all faults have ended. An `Effect` is the record of one fault. A run that
`is_barely_served` is inconclusive.
"""

from collections.abc import Iterable, Iterator, Sequence
from math import ceil
from typing import Final

from msgspec import Struct

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import PERMANENT, UNDISTURBING
from splitbrain.nemesis.fault import Effect

from ..formatting.text import duration
from ..model.record import RunRecord

SLICE_COUNT: Final = 20
"""The number of equal time slices into which the fault phase is divided."""
MIN_OPERATIONS: Final = 20
"""With fewer operations than this, a single success counts as sufficient availability."""


class SliceCounts(Struct, frozen=True):
    """The numbers of invoked and successful operations in each of the `SLICE_COUNT` time slices.

    The slices cover the time from the first fault to the end of the fault phase.
    """

    invoked: tuple[int, ...]
    succeeded: tuple[int, ...]

    @property
    def served_slices(self) -> int:
        """The number of slices in which an operation succeeded."""
        return sum(map(bool, self.succeeded))

    @property
    def is_barely_served(self) -> bool:
        """Whether the slices with a success are fewer than a tenth of the slices with an invocation.

        Below `MIN_OPERATIONS`, one success is enough.
        """
        required = sum(map(bool, self.invoked)) / 10 if sum(self.invoked) >= MIN_OPERATIONS else any(self.invoked)
        return self.served_slices < required


def fault_phase_end(history: History, healed_at: int) -> int:
    """Return the end of the fault phase: just after its last operation, and no later than `healed_at`.

    In real time, `healed_at` can be much later, because ending all faults takes a while.
    """
    operations = [operation for operation in history.operations if operation.invoked < healed_at]
    last = max((operation.completed or operation.invoked for operation in operations), default=healed_at)
    return min(healed_at, last + 1)


def count_by_slice(
    history: History, effects: Iterable[Effect], healed_at: int | None, slow_starts: Sequence[tuple[int, int]] = ()
) -> SliceCounts | None:
    """Count the operations in each slice. Return None if no fault began, or if fault injection never ended."""
    # `patient-clients` only extends the clients' timeouts, from the start of the run.
    disturbing = (effect for effect in effects if effect.family not in UNDISTURBING)
    first = min((effect.started for effect in disturbing if effect.started is not None), default=None)
    if first is None or healed_at is None or first >= healed_at:
        return None
    operations = [op for op in without_slow_starts(history.operations, slow_starts) if op.invoked < healed_at]
    end = max(first + 1, fault_phase_end(history, healed_at))
    invoked, succeeded = [0] * SLICE_COUNT, [0] * SLICE_COUNT
    for operation in operations:
        if first <= operation.invoked < end:
            invoked[(operation.invoked - first) * SLICE_COUNT // (end - first)] += 1
        completed = operation.completed
        if operation.outcome == "ok" and completed is not None and first <= completed < end:
            succeeded[(completed - first) * SLICE_COUNT // (end - first)] += 1
    return SliceCounts(tuple(invoked), tuple(succeeded))


def without_slow_starts(operations: Sequence[Operation], periods: Sequence[tuple[int, int]]) -> Sequence[Operation]:
    """Drop the unsuccessful operations that were invoked while the run waited for its servers."""
    if not periods:
        return operations
    return [
        op for op in operations if op.outcome == "ok" or not any(start <= op.invoked < end for start, end in periods)
    ]


def fault_activity(effects: Iterable[Effect], last: int, first: int = 0) -> tuple[int, int]:
    """Return the total time with an active fault, and the longest time without one, in nanoseconds.

    Only the time from `first` to `last` counts. Permanent failures are excluded, because they never end.
    """
    # The fault type `crash` stops a server for good.
    temporary = [
        effect for effect in effects if effect.targets and effect.family not in PERMANENT and effect.started is not None
    ]
    spans = sorted((effect.started or 0, last if effect.stopped is None else effect.stopped) for effect in temporary)
    active = 0
    longest = 0
    covered_until = first
    for start, stop in [*spans, (last, last)]:  # The empty span measures the gap after the last fault.
        start, stop = min(start, last), min(stop, last)
        longest = max(longest, start - covered_until)
        active += max(0, stop - max(start, covered_until))
        covered_until = max(covered_until, stop)
    return active, longest


def under_faults(record: RunRecord, history: History) -> Sequence[str]:
    """Describe the fault phase in sentences. The result is empty if the run had no fault phase."""
    return tuple(_sentences(record, history))


def _sentences(record: RunRecord, history: History) -> Iterator[str]:
    counts = count_by_slice(history, record.effects, record.healed_at)
    if counts is None or record.healed_at is None:
        return
    end = fault_phase_end(history, record.healed_at)
    start = record.warmed_at if 0 < record.warmed_at < end else record.started_at
    active, longest = fault_activity(record.effects, end, start)
    share = f"{active / (end - start):.0%}"
    yield f"faults were active for {share} of the fault phase; the longest time without one was {duration(longest)}"
    if record.waited:
        yield f"faults were delayed by {duration(record.waited)} in total while the system recovered"
    sparkline = _sparkline(counts.succeeded)
    yield f"successes during the fault phase: `{sparkline}` (in {counts.served_slices} of {SLICE_COUNT} slices)"


def _sparkline(counts: Sequence[int]) -> str:
    """Draw a bar for each count. Only 0 is blank."""
    most = max(counts) or 1
    return "".join(" ▁▂▃▄▅▆▇█"[ceil(8 * count / most)] for count in counts)
