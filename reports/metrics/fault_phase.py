"""The time under faults: whether clients were served meanwhile, and how much of it faults were in force."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Effect

from ..formatting.text import duration
from ..model.record import RunRecord

PARTS: Final = 20
"""Into how many equal parts the time is divided in which clients were served or not."""
ENOUGH: Final = 20
"""Of fewer operations than that, one success is enough."""


@dataclass(frozen=True)
class Served:
    """How many operations were invoked, and how many succeeded, in each of PARTS equal parts of the time under faults.

    That is from the first fault on, for as long as clients asked."""

    invoked: tuple[int, ...]
    succeeded: tuple[int, ...]

    @property
    def parts(self) -> int:
        """In how many parts an operation succeeded."""
        return sum(map(bool, self.succeeded))

    @property
    def hardly(self) -> bool:
        """Whether operations succeeded in less than a tenth of the parts in which some were invoked, or none did."""
        least = sum(map(bool, self.invoked)) / 10 if sum(self.invoked) >= ENOUGH else any(self.invoked)
        return self.parts < least


def over(history: History, healed_at: int) -> int:
    """When faults were over: when clients had asked all. In real time it takes a while until all is healed then."""
    asked = [operation for operation in history.operations if operation.invoked < healed_at]
    last = max((operation.completed or operation.invoked for operation in asked), default=healed_at)
    return min(healed_at, last + 1)


def served(history: History, effects: Iterable[Effect], healed_at: int | None) -> Served | None:
    """How clients were served under faults; None if no fault began, or nothing was healed."""
    disturbing = (effect for effect in effects if effect.family != "patient-clients")
    first = min((effect.started for effect in disturbing if effect.started is not None), default=None)
    if first is None or healed_at is None or first >= healed_at:
        return None
    asked = [operation for operation in history.operations if operation.invoked < healed_at]
    end = max(first + 1, over(history, healed_at))
    invoked, succeeded = [0] * PARTS, [0] * PARTS
    for operation in asked:
        if first <= operation.invoked < end:
            invoked[(operation.invoked - first) * PARTS // (end - first)] += 1
        done = operation.completed
        if operation.outcome == "ok" and done is not None and first <= done < end:
            succeeded[(done - first) * PARTS // (end - first)] += 1
    return Served(tuple(invoked), tuple(succeeded))


def in_force(effects: Iterable[Effect], last: int, first: int = 0) -> tuple[int, int]:
    """For how long between two times some fault was in force, and the longest stretch without one, in nanoseconds.

    Servers that have stopped for good are missing ever after: that is no stretch of time.
    """
    hit = [effect for effect in effects if effect.targets and effect.family != "crash" and effect.started is not None]
    spans = sorted((effect.started or 0, last if effect.stopped is None else effect.stopped) for effect in hit)
    active, longest, over = 0, 0, first
    for start, stop in [*spans, (last, last)]:
        start, stop = min(start, last), min(stop, last)
        longest = max(longest, start - over)
        active += max(0, stop - max(start, over))
        over = max(over, stop)
    return active, longest


def under_faults(record: RunRecord, history: History) -> Sequence[str]:
    """The time under faults in sentences; none if there was none."""
    return tuple(_sentences(record, history))


def _sentences(record: RunRecord, history: History) -> Iterator[str]:
    found = served(history, record.effects, record.healed_at)
    if found is None or record.healed_at is None:
        return
    end = over(history, record.healed_at)
    active, longest = in_force(record.effects, end, record.started_at)
    part = f"{active / (end - record.started_at):.0%}"
    yield f"faults were active for {part} of the fault phase; the longest time without one was {duration(longest)}"
    if record.waited:
        yield f"faults were delayed by {duration(record.waited)} in total while the system recovered"
    yield f"successes during the fault phase: |{_sparkline(found.succeeded)}| (in {found.parts} of {PARTS} slices)"


def _sparkline(counts: Sequence[int]) -> str:
    """A bar for each count, and a gap only for 0."""
    most = max(counts) or 1
    return "".join(" ▁▂▃▄▅▆▇█"[-(-8 * count // most)] for count in counts)
