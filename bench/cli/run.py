"""`splitbrain run`"""

from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Final

import click
from msgspec.structs import replace

from ...checkers.checker import Budget
from ...errors import ContractError
from ...reports.summary import TONES, Line
from ...reports.words import printable
from ..campaign.in_process import Here
from ..campaign.job import Job
from ..campaign.loop import work_off
from ..campaign.plan import Plan
from ..campaign.pool import Pool, cores
from ..campaign.row import NOT_STARTED, Row
from ..directories.directory import link_latest, place
from ..exits import NOT_A_PASS, worst
from ..interrupts import PRESSES
from ..run import Progress
from ..test import Test
from .common_options import draw_seed, runs_dir
from .option_types import number
from .run_options import Requested, run_options
from .terminal import reporter, run_and_show, show

CAMPAIGN = "default"
FEW: Final = 20
"""So many tests are over sooner than processes for them have started."""


@click.command()
@click.argument("system")
@number(
    "--seed",
    low=0,
    help="Seed of all random choices. In the simulator the same seed repeats the same run. [default: random; printed]",
)
@number("--seeds", default=1, help="Number of tests to run, with the seeds SEED, SEED + 1, and so on.")
@run_options
@runs_dir
def command(system: str, seed: int | None, seeds: int, requested: Requested, runs_dir: Path) -> int:
    """Run SYSTEM under a workload while faults are injected, and judge what happened.

    SYSTEM is a name (see `splitbrain list systems`) or module:attribute. For a cluster that already runs, it is a
    compose file or a cluster file (.toml).
    """
    test = requested.test(system, draw_seed() if seed is None else seed)
    drawn = " (drawn)" if seed is None else ""
    if seeds == 1:
        return run_one(test, runs_dir, drawn, requested.budget, requested.pcap, requested.keep_data)
    return run_many(requested.job(test), seeds, runs_dir, drawn)


def run_one(test: Test, runs: Path, drawn: str, budget: Budget, pcap: bool, keep_data: bool) -> int:
    """Run a test, keep it, show it, and return its exit code."""
    label = f"{test.system}, seed {test.seed}{drawn}"
    click.echo(printable(f"running {label}"), err=True)
    result = run_and_show(test, place(runs, CAMPAIGN, test), label, budget=budget, pcap=pcap, keep_data=keep_data)
    with PRESSES.held():
        link_latest(runs, result.directory)
    return result.exit_code


def run_many(job: Job, seeds: int, runs: Path, drawn: str) -> int:
    """Run a test with several seeds, one line each; keep those that do not pass, and say how to see them again."""
    test = job.test
    click.echo(printable(f"running {test.system}, {seeds} seeds from {test.seed}{drawn}"), err=True)
    plan = Plan(tests=(job,), seeds=seeds)
    jobs = (replace(each, directory=str(place(runs, CAMPAIGN, each.test))) for each in plan.left(()))
    series = Series(runs)
    with reporter(test.system) as progress, suppress(KeyboardInterrupt):
        here = Here(progress)

        def tell(row: Row) -> None:
            with PRESSES.held(), progress.silent():
                series.tell(row)
            here.interrupted |= PRESSES.taken()

        def more() -> bool:
            done = series.count + 1
            progress.label = f"{test.system}, seed {test.seed + series.count} ({done} of {seeds})"
            return not here.interrupted

        many = seeds > FEW and not job.alone
        work_off(islice(jobs, 1 if many else None), here, tell, more)  # what is wrong with all of them is told at once
        if many and not here.interrupted:
            progress(Progress("running", 0, 0))
            with Pool(cores()) as pool:
                try:
                    work_off(jobs, pool, tell, more)
                except KeyboardInterrupt:
                    pool.interrupt()
                    work_off((), pool, tell, more)
    series.close()
    return worst([*series.codes, *([NOT_A_PASS] if series.count < seeds else [])])


class Series:
    """Shows what became of tests, in their order, whichever is over first."""

    def __init__(self, runs: Path) -> None:
        self.codes: list[int] = []
        self._runs = runs
        self._grades: Counter[str] = Counter()
        self._early: dict[int, Row] = {}

    @property
    def count(self) -> int:
        """How many were shown."""
        return len(self.codes)

    def tell(self, row: Row) -> None:
        """Take a test that is over, and show it as soon as all before it were. Raises ContractError if none starts."""
        if row.grade == NOT_STARTED and row.number == 0:
            raise ContractError(row.sentence)  # It has never started, so it will not with the next seed.
        self._early[row.number] = row
        while self.count in self._early:
            self._show(self._early.pop(self.count))

    def close(self) -> None:
        """Show those that were over before one that never was, and how many there were of each grade."""
        for _, row in sorted(self._early.items()):
            self._show(row)
        show([Line(", ".join(f"{count} {grade}" for grade, count in sorted(self._grades.items())), "strong")])

    def _show(self, row: Row) -> None:
        self.codes.append(row.exit_code)
        self._grades[row.grade] += 1
        if row.directory:
            link_latest(self._runs, Path(row.directory))
        show(list(_lines(row)))


def _lines(row: Row) -> Iterator[Line]:
    """What a series of runs shows of one."""
    if row.grade == NOT_STARTED:
        yield Line(f"{'FAILED':8} seed {row.seed}  it did not start: {row.sentence}", "bad")
        return
    yield Line(f"{row.grade.upper():8} seed {row.seed}  {row.sentence}", TONES.get(row.grade, "unsure"))
    yield from (Line(f"  warning: {text}", "unsure") for text in row.warnings)
    if row.exit_code:
        yield Line(f"  {row.command}", "command")
