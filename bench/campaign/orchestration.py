"""Runs a campaign from start to finish: load its history, run the tests, triage the failures, and write the report.

A named campaign runs repeatedly, for example every night. Each *campaign run* has a directory, and passes a failure
database to the next. A *session* is one invocation, so `--resume` adds a session to the latest campaign run. *Triage*
marks each failure group as new, still there, resolved, and so on. A *bundle* is an archive of the code under test.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Protocol

from msgspec.structs import replace

from splitbrain import __version__
from splitbrain.errors import RunDirectoryError, UsageError
from splitbrain.reports.html.campaign_page import render_overview

from ..definition.dates import SEEDED
from ..definition.input_files import current_hashes
from ..runtimes.provenance import changed_files
from ..runtimes.registry import runtime_kind_for
from ..search.disabled_strategies import disabled_strategy_notes
from ..storage.campaign_directories import campaigns, loaded_campaigns, result_size
from ..storage.file_names import FAILURE_DB, PAGE
from ..storage.lookup import main_example
from ..storage.own_files import CAMPAIGN_LINK, require_replaceable
from ..storage.run_directory import link_latest, mark_campaign, wrap_os_errors
from ..storage.stored_bundles import prune_bundles, store_bundle
from .execution.bundling import Bundler
from .execution.code_version import changes, declared_names, provenance_by_system
from .execution.early_verdicts import EarlyVerdicts
from .execution.inventory import require_runnable
from .execution.job import Job
from .execution.plan import CampaignPlan
from .execution.pool import Limits, Pool
from .execution.search_jobs import SearchJobs
from .execution.store import CampaignMetadata, RowWriter, create, read_inputs, read_metadata
from .grouping.examples import ExampleSaver, example_directory
from .grouping.tally import Tally
from .output import terminal
from .output.page import ReportLinks, describe_versions, overview, redirect_to, report_url
from .screen import Screen
from .session import CampaignSession
from .tracking.campaign_run import CampaignRun
from .tracking.failure_db import FailureDatabase, as_text
from .tracking.retention import load_failure_db, prune
from .tracking.triage import Triage, triage_of
lazy from .execution.dask_pool import Cluster


@dataclass(frozen=True, kw_only=True)
class CampaignSettings:
    """The parsed options of `splitbrain campaign`. `has_seed` is true if the user chose the first seed."""

    name: str
    plan: CampaignPlan
    has_seed: bool
    known: tuple[str, ...]  # names or glob patterns of failures that do not fail the campaign
    runs_dir: Path
    resume: bool
    limits: Limits
    jobs: int  # the number of local worker processes
    cluster: str | None
    worker_wait_seconds: float
    keep_bundle: bool
    max_failures: int | None
    examples_per_group: int
    shrink_seconds: float


@dataclass(frozen=True, kw_only=True)
class CampaignResult:
    """The result of `run_campaign`. `error` is the reason why the session had to stop, or empty."""

    directory: Path
    plan: CampaignPlan
    triage: Triage
    interrupted: bool
    error: str
    seconds: float
    time_summary: str
    has_report: bool


class CampaignConsole(Screen, Protocol):
    """The interface through which a campaign reports to its caller."""

    def note(self, text: str) -> None: ...
    def show_summary(self, triage: Triage) -> None: ...

    def track_failures(self, tally: Tally) -> None:
        """Receive the live tally, so that a failure determines the exit code even if the campaign raises later."""

    def write_file(self, path: Path, render: Callable[[], str]) -> bool:
        """Write a file and return True, or report the error and return False."""


def run_campaign(settings: CampaignSettings, console: CampaignConsole) -> CampaignResult:
    """Start or resume a campaign. Raises UsageError if its tests cannot run or it cannot be resumed."""
    if settings.cluster is None:
        require_runnable(settings.plan.tests)
    link_page = settings.runs_dir / f"{settings.name}.html"
    if link_page.exists():
        require_replaceable(link_page, CAMPAIGN_LINK)
    resumed, earlier = _find_history(settings)
    sizes = tuple((path.name, result_size(path)) for path in earlier)  # Measure first: some may still be running.
    failure_db = load_failure_db(earlier, console.note)
    metadata = replace(_metadata(settings, resumed, failure_db), loaded_sizes=sizes)
    plan = metadata.plan
    runs_dir = settings.runs_dir
    example_count = settings.examples_per_group

    early = EarlyVerdicts()  # the failures of jobs that are still running
    bundler = Bundler(plan.tests, settings.limits, console.note) if settings.keep_bundle else None
    executor, concurrency = _create_executor(settings, plan, bundler, early, console)
    directory = resumed or create(runs_dir, metadata)
    search = SearchJobs(plan.tests, runs_dir, directory, repeats_failures=settings.has_seed)
    if bundler is not None:  # Store it now, in case the campaign is killed.
        store_bundle(runs_dir, bundler.bundle)

    with RowWriter(directory) as store:
        mark_campaign(directory)
        # An earlier session's failure database and page would be stale if this session were killed.
        for path in (directory / FAILURE_DB, directory / PAGE):
            with wrap_os_errors(path):
                path.unlink(missing_ok=True)
        campaign_run = CampaignRun(directory, metadata, failure_db, example_count).read()
        tally = campaign_run.tally
        console.track_failures(tally)

        # Run the tests.
        saver = ExampleSaver(directory, plan, tally, example_count, settings.shrink_seconds, concurrency)
        session = CampaignSession(campaign_run, store, saver, search, settings.max_failures, early, console)
        console.announce(session.plan_line(_describe_executor(settings.cluster, concurrency)))
        for note in (*_machine_notes(plan), *_search_notes(plan)):
            console.announce(f"note: {note}")
        with executor, session.showing_progress():
            interrupted = session.run(executor)

        # Store the new failure database. Only then is it safe to delete old campaign runs.
        triage = triage_of(campaign_run, interrupted=interrupted)
        if console.write_file(directory / FAILURE_DB, lambda: as_text(triage.failure_db)):
            prune(runs_dir, triage.failure_db)
        link_latest(runs_dir, main_example(directory))
        mark_campaign(directory)  # Another command may have saved a run in the meantime.
        if bundler is not None and tally.buckets:  # Some run did not pass.
            _update_bundle(runs_dir, bundler, session.inputs, console)
        prune_bundles(runs_dir)

        # Report to the terminal and as HTML.
        session.show_table()
        tally.outlook = search.outlook()
        console.show_summary(triage)
        time_summary = terminal.time_spent(session.seconds, session.saving_seconds)
        links = ReportLinks(partial(example_directory, directory, plan), partial(report_url, directory))
        page_content = partial(
            overview, directory, plan, triage, time_summary, describe_versions(metadata), session.shrink_note, links
        )
        has_report = console.write_file(directory / PAGE, lambda: render_overview(page_content()))
        if has_report:
            console.write_file(link_page, lambda: redirect_to(directory))
    return CampaignResult(
        directory=directory,
        plan=plan,
        triage=triage,
        interrupted=interrupted,
        error=session.problem,
        seconds=session.seconds,
        time_summary=time_summary,
        has_report=has_report,
    )


def _find_history(settings: CampaignSettings) -> tuple[Path | None, list[Path]]:
    """Return the directory to resume, if any, and the campaign runs whose failure groups this one inherits."""
    earlier = campaigns(settings.runs_dir, settings.name)
    if not settings.resume:
        return None, earlier
    if not earlier:
        raise UsageError(f"no campaign named {settings.name} in {settings.runs_dir}: omit --resume to start one")
    resumed = earlier.pop()
    return resumed, loaded_campaigns(resumed, earlier)


def _metadata(settings: CampaignSettings, resumed: Path | None, failure_db: FailureDatabase) -> CampaignMetadata:
    plan = settings.plan
    if not settings.has_seed:
        plan = plan.from_seed(_first_seed(plan, resumed, failure_db))
    metadata = CampaignMetadata(
        name=settings.name,
        plan=plan,
        provenance=provenance_by_system(plan.tests),
        names=declared_names(plan.tests),
        known=settings.known,
    )
    if resumed is not None:
        _require_resumable(resumed, metadata)
    return metadata


def _create_executor(
    settings: CampaignSettings,
    plan: CampaignPlan,
    bundler: Bundler | None,
    early: EarlyVerdicts,
    console: CampaignConsole,
) -> tuple[Cluster | Pool, int]:
    """Return the executor and the number of tests that it runs concurrently."""
    limits = settings.limits
    if settings.cluster is None:
        concurrency = 1 if all(job.is_real_time for job in plan.tests) else settings.jobs
        return Pool(concurrency, limits, early=early, on_slow_run=console.note, on_note=console.note), concurrency
    bundle = (bundler or Bundler(plan.tests, limits, console.note)).bundle
    cluster = Cluster(settings.cluster, limits, plan.tests, bundle, settings.worker_wait_seconds, early, console.warn)
    return cluster, cluster.threads


def _describe_executor(cluster: str | None, concurrency: int) -> str:
    if cluster is not None:
        return f"on {cluster}"
    return f"{concurrency} in parallel" if concurrency > 1 else "one at a time"


def _machine_notes(plan: CampaignPlan) -> list[str]:
    return sorted({runtime_kind_for(job.test).machine_note() for job in plan.tests} - {""})


def _search_notes(plan: CampaignPlan) -> list[str]:
    return sorted({note for job in plan.tests for note in disabled_strategy_notes(job.test)})


def _update_bundle(runs_dir: Path, bundler: Bundler, inputs: dict[str, str], console: CampaignConsole) -> None:
    """Add the files that the runs read, and store the bundle again: a concurrent campaign may have pruned it."""
    try:
        bundler.extend(inputs)
        store_bundle(runs_dir, bundler.bundle)
    except (UsageError, RunDirectoryError) as error:
        console.note(f"the stored bundle may be incomplete: {error}")


def _first_seed(plan: CampaignPlan, resumed: Path | None, failure_db: FailureDatabase) -> int:
    """Return the default first seed. A time-limited campaign continues after the seeds of the previous one."""
    if resumed is not None:
        return read_metadata(resumed).plan.tests[0].test.seed
    return 0 if plan.seconds is None else failure_db.next_seed


def _require_resumable(directory: Path, current: CampaignMetadata) -> None:
    """Raise UsageError if the tests, code or inputs have changed, because resuming would mix unrelated results."""
    stored = read_metadata(directory)
    for version in {each.splitbrain for each in stored.provenance.values()} - {__version__}:
        raise UsageError(f"{directory}: Splitbrain {version} started that campaign: use it, or omit --resume")
    if _comparable_jobs(stored.plan) != _comparable_jobs(current.plan):
        raise UsageError(f"{directory}: that campaign has different configurations: omit --resume to start a new one")
    inputs = read_inputs(directory)
    for change in (*changes(stored.provenance, current.provenance), *changed_files(inputs, current_hashes(inputs))):
        raise UsageError(
            f"{directory}: {change}: check out the recorded version, or omit --resume to start a new campaign"
        )


def _comparable_jobs(plan: CampaignPlan) -> list[Job]:
    """Return the jobs without their date, which advances, and without `fixed`."""
    return [replace(job, fixed=(), test=replace(job.test, date=SEEDED)) for job in plan.tests]
