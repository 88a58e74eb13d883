"""The main loop of a campaign, which sends tests to workers and collects their results."""

from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from math import inf
from typing import Final, Protocol

from .job import Job
from .row import ResultRow

TICK: Final = 0.2
"""Seconds after which the caller is asked again, if no test is over before."""
LOOK_AHEAD: Final = 4096
"""The number of waiting jobs that a ready job may overtake."""


class Executor(Protocol):
    """Where tests run."""

    @property
    def busy(self) -> bool:
        """Whether any test runs."""

    def takes(self, job: Job) -> bool:
        """Whether this test can begin now."""

    def begin(self, job: Job) -> None:
        """Begin it."""

    def wait(self, seconds: float) -> Sequence[ResultRow]:
        """The tests that are over, as soon as there is one; none if none is after that time."""


def work_off(
    jobs: Iterable[Job],
    executor: Executor,
    tell: Callable[[ResultRow], None],
    more: Callable[[], bool],
    adjust: Callable[[Job], Job] = lambda job: job,
    is_ready: Callable[[Job], bool] = lambda _: True,
    look_ahead: int = LOOK_AHEAD,
) -> None:
    """Run the tests in their order, as many at once as the executor takes, and tell of each when it is over.

    `more` is asked now and then: once it says no, no further test begins. Those that run are waited for.
    `adjust` may change a job in the moment in which it begins. A job waits for others until it `is_ready`.
    Meanwhile, idle workers get later jobs that are ready.
    """
    left = iter(jobs)
    waiting = list(islice(left, 1))
    while waiting or executor.busy:
        if not more():
            waiting.clear()
        skipped = 0
        while skipped < len(waiting) and executor.takes(waiting[skipped]):
            if is_ready(waiting[skipped]) or not executor.busy:
                executor.begin(adjust(waiting.pop(skipped)))
            else:
                skipped += 1
            if skipped == len(waiting) and skipped <= look_ahead:
                waiting.extend(islice(left, 1))
        if executor.busy:
            for row in executor.wait(TICK):
                tell(row)


def until(
    jobs: Iterable[Job], executor: Executor, wanted: Callable[[ResultRow], bool], cpu: float = inf
) -> tuple[Sequence[ResultRow], bool]:
    """Run the tests in their order until one is as `wanted`, or all took more than so many seconds of the processor.

    Returns the tests up to that one, in their order, whichever was over first, and whether it was found.
    """
    rows: list[ResultRow] = []

    def more() -> bool:
        return not any(map(wanted, rows)) and sum(row.cpu for row in rows) <= cpu

    work_off(jobs, executor, rows.append, more)
    rows.sort(key=lambda row: row.number)
    end = next((place for place, row in enumerate(rows, 1) if wanted(row)), None)
    return rows[:end], end is not None
