"""Runs the consecutive seeds of `splitbrain run --seeds`, `--for` and `--until-failure`."""

from contextlib import suppress
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from splitbrain.reports.terminal.line import Line
from splitbrain.support.interrupts import INTERRUPTS

from ..campaign.execution.job import Job
from ..campaign.execution.row import ResultRow
from ..campaign.grouping.failure_groups import failure_groups_of
from ..campaign.output.junit import junit as junit_of
from ..campaign.output.terminal import last_line
from ..campaign.seed_series import SeriesRunner
from ..campaign.tracking.triage import Triage
from ..definition.recorded_walk import is_reduced
from ..definition.test import Test
from ..exit_codes import BAD_INPUT, worst
from ..pipeline.run import RunResult
from ..runner.replay_command import duration
from ..search.disabled_strategies import disabled_strategy_notes
from ..storage.own_files import JUNIT_XML, require_replaceable
from ..verdict_guard import VerdictGuard
from .campaign_json import tally_document
from .commands import preserve_failure_exit
from .found_failure import explain_failure
from .job_options import job_for
from .jobs import jobs
from .json_output import Document, Output
from .result_files import try_write
from .run_options import RunOptions
from .run_output import CAMPAIGN
from .series import Series, row_lines
from .terminal import announce, reporter, show


def run_series(
    test: Test, requested: RunOptions, series: Series, seed_note: str, shrink_seconds: float, junit: Path | None
) -> Output:
    """Run several seeds, explain the failure that `--until-failure` found, and print the totals."""
    require_replaceable(junit, JUNIT_XML)
    will_shrink = series.until_failure and shrink_seconds > 0 and not is_reduced(test)
    skips_diagnosis = series.until_failure and not shrink_seconds
    job = replace(job_for(requested, test), short_trace=will_shrink, skips_diagnosis=skips_diagnosis)

    # After a failure, exit with 1 even on Ctrl-C or an error. A `VerdictGuard` turns those into `notes`.
    preserve_failure_exit(lambda: series.has_failed or series.tally.failures)
    last_failure = run_many(job, series, seed_note)
    failure: Document | None = None
    # The explanation reads the saved run, and warnings may mean that some of its files were not written.
    if series.failure is not None and series.failure.directory and not series.failure.warnings:
        with VerdictGuard("its explanation") as guard:
            series.introduce(series.failure)
            directory = Path(series.failure.directory)
            _, build_document = explain_failure(directory, shrink_seconds, last_failure)
            failure = build_document()
        if guard.notes:
            show([*row_lines(replace(series.failure, warnings=guard.notes))])
    with INTERRUPTS.deferred():
        interrupted = series.failure is None and not series.is_complete
        show([last_line(series.tally, series.seconds, interrupted=interrupted)])
        stored = junit is None or try_write(junit, partial(_junit, job.test.system, series, interrupted))
    code = series.exit_code if stored else worst([series.exit_code, BAD_INPUT])
    return code, lambda: {"kind": "series", **tally_document(series.tally, _directory_of), "failure": failure}


def run_many(job: Job, series: Series, seed_note: str) -> RunResult | None:
    """Run every seed of the series, save the runs that do not pass, and return `SeriesRunner.last_failure`."""
    name = series.tally.name_of(job.test.system)
    extent = f" for {duration(series.time_limit)}," if series.time_limit else f", {series.seeds}"
    noun = "seed" if series.seeds == 1 else "seeds"
    announce(f"running {name}{extent} {noun} starting at {job.test.seed}{seed_note}")
    if series.until_failure:
        for note in disabled_strategy_notes(job.test):
            announce(f"note: {note}")
    search = None
    guard = VerdictGuard("the search", lambda: series.tally.failures)
    with reporter(name) as progress, guard, suppress(KeyboardInterrupt):
        search = SeriesRunner(job, series, CAMPAIGN, progress, jobs())
        search.run()
    with INTERRUPTS.deferred():
        series.close()
        show([Line(f"note: {text}", "unsure") for text in guard.notes])
    return None if search is None else search.last_failure


def _junit(name: str, series: Series, interrupted: bool) -> str:
    """Render JUnit XML that agrees with the exit code."""
    groups = failure_groups_of(series.tally, _directory_of)
    reason = series.tally.result().reason
    return junit_of(name, Triage(series.tally, groups, inconclusive_reason=reason), interrupted=interrupted)


def _directory_of(row: ResultRow) -> Path | None:
    return Path(row.directory) if row.directory else None
