"""`splitbrain campaign`"""

import re
import sys
from collections.abc import Iterator
from difflib import get_close_matches
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click
from msgspec.structs import replace

from splitbrain import __version__
from splitbrain.errors import RunDirectoryError, UsageError
from splitbrain.reports.formatting.text import printable
from splitbrain.reports.html.campaign_page import render_overview
from splitbrain.reports.terminal.brief import command_line
from splitbrain.reports.terminal.verbose import Line
from splitbrain.support import shell
from splitbrain.support.units import SECOND
from splitbrain.systems.running.names import public

from ..campaign.execution.bundling import Bundler
from ..campaign.execution.code_version import changes, code_of, names_of
from ..campaign.execution.early_verdicts import EarlyVerdicts
from ..campaign.execution.inventory import require_runnable
from ..campaign.execution.job import Job
from ..campaign.execution.plan import CampaignPlan
from ..campaign.execution.pool import Limits, Pool
from ..campaign.execution.search_jobs import SearchJobs
from ..campaign.execution.store import PAGE, ROWS, CampaignMetadata, Store, campaigns, create, read_about, read_inputs
from ..campaign.grouping.examples import ExampleSaver, stored_at
from ..campaign.grouping.tally import Tally
from ..campaign.output import terminal
from ..campaign.output.junit import junit as junit_of
from ..campaign.output.markdown import markdown as markdown_of
from ..campaign.output.page import overview, redirect_to
from ..campaign.session import CampaignSession
from ..campaign.tracking.campaign_run import CampaignRun
from ..campaign.tracking.failure_db import CAUSES, FailureDatabase, as_text
from ..campaign.tracking.retention import load_failure_db, prune
from ..campaign.tracking.triage import Triage, triage_of
from ..definition import catalogue
from ..definition.dates import SEEDED
from ..definition.input_files import current_hashes
from ..exit_codes import BAD_INPUT, NOT_A_PASS, worst
from ..runner.replay_command import replay_command
from ..runtimes.provenance import changed_files
from ..runtimes.registry import runtime_kind_for
from ..storage.run_directory import link_latest, wrap_os_errors
from ..storage.stored_bundles import prune_bundles, store_bundle
from . import completion
from .campaign_file import Contents, of_tests, read
from .commands import keep_failing
from .common_options import runs_dir, shrinking
from .help import COMMON_OF_TESTS, OF_TESTS, Command
from .jobs import jobs, jobs_option
from .json_output import Document, Output, absent_document, json_option, path_of, tally_document
from .option_types import length, number, size
from .project_defaults import isolation
from .result_files import WRITTEN, require_folder, written
from .run_options import RunOptions, run_options
from .terminal import Status, announce, show, shown_path
from .verbosity import verbosity, verbosity_options

if TYPE_CHECKING:
    from ..campaign.execution.dask_pool import Cluster

SEEDS: Final = 100
"""How many each test gets if nothing is said."""
LONGEST_NAME: Final = 40


