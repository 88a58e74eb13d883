"""Renders the page of a run or a campaign from its stored files alone, for `show` and `serve`."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from splitbrain.checkers.checker import Checker
from splitbrain.errors import SplitbrainError
from splitbrain.reports.html.campaign_page import render_overview
from splitbrain.reports.html.run_page import render
from splitbrain.reports.html.viewer import redaction

from ..campaign.execution.row import ResultRow
from ..campaign.execution.store import read_metadata
from ..campaign.output.page import ReportLinks, describe_versions, overview
from ..campaign.output.stored_triage import stored_triage
from ..campaign.output.terminal import time_spent
from ..checking.files.checker_choice import checkers_of_run
from ..definition.catalogue import without_loading
from ..pipeline.run_writer import report_of
from ..storage.file_names import RESULTS, SHRUNK_DIR, TEST
from ..storage.run_directory import read_recorded
from ..storage.saved_runs import load_saved_run
from ..storage.stored_run import read_run


@without_loading()
def run_page(directory: Path, *, is_redacted: bool = False) -> str:
    """Raises SplitbrainError if the run's files cannot be read."""
    run = read_run(directory)
    smallest = read_run(directory / SHRUNK_DIR) if (directory / SHRUNK_DIR / RESULTS).exists() else None
    checkers: Sequence[Checker] = ()
    with suppress(SplitbrainError):  # A user's own workload is not loaded, so it gets no linearization diagram.
        choice = checkers_of_run(run.history, directory)
        checkers = choice.checkers if choice.is_from_workload else ()
    if is_redacted:
        parts = run.record, run.history, run.verdicts, run.servers, smallest
        return render(*parts, checkers=checkers, trace=run.trace, redact=redaction.redacted)
    return report_of(read_recorded(directory).test, run, checkers, smallest, name=directory.name)


@without_loading()
def campaign_page(directory: Path, url_of: Callable[[Path], str]) -> str:
    """`url_of` returns the link to a run directory's report. Raises RunDirectoryError if a file cannot be read."""
    # A run's id depends on its system and on the release, so saved runs are recognized by their content.
    saved = filter(None, (load_saved_run(test.parent) for test in sorted(directory.glob(f"*/{TEST}"))))
    directories = {(run.system, run.bug, run.seed, run.grade, run.operations): run.directory for run in saved}

    def locate(row: ResultRow) -> Path | None:
        return directories.get((row.system, row.bug, row.seed, row.grade, row.counted_operations))

    metadata = read_metadata(directory)
    triage = stored_triage(directory, metadata, locate)
    spent = time_spent(triage.tally.elapsed_seconds, 0)
    links = ReportLinks(locate, url_of)
    return render_overview(
        overview(directory, metadata.plan, triage, spent, describe_versions(metadata), lambda _: "", links)
    )
