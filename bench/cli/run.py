"""`splitbrain run` runs one seed (`run_one`), or a *series* of consecutive seeds (`run_many`)."""

from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

import click
from msgspec.structs import replace

from splitbrain.checkers.checker import Budget
from splitbrain.errors import UsageError
from splitbrain.reports.terminal.line import Line
from splitbrain.support import shell
from splitbrain.support.interrupts import INTERRUPTS

from ..campaign.execution.job import Job
from ..campaign.execution.row import ResultRow
from ..campaign.grouping.failure_groups import failure_groups_of
from ..campaign.output.junit import junit as junit_of
from ..campaign.output.terminal import last_line
from ..campaign.seed_series import SeriesRunner
from ..campaign.tracking.triage import Triage
from ..definition import catalogue
from ..definition.recorded_walk import is_reduced
from ..definition.test import Test
from ..exit_codes import BAD_INPUT, worst
from ..run import RunResult
from ..runner.replay_command import duration
from ..runtimes.registry import runtime_kind_for
from ..storage.run_directory import run_path
from ..verdict_guard import VerdictGuard
from . import completion
from .campaign_file import is_campaign_file
from .commands import preserve_failure_exit
from .common_options import random_seed, runs_dir, shrinking
from .explain import explain_run
from .help import COMMON_TEST_OPTIONS, TEST_OPTION_GROUPS, Command
from .hints import extra_arguments_message
from .jobs import jobs, jobs_option
from .json_output import Document, Output, json_option, result_document, tally_document
from .option_types import duration_option, integer_option
from .project_defaults import isolation
from .result_files import OUTPUT_FILE, require_folder, try_write
from .run_options import RunOptions, run_options
from .run_output import run_and_show
from .series import Series, row_lines
from .terminal import announce, reporter, show
from .verbosity import verbosity_options

# The folder in the runs directory.
CAMPAIGN = "default"
UNTIL_FAILURE_SEEDS: Final = 1000
"""Number of seeds that --until-failure tries by default."""


class _RunCommand(Command):
    """Suggests a campaign if it is given several systems."""

    allow_extra_args = True

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        extra = super().parse_args(ctx, args)
        if extra and not ctx.resilient_parsing:
            ctx.fail(extra_arguments_message(ctx.params["system"], extra))
        return extra


@click.command(
    cls=_RunCommand,
    examples=(
        "splitbrain run registers.py --until-failure",
        "splitbrain run registers.py --for 5m --junit results.xml",
        "splitbrain run raft --bug reads-locally --until-failure",
        "splitbrain run etcd --faults kill,partition --time 30s",
    ),
    groups=TEST_OPTION_GROUPS,
    common=f"{COMMON_TEST_OPTIONS} --operations --fail-on --shrink",
)
@click.argument("system", shell_complete=completion.systems)
@integer_option(
    "--seed",
    low=0,
    help="Random seed. In simulated mode, the same seed reproduces the same run. [default: random; printed]",
)
@integer_option(
    "--seeds",
    help="Number of runs, with consecutive seeds starting at --seed. "
    f"[default: 1; with --until-failure {UNTIL_FAILURE_SEEDS}]",
)
@duration_option("--for", help="Run consecutive seeds for this much wall-clock time, then finish the runs in progress.")
@click.option("--until-failure", is_flag=True, help="Stop at the first run that is invalid or crashes, and explain it.")
@click.option("--junit", type=OUTPUT_FILE, help="Write the results to this file as JUnit XML.")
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
    requested: RunOptions,
    runs_dir: Path,
    **reserved_words: int | None,
) -> Output:
    """Run a workload against SYSTEM while injecting faults, and check the history.

    SYSTEM is a name (see `splitbrain list systems`), a Python file or package, or module:attribute. To test a running
    cluster, pass a compose file or a cluster file (.toml). With --mode simulated, the services of a compose file are
    started in the simulator.
    """
    # `for` is a Python keyword, so it cannot be a parameter. The value is in nanoseconds.
    time_limit = reserved_words["for"]
    if seeds and time_limit:
        raise UsageError("--seeds and --for are mutually exclusive: pass only one")
    if is_campaign_file(system):
        raise UsageError(f"{system} is a campaign file: use `splitbrain campaign {shell.quote(system)}`")
    if not seeds and not time_limit:
        seeds = UNTIL_FAILURE_SEEDS if until_failure else 1

    test = requested.test(system, random_seed() if seed is None else seed)
    if catalogue.is_simulated_compose_file(test.system, test.world):
        _announce_services(test)
    elif note := runtime_kind_for(test).machine_note():
        announce(f"note: {note}")

    seed_note = " (chosen at random)" if seed is None else ""
    # Only a series collects coverage and writes JUnit XML, so these options make a series of one seed.
    if seeds == 1 and not until_failure and not requested.coverage and junit is None:
        result = run_one(
            test, runs_dir, seed_note, requested.budget, requested.pcap, requested.keep_data, shrink_seconds
        )
        return result.exit_code, lambda: result_document(result)
    require_folder(junit)
    series = Series(test.system, runs_dir, seeds, until_failure, time_limit)
    will_shrink = until_failure and shrink_seconds > 0 and not is_reduced(test)
    job = replace(requested.job(test), short_trace=will_shrink)
    return _run_series(job, series, seed_note, shrink_seconds, junit)