@click.command(
    cls=Command,
    examples=(
        "splitbrain campaign raft paxos --for 1m",
        "splitbrain campaign nightly.toml --junit results.xml",
        "splitbrain campaign nightly.toml --resume",
    ),
    groups=OF_TESTS,
    common=f"{COMMON_OF_TESTS} --junit",
)
@click.argument("what", nargs=-1, required=True, metavar="FILE.toml | SYSTEM...", shell_complete=completion.systems)
@length(
    "--for",
    help="Run consecutive seeds for this long, including the time spent shrinking failures.",
)
@number("--seeds", help=f"Number of seeds per configuration. [default: {SEEDS}]")
@number("--seed", low=0, help="First seed. [default: 0; with --for, continue from the previous campaign]")
@click.option("--resume", is_flag=True, help="Continue the last campaign with the same name.")
@click.option("--name", help="Campaign name, also used for its directory. [default: the file name or the system names]")
@jobs_option(formerly="--processes")
@click.option("--cluster", metavar="ADDRESS", help="Run the tests on a Dask cluster, for example tcp://scheduler:8786.")
@length(
    "--wait-for-workers", default="20s", help="Stop the campaign if the cluster has no usable worker for this long."
)
@click.option(
    "--keep-bundle", is_flag=True, help="Store the adapter and its programs with failures, for `replay --bundle`."
)
@number(
    "--max-failures",
    help="Stop after this many failures, not counting those that the campaign file lists as known.",
)
@number("--keep", low=0, default=3, help="Number of runs to save per failure group. The simplest runs are preferred.")
@click.option("--junit", type=WRITTEN, help="Write the results to this file as JUnit XML.")
@click.option("--markdown", type=WRITTEN, help="Write the results to this file as Markdown.")
@length(
    "--test-time",
    default="10m",
    help="Time limit per run. In real time, the run's own duration is added to it.",
)
@size("--test-memory", default="4G", help="Memory limit per run.")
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
    wait_for_workers: int,
    keep_bundle: bool,
    max_failures: int | None,
    keep: int,
    junit: Path | None,
    markdown: Path | None,
    test_time: int,
    test_memory: int,
    shrink_seconds: float,
    requested: RunOptions,
    runs_dir: Path,
    **more: int | None,
) -> Output:
    """Run many seeds and configurations on all cores, and group the failures.

    Pass one or more systems with the options of `splitbrain run`, or a TOML campaign file. Command-line options
    override the file. One run per failure group is shrunk. Failure groups are tracked across campaigns with the same
    name until they are resolved. Use --resume to continue an interrupted campaign.
    """
    wanted = _wanted(what, requested, seed)
    time_for = more["for"] or (None if seeds else wanted.time)
    if seeds and more["for"]:
        raise UsageError("--seeds and --for are mutually exclusive: pass only one")
    for path in (junit, markdown):
        require_folder(path)
    plan = CampaignPlan(
        tests=tuple(dict.fromkeys(wanted.tests)),
        seeds=None if time_for else seeds or wanted.seeds or SEEDS,
        seconds=time_for / SECOND if time_for else None,
    )
    name = _name(name or _usual_name(tuple(map(public, what))))
    if cluster is None:
        require_runnable(plan.tests)
    earlier = campaigns(runs_dir, name)
    if resume and not earlier:
        raise UsageError(f"no campaign named {name} in {runs_dir}: omit --resume to start one")
    resumed = earlier.pop() if resume else None
    before = load_failure_db(earlier, _note)
    if not wanted.has_seed:
        plan = plan.from_seed(_first_seed(plan, resumed, before))
    about = CampaignMetadata(
        name=name, plan=plan, provenance=code_of(plan.tests), names=names_of(plan.tests), known=wanted.known
    )
    if resumed is not None:
        _require_same(resumed, about)
    limits = Limits(test_time / SECOND, test_memory)
    early, status = EarlyVerdicts(), Status()
    bundler = Bundler(plan.tests, limits, _note) if keep_bundle else None
    executor: Cluster | Pool
    if cluster is None:
        at_once = 1 if all(test.alone for test in plan.tests) else jobs()
        executor, where = (
            Pool(at_once, limits, early=early),
            f"{at_once} in parallel" if at_once > 1 else "one at a time",
        )
    else:
        from ..campaign.execution.dask_pool import Cluster as Dask  # which few have

        patience = min(wait_for_workers, time_for or wait_for_workers) / SECOND
        bundle = (bundler or Bundler(plan.tests, limits, _note)).bundle
        executor = Dask(cluster, limits, plan.tests, bundle, patience, early, status.complain)
        at_once, where = executor.threads, f"on {cluster}"
    directory = resumed or create(runs_dir, about)
    search = SearchJobs(plan.tests, runs_dir, directory)
    if bundler is not None:  # A campaign that is killed needs it too.
        store_bundle(runs_dir, bundler.bundle)
    with Store(directory) as store:
        with wrap_os_errors(directory / CAUSES):
            (directory / CAUSES).unlink(missing_ok=True)  # If this sitting is killed, the file is out of date.
        night = CampaignRun(directory, about, before, keep).read()
        tally = night.tally
        keep_failing(lambda: tally.failures)
        sitting = CampaignSession(
            night,
            store,
            ExampleSaver(directory, plan, tally, keep, shrink_seconds, at_once),
            search,
            max_failures,
            early,
            status,
        )
        announce(sitting.beginning(where))
        for note in sorted({runtime_kind_for(each.test).machine_note() for each in plan.tests} - {""}):
            announce(f"note: {note}")
        with executor, sitting.shown():
            interrupted = sitting.run(executor)
        link_latest(runs_dir, _newest_failure(directory, plan, tally))
        triage = triage_of(night, interrupted=interrupted)
        if written(directory / CAUSES, lambda: as_text(triage.memory)):
            prune(runs_dir, triage.memory)
        if bundler is not None and tally.groups:  # Store it again, because a concurrent campaign may have pruned it.
            try:
                bundler.extend(sitting.inputs)
                store_bundle(runs_dir, bundler.bundle)
            except (UsageError, RunDirectoryError) as error:
                _note(f"the stored bundle may be incomplete: {error}")
        prune_bundles(runs_dir)
        show([Line(""), *terminal.summary(triage)] if verbosity() == "verbose" else [*terminal.digest(triage)])
        spent = terminal.time_spent(sitting.seconds, sitting.keeping_seconds, shrinks=bool(shrink_seconds))
        page = directory / PAGE
        content = partial(overview, directory, plan, triage, spent, _origin(about), sitting.shrinking)
        reported = written(page, lambda: render_overview(content()))
        if reported:
            written(runs_dir / f"{name}.html", lambda: redirect_to(directory))
    asked_for = [
        junit is None
        or written(junit, lambda: junit_of(name, triage, interrupted=interrupted, seconds=sitting.seconds)),
        markdown is None or written(markdown, lambda: markdown_of(name, triage)),
        not sitting.problem,
    ]
    codes = [triage.exit_code, *([] if all(asked_for) else [BAD_INPUT])]
    for text in _near_misses(wanted.known, triage):
        _note(text)
    if sitting.problem:
        click.echo(printable(f"splitbrain: {sitting.problem}"), err=True)
    if interrupted:
        again = shell.join(["splitbrain", *sys.argv[1:], *(() if resume else ("--resume",))])
        show(
            [
                Line(""),
                Line("Interrupted. Finished runs are saved. To continue:", "strong"),
                Line(f"  {again}", "command"),
            ]
        )
        codes.append(NOT_A_PASS)
    verdict = terminal.verdict_line(triage, spent)
    if reported and verbosity() != "verbose":
        show([verdict, command_line("Inspect", replay_command(directory, "show"))])
    else:
        where = f"Report: {shown_path(page)}" if reported else f"Results: {shown_path(directory / ROWS)}"
        show([Line(where, "dim"), verdict])
    return worst(codes), lambda: _document(directory, plan, triage, interrupted)


