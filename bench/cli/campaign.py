"""`splitbrain campaign`"""

import re
import shlex
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from shutil import rmtree
from typing import TYPE_CHECKING, Final

import click
from msgspec.structs import replace

from splitbrain.errors import RunDirectoryError, SplitbrainError, UsageError
from splitbrain.reports.overview import render_overview
from splitbrain.reports.summary import Line
from splitbrain.reports.words import printable
from splitbrain.support.interrupts import PRESSES
from splitbrain.support.units import SECOND
from splitbrain.systems.running.names import public

from ..campaign import words
from ..campaign.aimed_jobs import AimedJobs
from ..campaign.code_version import changes, code_of
from ..campaign.examples import Keeping, place_of, put_in_place, remove_others
from ..campaign.job import Job
from ..campaign.junit import junit as junit_of
from ..campaign.loop import Executor, work_off
from ..campaign.markdown import markdown as markdown_of
from ..campaign.page import PAGE, overview, redirect_to
from ..campaign.plan import Plan
from ..campaign.pool import Limits, Pool
from ..campaign.previous import Counted, read_campaign
from ..campaign.row import Row
from ..campaign.store import ROWS, About, Store, campaigns, create, read_about, read_rows
from ..campaign.tally import Tally
from ..campaign.triage import Triage, triage_of
from ..definition import catalogue
from ..directories.directory import link_latest, place
from ..exits import BAD_INPUT, NOT_A_PASS, worst
from ..worlds.abilities import require_platform
from ..worlds.choice import kind_of_test
from . import completion
from .campaign_file import Contents, of_tests, read
from .common_options import runs_dir, shrinking
from .help import OF_TESTS, Command
from .jobs import jobs, jobs_option
from .json_output import Document, Output, absent_document, json_option, path_of, tally_document
from .option_types import length, number, size
from .project_defaults import isolation
from .result_files import WRITTEN, require_folder, written
from .run_options import Requested, run_options
from .terminal import Status, announce, show, shown_path
from .verbosity import verbosity, verbosity_options

if TYPE_CHECKING:
    from ..campaign.dask_pool import Cluster

SEEDS: Final = 100
"""How many each test gets if nothing is said."""
LONGEST_NAME: Final = 40
LIVE_EVERY, PLAIN_EVERY, SELDOM = 0.2, 60.0, 600.0
"""Seconds between two reports of progress: on a terminal, and elsewhere at first and later."""


