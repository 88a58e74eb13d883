"""The campaign plan: a list of tests, each of which runs with consecutive seeds."""

from collections.abc import Container, Iterator, Sequence
from itertools import count
from typing import Final

import msgspec
from msgspec.structs import replace

from splitbrain.checkers.checker import StreamedChecker
from splitbrain.errors import SplitbrainError
from splitbrain.reports.formatting.text import duration, variant

from ...definition import arguments, catalogue
from ...definition.test import OPTIONS, Test
from ...runtimes.registry import runtime_kind_for
from .job import Job
from .row import RerunRow, ResultRow

TABLE_FIELDS: Final = ("system", "workload", "faults", "bug", "options")
"""The fields of a test that a campaign's table always shows."""


class CampaignPlan(msgspec.Struct, frozen=True, kw_only=True):
    """Schedules `tests` round-robin: each with its own seed first, then each with the next seed, and so on.

    `seeds` limits the runs per test, and `seconds` limits the campaign's duration. None means no limit.
    """

    tests: tuple[Job, ...]
    seeds: int | None = None
    seconds: float | None = None

    @property
    def size(self) -> int | None:
        """The total number of runs, or None if there is no seed limit."""
        return None if self.seeds is None else self.seeds * len(self.tests)

    @property
    def variants(self) -> list[str]:
        """A label per test: its bug, its options, and the settings that distinguish it from similar tests."""
        tests = [job.test for job in self.tests]
        return [
            ", ".join(filter(None, (variant(each.bug, each.options), *_differences(each, tests)))) for each in tests
        ]

    def from_seed(self, seed: int) -> CampaignPlan:
        """Return a copy in which every test starts at this seed."""
        return replace(self, tests=tuple(replace(job, test=replace(job.test, seed=seed)) for job in self.tests))

    def job(self, number: int) -> Job:
        """Return the job with this zero-based number."""
        seed_offset, index = divmod(number, len(self.tests))
        job = self.tests[index]
        return replace(job, number=number, test=with_early_heal(replace(job.test, seed=job.test.seed + seed_offset)))

    def job_of(self, row: ResultRow) -> Job:
        """Return the job that reproduces a row's run."""
        if isinstance(row, RerunRow):
            job = replace(self.tests[row.number % len(self.tests)], number=row.number, test=row.test)
        else:
            job = self.job(row.number)
        return replace(job, test=row.as_run(job.test))

    def remaining_jobs(self, done: Container[int]) -> Iterator[Job]:
        """Yield the jobs whose numbers are not in `done`."""
        numbers = count() if self.size is None else range(self.size)
        return (self.job(number) for number in numbers if number not in done)


def is_planned(job_number: int) -> bool:
    """Return whether a job is one of the plan's runs. Reruns count down from -1, because a plan may have no end."""
    return job_number >= 0


def with_early_heal(test: Test) -> Test:
    """Enable `heal_on_violation` if the test simulates external servers and has a streaming checker.

    Continuing after a violation would waste seconds, in the run and in every rerun.

    That option ends fault injection at the first violation, which only a checker that runs during the test can see.
    """
    kind = runtime_kind_for(test)
    if not (kind.is_expensive and kind.is_deterministic) or test.stop_on_violation or test.requests:
        return test
    try:
        system = catalogue.system(test.system, test.mode, test.workload, test.options)
        checkers = catalogue.workload(test.workload, system).checkers
    except SplitbrainError:  # The run will report this error.
        return test
    return (
        replace(test, heal_on_violation=True) if any(isinstance(each, StreamedChecker) for each in checkers) else test
    )


def _differences(test: Test, tests: Sequence[Test]) -> Iterator[str]:
    """Yield `name=value` for the test's settings that vary among the tests with the same `TABLE_FIELDS` fields."""
    similar = [each for each in tests if all(getattr(each, name) == getattr(test, name) for name in TABLE_FIELDS)]
    for name, option in OPTIONS.items():
        value = getattr(test, name)
        # Fields without help text are not command-line options.
        if option.help and value and any(getattr(each, name) != value for each in similar):
            if option.convert is arguments.pairs:
                yield variant(None, value)
            else:
                yield f"{name}={duration(value) if option.convert is arguments.duration else value}"
