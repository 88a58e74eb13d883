"""`splitbrain show`"""

import os
import sys
import webbrowser
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import click

from splitbrain.checkers.checker import Checker
from splitbrain.errors import RunDirectoryError, SplitbrainError
from splitbrain.reports.formatting.text import printable
from splitbrain.reports.html.run_page import render
from splitbrain.reports.html.viewer import redaction
from splitbrain.reports.terminal.line import Line
from splitbrain.reports.trace.storage import TRACE
from splitbrain.support import output_file

from ..checking.files.checker_choice import checkers_of_run
from ..exit_codes import INVALID, exit_code_for
from ..runner.replay_command import replay_command
from ..storage.campaign_directories import is_campaign
from ..storage.file_names import PAGE, REPORT, RESULTS, SHRUNK_DIR
from ..storage.recordings import find_recording
from ..storage.run_directory import read_record, wrap_os_errors
from ..storage.stored_run import read_run
from .common_options import runs_dir
from .help import Command
from .run_argument import choose_result, choose_run
from .terminal import show
lazy from .missing_trace import add_trace


@click.command(
    cls=Command,
    examples=(
        "splitbrain show",
        "splitbrain show c8dfa8",
        "splitbrain show nightly",
        "splitbrain show --redacted shared.html",
    ),
)
@click.argument("recorded", metavar="[RUN]", required=False)
@click.option(
    "--redacted",
    metavar="FILE",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Write a copy of the run's report without source code and state to this file, and open that.",
)
@runs_dir
def command(recorded: str | None, redacted: Path | None, runs_dir: Path) -> None:
    """Open the report of RUN in a browser.

    RUN is a run directory, a run id or a prefix of one, `latest`, or a campaign's name or directory. The default is
    the campaign that ran last, or after a single run the latest failure, including that of a `Recorder`. A simulated
    run that did not fail is rerun first, to record its trace. Set BROWSER to choose the browser.
    """
    choose = choose_run if redacted else choose_result
    recording = None if redacted else find_recording(recorded, runs_dir)
    page = recording / REPORT if recording else _page(choose(recorded, runs_dir))
    if redacted:
        _write_redacted(page, redacted)
    url = (redacted or page).resolve().as_uri()
    show([Line(f"Report: {url}")])
    if not (_has_display() and webbrowser.open(url)):
        click.echo("note: no browser was found: open the report yourself, or run `splitbrain serve`", err=True)


def _page(directory: Path) -> Path:
    """Return the HTML file of a campaign or run. For a run, first record its trace if that is missing."""
    if is_campaign(directory):
        if not (directory / PAGE).exists():
            advice = "follow it with `splitbrain serve`, or continue it with --resume"
            raise RunDirectoryError(f"{directory}: the campaign has not finished: {advice}")
        return directory / PAGE
    if not (directory / REPORT).exists():
        raise RunDirectoryError(f"{directory}: the run has no report: `{replay_command(directory)}` writes a new one")
    _add_missing_trace(directory)
    return directory / REPORT


def _add_missing_trace(directory: Path) -> None:
    """Trace a simulated run that did not fail. If that is impossible, its report is still worth opening."""
    record = read_record(directory)
    # Only a simulated run has an event log.
    if record is None or not record.event_log or exit_code_for(record.grade) == INVALID or (directory / TRACE).exists():
        return
    try:
        add_trace(directory, record)
    except SplitbrainError as error:
        click.echo(printable(f"note: no trace was recorded: {error}"), err=True)


def _write_redacted(page: Path, target: Path) -> None:
    directory = page.parent
    run = read_run(directory)
    smallest = read_run(directory / SHRUNK_DIR) if (directory / SHRUNK_DIR / RESULTS).exists() else None
    checkers: Sequence[Checker] = ()
    with suppress(SplitbrainError):  # A user's own workload is not loaded, so it gets no linearization diagram.
        choice = checkers_of_run(run.history, directory)
        checkers = choice.checkers if choice.is_from_workload else ()
    parts = run.record, run.history, run.verdicts, run.servers, smallest
    text = render(*parts, checkers=checkers, trace=run.trace, redact=redaction.redacted)
    with wrap_os_errors(target):
        output_file.write(target, [text.encode()])


def _has_display() -> bool:
    """Without a display, `webbrowser` would start a text browser, which cannot show the report."""
    return sys.platform in ("darwin", "win32") or any(map(os.environ.get, ("BROWSER", "DISPLAY", "WAYLAND_DISPLAY")))