@click.command(
    cls=Command,
    examples=(
        "splitbrain campaign raft paxos --for 1m",
        "splitbrain campaign nightly.toml --junit results.xml",
        "splitbrain campaign nightly.toml --resume",
    ),
    groups=OF_TESTS,
)
@click.argument("what", nargs=-1, required=True, metavar="FILE.toml | SYSTEM...", shell_complete=completion.systems)
@length(
    "--for",
    help="Length of the campaign, including the time to shrink failures. Tests run with one seed after the other.",
)
@number("--seeds", help=f"Number of seeds for each test. [default: {SEEDS}]")
@number("--seed", low=0, help="The first seed. [default: 0; with --for, the next one after the last campaign]")
@click.option("--resume", is_flag=True, help="Resume the last campaign of the same name.")
@click.option("--name", help="Name of the campaign and of its directory. [default: the file's name, or the systems]")
@jobs_option(formerly="--processes")
@click.option("--cluster", metavar="ADDRESS", help="Run the tests on a Dask cluster, for example tcp://scheduler:8786.")
@number(
    "--max-failures",
    help="End the campaign after this number of failures. Causes that its file lists as known do not count.",
)
@number(
    "--keep", low=0, default=3, help="Number of run directories to keep for each cause. The simplest runs are kept."
)
@click.option("--junit", type=WRITTEN, help="Write the results to this file as JUnit XML, for a CI server.")
@click.option("--markdown", type=WRITTEN, help="Write the results to this file as Markdown.")
@length(
    "--test-time",
    default="10m",
    help="Time limit for one test. A test in real time gets this in addition to its own length.",
)
@size("--test-memory", default="4G", help="Memory limit for one test.")
@partial(shrinking, default="1m")
@run_options
@runs_dir
@isolation
@verbosity_options
@json_option
def command(
    what: tuple[str, ...],
    seeds: int | None,
    seed: int | None,
    resume: bool,
    name: str | None,
    cluster: str | None,
    max_failures: int | None,
    keep: int,
    junit: Path | None,
    markdown: Path | None,
    test_time: int,
    test_memory: int,
    shrink_seconds: float,
    requested: Requested,
    runs_dir: Path,
    **more: int | None,
) -> Output:
    """Run many tests on all cores, and sort their failures by cause.

    Give SYSTEMS with options as for `splitbrain run`, or a TOML FILE that lists the tests. Options
    on the command line override those of the file. One run of each cause is shrunk. A campaign that was killed goes on
    with --resume.
    """
    wanted = _wanted(what, requested, seed)
    time_for = more["for"] or (None if seeds else wanted.time)
    if seeds and more["for"]:
        raise UsageError("--seeds and --for exclude each other: leave one out")
    for path in (junit, markdown):
        require_folder(path)
    plan = Plan(
        tests=tuple(dict.fromkeys(wanted.tests)),
        seeds=None if time_for else seeds or wanted.seeds or SEEDS,
        seconds=time_for / SECOND if time_for else None,
    )
    name = _name(name or _usual_name(tuple(map(public, what))))
    for job in plan.tests if cluster is None else ():
        require_platform(kind_of_test(job.test).abilities(job.test), job.test)
    earlier = campaigns(runs_dir, name)
    if resume and not earlier:
        raise UsageError(f"there is no campaign {name} in {runs_dir} to go on with: leave out --resume")
    resumed = earlier.pop() if resume else None
    previous = _previous(earlier[-1]) if earlier else None
    if not wanted.has_seed:
        plan = plan.from_seed(_first_seed(plan, resumed, previous))
    about = About(plan=plan, provenance=code_of(plan.tests))
    if resumed is not None:
        _require_same(resumed, about)
    limits = Limits(test_time / SECOND, test_memory)
    executor: Cluster | Pool
    if cluster is None:
        at_once = 1 if all(test.alone for test in plan.tests) else jobs()
        executor, where = Pool(at_once, limits), f"{at_once} at once" if at_once > 1 else "one at a time"
    else:
        from ..campaign.dask_pool import Cluster as Dask  # which few have

        executor, where = Dask(cluster, limits, plan.tests), f"on {cluster}"
        at_once = executor.threads
    aimed = AimedJobs(plan.tests, runs_dir)
    directory = resumed or create(runs_dir, name, about)
    before = None if previous is None else previous.tally.groups
    tally = Tally(keep, before, known=wanted.known, variants=plan.variants)
    kept_at = partial(place_of, directory, plan)
    with Store(directory) as store:
        done = set()
        for row in read_rows(directory):
            tally.add(row)
            aimed.tell(row)
            done.add(row.number)
        keeping = Keeping(directory, plan, tally, keep, shrink_seconds, at_once)
        campaign = _Campaign(plan, store, tally, keeping, aimed, max_failures)
        announce(campaign.beginning(name, len(done), where))
        with executor, campaign.shown():
            interrupted = campaign.run(executor, done)
        link_latest(runs_dir, _newest_failure(directory, plan, tally))
        triage = triage_of(Counted(directory, plan, tally), previous)
        show([Line(""), *words.summary(triage)] if verbosity() == "verbose" else [*words.digest(triage)])
        spent = words.time_spent(campaign.seconds, campaign.keeping_seconds)
        page = directory / PAGE
        reported = written(page, lambda: render_overview(overview(directory, plan, triage, spent, _origin(about))))
        if reported:
            written(runs_dir / f"{name}.html", lambda: redirect_to(directory))
    asked_for = [
        junit is None or written(junit, lambda: junit_of(name, tally, kept_at, interrupted=interrupted)),
        markdown is None or written(markdown, lambda: markdown_of(name, triage)),
        not campaign.problem,
    ]
    codes = [*tally.codes, *([] if all(asked_for) else [BAD_INPUT])]
    if campaign.problem:
        click.echo(printable(f"splitbrain: {campaign.problem}"), err=True)
    if interrupted:
        again = shlex.join(["splitbrain", *sys.argv[1:], *(() if resume else ("--resume",))])
        show(
            [
                Line(""),
                Line("Interrupted. The finished tests are kept; go on with:", "strong"),
                Line(f"  {again}", "command"),
            ]
        )
        codes.append(NOT_A_PASS)
    where = f"Report: {shown_path(page)}" if reported else f"Results: {shown_path(directory / ROWS)}"
    show([Line(where, "dim"), words.last_line(tally, campaign.seconds, interrupted, campaign.keeping_seconds)])
    return worst(codes), lambda: _document(directory, plan, triage, interrupted)