def _run_series(job: Job, series: Series, seed_note: str, shrink_seconds: float, junit: Path | None) -> Output:
    """Run several seeds, explain the failure that `--until-failure` found, and print the totals."""
    # After a failure, exit with 1 even on Ctrl-C or an error. A `VerdictGuard` turns those into `notes`.
    preserve_failure_exit(lambda: series.has_failed or series.tally.failures)
    last_failure = run_many(job, series, seed_note)
    failure: Document | None = None
    # The explanation reads the saved run, and warnings may mean that some of its files were not written.
    if series.failure is not None and series.failure.directory and not series.failure.warnings:
        with VerdictGuard("its explanation") as guard:
            series.introduce(series.failure)
            directory = Path(series.failure.directory)
            _, build_document = explain_run(directory, shrink_seconds, events=False, result=last_failure)
            failure = build_document()
        if guard.notes:
            show([*row_lines(replace(series.failure, warnings=guard.notes))])
    with INTERRUPTS.deferred():
        interrupted = series.failure is None and not series.is_complete
        show([last_line(series.tally, series.seconds, interrupted=interrupted)])
        stored = junit is None or try_write(junit, partial(_junit, job.test.system, series, interrupted))
    code = series.exit_code if stored else worst([series.exit_code, BAD_INPUT])
    return code, lambda: {"kind": "series", **tally_document(series.tally, _directory_of), "failure": failure}


def _announce_services(test: Test) -> None:
    """Print each service's program and the ignored Compose keys, which may also explain a failed start."""
    application = catalogue.system(test.system, test.world, test.workload, test.options)
    for limit in application.fault_model.note.split("; "):
        announce(f"note: {limit}")


def _junit(name: str, series: Series, interrupted: bool) -> str:
    """Render JUnit XML that agrees with the exit code."""
    groups = failure_groups_of(series.tally, _directory_of)
    is_inconclusive = any(group.is_inconclusive for group in groups) and not series.tolerates_inconclusive_runs
    reason = "a run was inconclusive" if is_inconclusive else ""
    return junit_of(name, Triage(series.tally, groups, inconclusive_reason=reason), interrupted=interrupted)


def _directory_of(row: ResultRow) -> Path | None:
    return Path(row.directory) if row.directory else None


def run_one(
    test: Test, runs: Path, seed_note: str, budget: Budget, pcap: bool, keep_data: bool, shrink_seconds: float = 0.0
) -> RunResult:
    """Run a test, save it, and print the result."""
    label = f"{catalogue.declared_name(test.system)}, seed {test.seed}{seed_note}"
    announce(f"running {label}")
    where = run_path(runs, CAMPAIGN, test)
    return run_and_show(
        test, where, label, budget=budget, pcap=pcap, keep_data=keep_data, shrink_seconds=shrink_seconds, latest_in=runs
    )


def run_many(job: Job, series: Series, seed_note: str) -> RunResult | None:
    """Run every seed of the series, save the runs that do not pass, and return `SeriesRunner.last_failure`."""
    name = series.tally.name_of(job.test.system)
    extent = f" for {duration(series.time_limit)}," if series.time_limit else f", {series.seeds}"
    noun = "seed" if series.seeds == 1 else "seeds"
    announce(f"running {name}{extent} {noun} starting at {job.test.seed}{seed_note}")
    search = None
    guard = VerdictGuard("the search", lambda: series.tally.failures)
    with reporter(name) as progress, guard, suppress(KeyboardInterrupt):
        search = SeriesRunner(job, series, CAMPAIGN, progress, jobs())
        search.run()
    with INTERRUPTS.deferred():
        series.close()
        show([Line(f"note: {text}", "unsure") for text in guard.notes])
    return None if search is None else search.last_failure
