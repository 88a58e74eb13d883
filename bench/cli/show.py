"""`splitbrain show`"""

import os
import sys
import webbrowser
from functools import cache
from pathlib import Path
from tempfile import mkdtemp

import click

from splitbrain.errors import RunDirectoryError, SplitbrainError
from splitbrain.reports.formatting.text import printable
from splitbrain.reports.terminal.line import Line
from splitbrain.reports.trace.storage import TRACE
from splitbrain.support import output_file

from ..storage.campaign_directories import is_campaign, is_finished
from ..storage.file_names import PAGE, REPORT
from ..storage.own_files import HTML_REPORT, require_replaceable
from ..storage.recordings import find_recording
from ..storage.run_directory import read_record, wrap_os_errors
from .common_options import runs_dir
from .help import Command
from .run_argument import choose_result, choose_run
from .terminal import show
lazy from ..web.pages import campaign_page, run_page
lazy from .run_output import trace_hint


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
    the campaign that ran last, or after a single run the latest failure, including that of a `Recorder`. Only stored
    files are read: if the page is missing, it is rendered in a temporary directory. Set BROWSER to choose the browser.
    """
    if redacted:
        require_replaceable(redacted, HTML_REPORT)
        page = _write(redacted, run_page(choose_run(recorded, runs_dir), is_redacted=True))
    else:
        directory = find_recording(recorded, runs_dir) or choose_result(recorded, runs_dir)
        page = _page(directory)
        record = read_record(directory)
        if record and record.event_log and not (directory / TRACE).exists():  # Only a simulated run has an event log.
            show([trace_hint(directory)])
    url = page.resolve().as_uri()
    show([Line(f"Report: {url}")])
    if not (_has_display() and webbrowser.open(url)):
        click.echo("note: no browser was found: open the report yourself, or run `splitbrain serve`", err=True)


def _page(directory: Path) -> Path:
    """Return the HTML file of a campaign or run. A missing one is rendered elsewhere: the directory is only read."""
    page = directory / (PAGE if is_campaign(directory) else REPORT)
    if page.exists():
        return page
    if page.name == REPORT:
        text = run_page(directory)
    elif is_finished(directory):
        text = campaign_page(directory, cache(_link))
    else:
        advice = "follow it with `splitbrain serve`, or continue it with --resume"
        raise RunDirectoryError(f"{directory}: the campaign has not finished: {advice}")
    with wrap_os_errors(page):
        return _write(Path(mkdtemp(dir=_page_folder()), page.name), text)


@cache
def _page_folder() -> str:
    """It outlives the command, because the browser opens the pages later."""
    return mkdtemp(prefix="splitbrain-pages-")


def _link(run: Path) -> str:
    """A damaged run does not keep its campaign's page from opening."""
    try:
        return _page(run).resolve().as_uri()
    except SplitbrainError as error:
        click.echo(printable(f"note: {error}"), err=True)
        return ""


def _write(page: Path, text: str) -> Path:
    with wrap_os_errors(page):
        output_file.write(page, [text.encode("utf-8", "backslashreplace")])
    return page


def _has_display() -> bool:
    """Without a display, `webbrowser` would start a text browser, which cannot show the report."""
    return sys.platform in ("darwin", "win32") or any(map(os.environ.get, ("BROWSER", "DISPLAY", "WAYLAND_DISPLAY")))