def _newest_failure(directory: Path, plan: Plan, tally: Tally) -> Path | None:
    """The kept run that failed last, if possible one with an unknown cause. Without failures, another kept run."""
    kept = [
        ((group.failed, not group.known, row.at, row.number), where)
        for group in tally.groups.values()
        for row in group.examples
        if (where := place_of(directory, plan, row)).is_dir()
    ]
    return max(kept)[1] if kept else None


def _document(directory: Path, plan: Plan, triage: Triage, interrupted: bool) -> Document:
    return {
        "kind": "campaign",
        **tally_document(triage.tally, partial(place_of, directory, plan)),
        "not_seen": [absent_document(each) for each in triage.absent],
        "interrupted": interrupted,
        "report": path_of(directory / PAGE),
        "results": path_of(directory / ROWS),
    }


class _Campaign:
    """One sitting of a campaign: what is counted, written and shown while it runs."""

    def __init__(
        self, plan: Plan, store: Store, tally: Tally, keeping: Keeping, aimed: AimedJobs, max_failures: int | None
    ) -> None:
        self._plan = plan
        self._store = store
        self._tally = tally
        self._max_failures = max_failures
        self._keeping = keeping
        self._aimed = aimed
        self._tests_ended: float | None = None
        self.problem = ""
        self._before = tally.ended
        self._counted = tally.count
        self._begun = time.monotonic()
        self._status = Status()
        self._often = LIVE_EVERY if self._status.in_place else PLAIN_EVERY
        self._next = self._begun + self._often

    def beginning(self, name: str, done: int, where: str) -> str:
        """The plan of the campaign, in a line."""
        size, tests = self._plan.size, len(self._plan.tests)
        many = (
            f"{size:,} test{'s' * (size != 1)}"
            if size is not None
            else f"seeds from {self._plan.tests[0].test.seed} for {words.length(self._plan.seconds or 0)}"
        )
        goes_on = f", {done:,} of them done" if done else ""
        each = f", {tests} kinds of tests" if tests > 1 else ""
        return f"campaign {name}: {many}{goes_on}{each}, {where}"

    def run(self, executor: Executor, done: set[int]) -> bool:
        """Run what is left, and keep examples of what went wrong. Whether it was interrupted.

        If results cannot be written any more it ends, and `problem` says why.
        """
        try:
            with PRESSES.held():  # until `_more` or `go_on`, so that each stored row is also counted
                jobs, aimed = map(self._placed, self._plan.left(done)), self._aimed
                work_off(jobs, executor, self._tell, self._more, aimed.aimed, aimed.is_ready)
                aimed.save()
                if self._keeping.examples:
                    self._keep_examples(executor)
        except KeyboardInterrupt:
            return True
        except ConnectionError as error:
            click.echo(f"splitbrain: {printable(str(error))}", err=True)
            return True
        except RunDirectoryError as error:
            self.problem = str(error)
        return False

    @contextmanager
    def shown(self) -> Iterator[None]:
        """Show in this block how far it is."""
        try:
            yield
        finally:
            self._status.clear()

    def _placed(self, job: Job) -> Job:
        """In real time nothing happens twice: such a test is kept while it runs."""
        if not job.alone:
            return job
        directory = place(self._store.directory.parent, self._store.directory.name, job.test)
        return replace(job, directory=str(directory))

    def _tell(self, row: Row) -> None:
        if row.directory and row.passed:
            rmtree(row.directory, ignore_errors=True)
        kept = Path(row.directory).name if row.directory and not row.passed else ""
        self._aimed.tell(row)
        row = replace(row, sites=self._tally.new_sites(row))
        row = replace(row, at=round(self.seconds, 3), directory=kept, arcs=self._tally.new_arcs(row))
        self._store.write(row)
        first = self._tally.add(row)
        if first is not None:
            self._status.clear()
            show(words.cause_lines(first))

    def _keep_examples(self, executor: Executor) -> None:
        """Keep one run of each cause in any case. Shrink it, and keep further runs, as far as the time allows."""
        directory, keeping = self._store.directory, self._keeping
        first, further = keeping.missing()
        had_results = {row.number for group in self._tally.groups.values() for row in group.examples if row.tested}
        durations: list[float] = []

        def tell(row: Row) -> None:
            put_in_place(directory, self._plan, row)
            durations.append(row.seconds)
            if row.tested is None and row.number in had_results:
                self._status.clear()
                show([Line(printable(f"note: seed {row.seed} of {row.system}, repeated: {row.sentence}"), "unsure")])

        def progress() -> str:
            return words.keeping_progress(len(durations), len(first) + len(further), self._left())

        def go_on() -> bool:
            PRESSES.hear()
            self._report(progress)
            return True

        def has_time() -> bool:
            left = self._left()
            return go_on() and (left is None or left > min(durations, default=0))

        self._tests_ended = self.seconds
        if any(job.shrink_seconds for job in (*first, *further)):
            self._status.say(progress())
        work_off(first, executor, tell, go_on, lambda job: keeping.with_share(job, first, self._left()))
        work_off(further, executor, tell, has_time, lambda job: keeping.with_share(job, further, self._left()))
        remove_others(directory, self._plan, self._tally)

    def _more(self) -> bool:
        PRESSES.hear()
        self._report(self._progress)
        if self._max_failures is not None and self._tally.failures >= self._max_failures:
            return False
        left = self._left()
        return left is None or left > self._keeping.reserve() + self._tally.longest_test

    def _report(self, progress: Callable[[], str]) -> None:
        """Show the progress, if it is time for that."""
        now = time.monotonic()
        if now >= self._next:
            self._status.say(progress())
            self._often = self._often if self._status.in_place else min(2 * self._often, SELDOM)
            self._next = now + self._often

    def _left(self) -> float | None:
        """The seconds until the campaign must end; None if it has no such limit."""
        return None if self._plan.seconds is None else self._plan.seconds - self.seconds

    def _progress(self) -> str:
        seconds = time.monotonic() - self._begun
        return words.progress(self._tally, self._tally.count - self._counted, self._plan.size, seconds, self._left())

    @property
    def keeping_seconds(self) -> float:
        """The part of `seconds` that came after the tests, in which examples were kept and shrunk."""
        return 0.0 if self._tests_ended is None else self.seconds - self._tests_ended

    @property
    def seconds(self) -> float:
        """For how long the campaign has run, all sittings together, in seconds."""
        return self._before + time.monotonic() - self._begun


