"""`splitbrain show`"""

import os
import sys
import webbrowser
from pathlib import Path

import click

from splitbrain.errors import RunDirectoryError
from splitbrain.reports.summary import Line

from ..campaign.running.store import PAGE
from ..directories.names import CAMPAIGN, REPORT
from ..driving.replay_command import replay_command
from .chosen_run import choose_run
from .common_options import runs_dir
from .help import Command
from .terminal import show


@click.command(cls=Command, examples=("splitbrain show", "splitbrain show c8dfa8", "splitbrain show runs/nightly"))
@click.argument("recorded", metavar="[RUN]", required=False)
@runs_dir
def command(recorded: str | None, runs_dir: Path) -> None:
    """Open the report of RUN in a browser.

    RUN is a run directory, a run id or a prefix of one, `latest`, or a campaign directory. The default is the latest
    failure. Set BROWSER to choose the browser.
    """
    url = _page(recorded, runs_dir).resolve().as_uri()
    show([Line(f"Report: {url}")])
    if not (_has_display() and webbrowser.open(url)):
        click.echo("note: no browser was found: open the report yourself, or run `splitbrain serve`", err=True)


def _page(name: str | None, runs: Path) -> Path:
    for campaign in (Path(name), runs / name) if name else ():
        if os.path.isfile(campaign / CAMPAIGN):
            if not (campaign / PAGE).exists():
                raise RunDirectoryError(f"{campaign}: the campaign has not finished: follow it with `splitbrain serve`")
            return campaign / PAGE
    directory = choose_run(name, runs)
    if not (directory / REPORT).exists():
        raise RunDirectoryError(f"{directory}: the run has no report: `{replay_command(directory)}` writes a new one")
    return directory / REPORT


def _has_display() -> bool:
    """Without a display, `webbrowser` would start a text browser, which cannot show the report."""
    return sys.platform in ("darwin", "win32") or any(map(os.environ.get, ("BROWSER", "DISPLAY", "WAYLAND_DISPLAY")))
