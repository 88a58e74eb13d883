"""Resolves the RUN argument of a command with `storage/lookup.py`, and tells the user which result it means."""

from pathlib import Path

import click

from splitbrain.reports.formatting.text import printable
from splitbrain.reports.terminal.line import Line

from ..storage.campaign_directories import is_campaign
from ..storage.lookup import Choice, outdated_warning, resolve_result, resolve_run
from .terminal import display_path, show


def choose_run(name: str | None, runs: Path) -> Path:
    """Return the directory of a run. Prints the choice, unless the user passed that very path."""
    return _announced(resolve_run(name, runs), name)


def choose_result(name: str | None, runs: Path) -> Path:
    """Like `choose_run`, for a command that also accepts a whole campaign."""
    return _announced(resolve_result(name, runs), name)


def warn_if_outdated(result: Path) -> None:
    """Warn, even with `-q` or `--json`, if the result's campaign has run again since."""
    if warning := outdated_warning(result):
        click.echo(printable(f"warning: {warning}"), err=True)


def _announced(choice: Choice, name: str | None) -> Path:
    path = Path(display_path(choice.directory.resolve()))  # `latest` may move while the command runs.
    if name is None or path.absolute() != Path(name).absolute():
        label = "Campaign" if is_campaign(path) else "Run"
        show([Line(f"{label}: {path.as_posix()}" + (f" ({choice.reason})" if choice.reason else ""), "dim")])
    warn_if_outdated(path)
    return path
