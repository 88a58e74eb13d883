"""Which tests a campaign consists of, as data: the same tests with one seed after the other."""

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

SHOWN: Final = ("system", "workload", "faults", "bug", "options")
"""The fields of a test that a campaign's table always shows."""


class CampaignPlan(msgspec.Struct, frozen=True, kw_only=True):
    """The `tests` take turns: each with its own seed first, then each with the next seed, and so on.

    That ends after so many `seeds`, or after so many `seconds` of work; None for no such limit.
    """

    tests: tuple[Job, ...]
    seeds: int | None = None
    seconds: float | None = None

    @property
    def size(self) -> int | None:
        """How many tests there are in the end, None if only time limits them."""
        return None if self.seeds is None else self.seeds * len(self.tests)

    @property
    def variants(self) -> list[str]:
        """For each test its bug and options, and the settings in which it differs from tests that look the same."""
        tests = [job.test for job in self.tests]
        return [
            ", ".join(filter(None, (variant(each.bug, each.options), *_differences(each, tests)))) for each in tests
        ]

    def from_seed(self, seed: int) -> "CampaignPlan":
        """The same plan, in which all tests begin with this seed."""
        return replace(self, tests=tuple(replace(job, test=replace(job.test, seed=seed)) for job in self.tests))

    def job(self, number: int) -> Job:
        """The test of that number; they are counted from 0."""
        more, place = divmod(number, len(self.tests))
        job = self.tests[place]
        return replace(job, number=number, test=ending_early(replace(job.test, seed=job.test.seed + more)))

    def job_of(self, row: ResultRow) -> Job:
        """The job that repeats the run of a row."""
        if isinstance(row, RerunRow):
            job = replace(self.tests[row.number % len(self.tests)], number=row.number, test=row.test)
        else:
            job = self.job(row.number)
        return replace(job, test=row.as_run(job.test))

    def left(self, done: Container[int]) -> Iterator[Job]:
        """The tests that are still to be run."""
        numbers = count() if self.size is None else range(self.size)
        return (self.job(number) for number in numbers if number not in done)


def ending_early(test: Test) -> Test:
    """The test, healed at its first violation if it runs simulated servers and a checker can tell so early.

    The rest of such a run would cost seconds, and so would the rest of each repeat.
    """
    kind = runtime_kind_for(test)
    if not (kind.costly and kind.repeatable) or test.stop_on_violation or test.requests:
        return test
    try:
        system = catalogue.system(test.system, test.world, test.workload, test.options)
        checkers = catalogue.workload(test.workload, system).checkers
    except SplitbrainError:  # The run will say so.
        return test
    return (
        replace(test, heal_on_violation=True) if any(isinstance(each, StreamedChecker) for each in checkers) else test
    )


def _differences(test: Test, tests: Sequence[Test]) -> Iterator[str]:
    """The settings of the test, as `name=value`, that vary among the tests that agree with it in `SHOWN`."""
    alike = [each for each in tests if all(getattr(each, name) == getattr(test, name) for name in SHOWN)]
    for name, option in OPTIONS.items():
        value = getattr(test, name)
        if option.help and value and any(getattr(each, name) != value for each in alike):
            if option.convert is arguments.pairs:
                yield variant(None, value)
            else:
                yield f"{name}={duration(value) if option.convert is arguments.duration else value}"
