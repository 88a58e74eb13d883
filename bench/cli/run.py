"""`splitbrain run`"""

import shlex
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from itertools import islice
from pathlib import Path
from time import monotonic
from typing import Final

import click
from msgspec.structs import replace

from splitbrain.checkers.checker import Budget
from splitbrain.errors import ContractError
from splitbrain.reports.summary import TONES, Line
from splitbrain.support.interrupts import PRESSES

from ..campaign.in_process import Here
from ..campaign.job import Job
from ..campaign.junit import junit as junit_of
from ..campaign.loop import work_off
from ..campaign.plan import Plan
from ..campaign.pool import Pool
from ..campaign.row import NOT_STARTED, Row
from ..campaign.tally import Tally
from ..campaign.words import counted, last_line, totals
from ..definition.catalogue import SYSTEMS
from ..definition.test import Test
from ..directories.directory import link_latest, place
from ..driving.preparation import provenance_of
from ..exits import BAD_INPUT, INVALID, NOT_A_PASS, worst
from ..run import Progress, RunResult
from ..worlds.choice import kind_of_test
from . import completion
from .common_options import draw_seed, runs_dir, shrinking
from .explain import explain_run
from .help import OF_TESTS, Command
from .jobs import jobs as allowed_jobs
from .jobs import jobs_option
from .json_output import Document, Output, json_option, result_document, tally_document
from .option_types import number
from .project_defaults import isolation
from .result_files import WRITTEN, require_folder, written
from .run_options import Requested, run_options
from .run_output import run_and_show
from .terminal import announce, reporter, rows, show
from .verbosity import verbosity, verbosity_options

CAMPAIGN = "default"
SEARCHED: Final = 1000
"""Number of seeds that --until-failure tries by default."""

FEW: Final = 20
"""So many tests are over sooner than processes for them have started."""

LISTED: Final = {True: 8, False: 3}
"""How many seeds that failed (True), and how many others that did not pass, are listed without `-v`."""


@click.command(
    cls=Command,
    examples=(
        "splitbrain run raft",
        "splitbrain run raft --bug reads-locally --until-failure",
        "splitbrain run registers.py --seeds 100 --junit results.xml",
        "splitbrain run etcd --faults kill,partition --time 30s",
    ),
    groups=OF_TESTS,
)
@click.argument("system", shell_complete=completion.systems)
@number(
    "--seed",
    low=0,
    help="Seed of all random choices. In the simulator the same seed repeats the same run. [default: random; printed]",
)
@number(
    "--seeds",
    help="Number of tests to run, with the seeds SEED, SEED + 1, and so on. "
    f"[default: 1; with --until-failure {SEARCHED}]",
)
@click.option(
    "--until-failure", is_flag=True, help="End at the first seed that is invalid or crashes, and show that run."
)
@click.option("--junit", type=WRITTEN, help="Write the results to this file as JUnit XML, for a CI server.")
@jobs_option()
@shrinking
@run_options
@runs_dir
@isolation
@verbosity_options
@json_option
def command(
    system: str,
    seed: int | None,
    seeds: int | None,
    until_failure: bool,
    junit: Path | None,
    shrink_seconds: float,
    requested: Requested,
    runs_dir: Path,
) -> Output:
    """Run SYSTEM under a workload while faults are injected, and judge what happened.

    SYSTEM is a name (see `splitbrain list systems`), a Python file, or module:attribute. For a cluster that already
    runs, it is a compose file or a cluster file (.toml).
    """
    test = requested.test(system, draw_seed() if seed is None else seed)
    drawn = " (random)" if seed is None else ""
    if (seeds or 1) == 1 and not until_failure and not requested.coverage and junit is None:
        result = run_one(test, runs_dir, drawn, requested.budget, requested.pcap, requested.keep_data, shrink_seconds)
        return result.exit_code, lambda: result_document(result)
    require_folder(junit)
    series = Series(runs_dir, seeds or (SEARCHED if until_failure else 1), until_failure)
    run_many(requested.job(test), series, runs_dir, drawn)
    failure: Document | None = None
    if series.failure is not None and series.failure.directory and not series.failure.warnings:
        with suppress(KeyboardInterrupt):  # the verdict holds
            spare = series.printed + 1
            failure = explain_run(Path(series.failure.directory), shrink_seconds, events=False, spare=spare)[1]()
    with PRESSES.held():
        show([last_line(series.tally, series.seconds)])
        interrupted = series.failure is None and series.count < series.seeds
        xml = partial(junit_of, test.system, series.tally, _place_of, interrupted=interrupted)
        stored = junit is None or written(junit, xml)
    code = series.exit_code if stored else worst([series.exit_code, BAD_INPUT])
    return code, lambda: {"kind": "series", **tally_document(series.tally, _place_of), "failure": failure}


def _place_of(row: Row) -> Path | None:
    return Path(row.directory) if row.directory else None


def run_one(
    test: Test, runs: Path, drawn: str, budget: Budget, pcap: bool, keep_data: bool, shrink_seconds: float = 0.0
) -> RunResult:
    """Run a test, keep it, and show it."""
    label = f"{test.system}, seed {test.seed}{drawn}"
    announce(f"running {label}")
    where = place(runs, CAMPAIGN, test)
    return run_and_show(
        test, where, label, budget=budget, pcap=pcap, keep_data=keep_data, shrink_seconds=shrink_seconds, latest_in=runs
    )


