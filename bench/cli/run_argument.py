"""Resolves the optional RUN argument of `explain`, `shrink` and `show`."""

from pathlib import Path

from splitbrain.errors import RunDirectoryError
from splitbrain.reports.terminal.line import Line

from ..exit_codes import INVALID
from ..storage.run_directory import LATEST, find_run
from ..storage.saved_runs import list_saved_runs, load_saved_run
from .terminal import display_path, show


def choose_run(name: str | None, runs: Path) -> Path:
    """The named run, or else the latest failure. Prints the choice, unless the user passed that very path."""
    directory, reason = _latest_failure(runs) if name is None else (find_run(name, runs), "")
    path = Path(display_path(directory.resolve()))  # `latest` may move while the command runs.
    if name is None or path.absolute() != Path(name).absolute():
        show([Line(f"Run: {path.as_posix()}" + (f" ({reason})" if reason else ""), "dim")])
    return path


def _latest_failure(runs: Path) -> tuple[Path, str]:
    """The run, and the reason for choosing it. If no saved run failed, it is the latest run."""
    try:
        latest = find_run(LATEST, runs)
    except RunDirectoryError:
        latest = None
    if latest is not None:
        run = load_saved_run(latest)
        # None means that the run's test cannot be read, so it is not known to have passed.
        if run is None or run.exit_code == INVALID:
            return latest, "the latest failure" if run else "the latest run"
    if failures := [each for each in list_saved_runs(runs) if each.exit_code == INVALID]:
        newest = max(failures, key=lambda each: each.ended)
        return newest.directory, "the latest failure" + (", not the latest run" if latest else "")
    if latest is None:
        raise RunDirectoryError(f"{runs}: no failed run is saved here: pass a run directory, or another --runs-dir")
    return latest, "the latest run; none failed"