def _wanted(what: tuple[str, ...], requested: Requested, seed: int | None) -> Contents:
    """The tests that the user requests, by a file or by options."""
    files = [each for each in what if each.lower().endswith(".toml")]
    if not files:
        tests = tuple(requested.job(requested.test(system, seed or 0)) for system in what)
        return Contents(tests, has_seed=seed is not None)
    if len(what) > 1:
        raise UsageError(f"{files[0]} says which systems are tested: give it alone")
    context = click.get_current_context()
    theirs = {"seed", *(str(option.name) for option in of_tests.params)}
    given = [name for name in theirs if context.get_parameter_source(name) is click.core.ParameterSource.COMMANDLINE]
    return read(Path(files[0]), {name: context.params[name] for name in given})


def _first_seed(plan: Plan, resumed: Path | None, previous: Counted | None) -> int:
    """The first seed, if the user gave none. A campaign of a given length goes on after the seeds of the last one."""
    if resumed is not None:
        return read_about(resumed).plan.tests[0].test.seed
    return 0 if previous is None or plan.seconds is None else previous.next_seed


def _usual_name(what: tuple[str, ...]) -> str:
    if what[0].lower().endswith(".toml"):
        return Path(what[0]).stem
    name = "+".join(dict.fromkeys(map(catalogue.canonical, what)))
    return name if len(name) <= LONGEST_NAME else f"{what[0]}+{len(what) - 1}"


def _name(text: str) -> str:
    """The text as the name of a directory."""
    return re.sub(r"[^\w.+-]", "_", text).lstrip(".") or "campaign"


def _require_same(directory: Path, now: About) -> None:
    """Raises UsageError if going on would mix results that have nothing to do with each other."""
    before = read_about(directory)
    if before.plan.tests != now.plan.tests:
        raise UsageError(f"{directory}: that campaign has other tests: leave out --resume to begin anew")
    for change in changes(before.provenance, now.provenance):
        raise UsageError(f"{directory}: {change}: check out the recorded version, or leave out --resume to begin anew")


def _origin(about: About) -> str:
    """The code that ran the tests, in words."""
    ours = next(iter(about.provenance.values()))
    commit = "".join(f", commit {commit}" for commit in ours.commits.values())
    return f"Splitbrain {ours.splitbrain}, Python {ours.python}{commit}"


def _previous(directory: Path) -> Counted | None:
    """The campaign before this one. If it cannot be read, this one runs all the same."""
    try:
        return read_campaign(directory)
    except SplitbrainError as error:
        click.echo(printable(f"note: nothing is compared with the last campaign: {error}"), err=True)
        return None