def run_many(job: Job, series: "Series", runs: Path, drawn: str) -> None:
    """Run a test with the seeds of the series, and keep the runs that do not pass."""
    test, seeds = job.test, series.seeds
    announce(f"running {test.system}, {seeds} seeds from {test.seed}{drawn}")
    plan = Plan(tests=(job,), seeds=seeds)
    jobs = (replace(each, directory=str(place(runs, CAMPAIGN, each.test))) for each in plan.left(()))
    with reporter(test.system) as progress, suppress(KeyboardInterrupt):
        here = Here(progress)

        def tell(row: Row) -> None:
            with PRESSES.held(), progress.silent():
                series.tell(row)

        def more() -> bool:
            PRESSES.hear()
            done = series.count + 1
            progress.label = f"{test.system}, seed {test.seed + series.count} ({done} of {seeds})"
            return not here.interrupted and not series.has_failed

        costly = kind_of_test(test).costly
        many = seeds > (1 if costly else FEW) and not job.alone
        if many and costly:
            provenance_of(test)  # Bad options and missing programs are told at once, without a run on one core.
        else:
            work_off(islice(jobs, 1 if many else None), here, tell, more)  # What is wrong with all is told at once.
        if many and more():
            progress(Progress("running", 0, 0))
            own = test.system in SYSTEMS and ":" not in test.workload  # other code may have threads or connections
            with Pool(allowed_jobs(), forking=progress.silent if own else None) as pool:
                try:
                    with PRESSES.held():  # Only `more` raises, because the pool is used after the interrupt.
                        work_off(jobs, pool, tell, more)
                except KeyboardInterrupt:
                    pool.interrupt()
                    work_off((), pool, tell, more)
    with PRESSES.held():
        series.close()


class Series:
    """Shows the results of tests in the order of their seeds, whichever test ends first.

    Valid tests are only counted, unless the user wants details. With `until_failure`, `failure` is the first test that
    failed, and `has_failed` is set as soon as any test has failed, so that no further test begins.
    """

    def __init__(self, runs: Path, seeds: int, until_failure: bool) -> None:
        self.seeds = seeds
        self.tally = Tally(keep=3)
        self.failure: Row | None = None
        self.has_failed = False
        self.printed = 0
        self._begun = monotonic()
        self._verbose = verbosity() == "verbose"
        self._unpassed: Counter[bool] = Counter()
        self._runs = runs
        self._until_failure = until_failure
        self._early: dict[int, Row] = {}

    @property
    def count(self) -> int:
        """The number of tests that were counted."""
        return self.tally.count

    @property
    def seconds(self) -> float:
        return monotonic() - self._begun

    @property
    def exit_code(self) -> int:
        return worst([*self.tally.codes, *([NOT_A_PASS] if self.count < self.seeds else [])])

    def tell(self, row: Row) -> None:
        """Take a test that is over, and show it as soon as all before it were. Raises ContractError if none starts."""
        if row.grade == NOT_STARTED and row.number == 0:
            raise ContractError(row.sentence)  # It has never started, so it will not with the next seed.
        self._early[row.number] = row
        self.has_failed |= self._until_failure and row.exit_code == INVALID
        while self.count in self._early:
            self._show(self._early.pop(self.count))

    def close(self) -> None:
        """Show those that were over before one that never was, and how many there were of each grade."""
        for _, row in sorted(self._early.items()):
            self._show(row)
        if self._verbose:
            show([*totals(self.tally), Line(counted(self.tally), "strong")])
            return
        unlisted = sum(max(0, count - LISTED[failed]) for failed, count in self._unpassed.items())
        elsewhere = "" if self._runs == Path("runs") else f" --runs-dir {shlex.quote(str(self._runs))}"
        if unlisted:
            advice = f"see `splitbrain list runs{elsewhere}`, or run with -v"
            self._print([Line(f"… and {unlisted:,} more: {advice}", "dim")])
        if self.failure is None or self.tally.coverage:
            self._print(list(totals(self.tally)))
        if self._unpassed[True] and self.failure is None:
            self._print([Line(f"The story of the last failure: splitbrain explain latest{elsewhere}", "dim")])

    def _show(self, row: Row) -> None:
        if self.failure is not None:
            return
        self.tally.add(replace(row, at=self.seconds))
        failed = row.exit_code == INVALID
        if self._until_failure and failed:
            self.failure = row
        if row.directory and (failed or not self._unpassed[True]):
            link_latest(self._runs, Path(row.directory))
        self._unpassed[failed] += not row.passed
        if self._verbose:
            listed = not (self._until_failure and row.passed)
        else:
            explained = row is self.failure and row.directory and not row.warnings
            listed = not row.passed and not explained and self._unpassed[failed] <= LISTED[failed]
        if listed:
            self._print(list(_lines(row)))

    def _print(self, lines: list[Line]) -> None:
        self.printed += sum(map(rows, lines))
        show(lines)


def _lines(row: Row) -> Iterator[Line]:
    """The lines that a series shows for one run."""
    if row.grade == NOT_STARTED:
        yield Line(f"{'FAILED':8} seed {row.seed}  it did not start: {row.sentence}", "bad")
        return
    yield Line(f"{row.grade.upper():8} seed {row.seed}  {row.sentence}", TONES.get(row.grade, "unsure"))
    yield from (Line(f"  note: {text}", "unsure") for text in row.warnings)
    if row.exit_code:
        yield Line(f"  {row.command}", "command")