def _newest_failure(directory: Path, plan: CampaignPlan, tally: Tally) -> Path | None:
    """The kept run that failed last, if possible one with an unknown cause. Without failures, another kept run."""
    kept = [
        ((group.failed, not group.known, row.at, row.number), where)
        for group in tally.groups.values()
        for row in group.examples
        if (where := stored_at(directory, plan, row)).is_dir()
    ]
    return max(kept)[1] if kept else None


def _document(directory: Path, plan: CampaignPlan, triage: Triage, interrupted: bool) -> Document:
    return {
        "kind": "campaign",
        **tally_document(triage.tally, partial(stored_at, directory, plan)),
        "not_seen": [absent_document(each) for each in triage.absent],
        "counts": dict(triage.counts),
        "interrupted": interrupted,
        "report": path_of(directory / PAGE),
        "results": path_of(directory / ROWS),
    }


def _wanted(what: tuple[str, ...], requested: RunOptions, seed: int | None) -> Contents:
    """The tests that the user requests, by a file or by options."""
    files = [each for each in what if each.lower().endswith(".toml")]
    if not files:
        tests = tuple(requested.job(requested.test(system, seed or 0)) for system in what)
        return Contents(tests, has_seed=seed is not None)
    if len(what) > 1:
        raise UsageError(f"{files[0]} already lists the systems to test: pass no other file or system")
    context = click.get_current_context()
    theirs = {"seed", *(str(option.name) for option in of_tests.params)}
    given = [name for name in theirs if context.get_parameter_source(name) is click.core.ParameterSource.COMMANDLINE]
    return read(Path(files[0]), {name: context.params[name] for name in given})


def _first_seed(plan: CampaignPlan, resumed: Path | None, before: FailureDatabase) -> int:
    """The first seed, if the user gave none. A campaign of a given length goes on after the seeds of the last one."""
    if resumed is not None:
        return read_about(resumed).plan.tests[0].test.seed
    return 0 if plan.seconds is None else before.next_seed


def _usual_name(what: tuple[str, ...]) -> str:
    if what[0].lower().endswith(".toml"):
        return Path(what[0]).stem
    name = "+".join(dict.fromkeys(map(catalogue.canonical, what)))
    return name if len(name) <= LONGEST_NAME else f"{what[0]}+{len(what) - 1}"


def _name(text: str) -> str:
    """The text as the name of a directory."""
    return re.sub(r"[^\w.+-]", "_", text).lstrip(".") or "campaign"


def _require_same(directory: Path, now: CampaignMetadata) -> None:
    """Raises UsageError if going on would mix results that have nothing to do with each other."""
    before = read_about(directory)
    for version in {each.splitbrain for each in before.provenance.values()} - {__version__}:
        raise UsageError(f"{directory}: Splitbrain {version} started that campaign: use it, or omit --resume")
    if _without_fixed(before.plan) != _without_fixed(now.plan):
        raise UsageError(f"{directory}: that campaign has different configurations: omit --resume to start a new one")
    inputs = read_inputs(directory)
    for change in (*changes(before.provenance, now.provenance), *changed_files(inputs, current_hashes(inputs))):
        raise UsageError(
            f"{directory}: {change}: check out the recorded version, or omit --resume to start a new campaign"
        )


def _without_fixed(plan: CampaignPlan) -> list[Job]:
    """Campaigns of earlier releases did not store which fields the user had given. And the date moves on."""
    return [replace(job, fixed=(), test=replace(job.test, date=SEEDED)) for job in plan.tests]


def _origin(about: CampaignMetadata) -> str:
    """The code that ran the tests, in words."""
    ours = next(iter(about.provenance.values()))
    commit = "".join(f", {name} commit {commit}" for name, commit in ours.commits.items())
    return f"Splitbrain {ours.splitbrain}, Python {ours.python}{commit}"


def _near_misses(known: tuple[str, ...], triage: Triage) -> Iterator[str]:
    """A note for each entry of `known` that looks as if it were meant for a cause, and does not match it."""
    unused = {*known} - {cause.full_name for cause in triage.memory.causes}
    for cause in triage.causes:
        alike = [each for each in sorted(unused) if each.endswith(f": {cause.name}")]
        for entry in () if cause.known else alike or get_close_matches(cause.full_name, unused, 1, 0.9):
            yield f'"{entry}" in `known` does not match the failure group "{cause.full_name}"'


def _note(text: str) -> None:
    click.echo(printable(f"note: {text}"), err=True)
