"""Decides which stored result an argument means, for all commands and for the Python API.

A *result* is the directory of a run or of a campaign run.

    no argument, `latest`       the newest result
    nightly                     the newest campaign run with this name
    3028a4                      the newest run with this id
    runs/nightly                exactly this directory, with a warning if `runs/nightly-2` exists

A caller that needs a single run gets the campaign's most relevant failure, and never that of an earlier campaign run.
"""

import os
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import msgspec

from splitbrain.errors import RunDirectoryError

from ..definition.paths import display_path
from ..exit_codes import INVALID, VALID
from .campaign_directories import (
    campaigns,
    directory_name,
    has_missed_results,
    is_campaign,
    is_finished,
    newer_campaigns,
    start_time,
)
from .file_names import CAMPAIGN, FAILURE_DB, HELD, SHRUNK_DIR, TEST
from .run_directory import LATEST, find_run, marked_campaign, without_page
from .saved_runs import SavedRun, decoded, list_saved_runs, load_saved_run


@dataclass(frozen=True)
class Choice:
    """A result, and the reason for choosing it unless that is obvious."""

    directory: Path
    reason: str = ""


def resolve_result(argument: str | None, runs: Path) -> Choice:
    """Return the run or campaign that the argument means. Raises RunDirectoryError if there is none.

    No argument means the campaign that ran last, or after a single run the latest failure. `latest` means a run
    whenever the newest result has one: the single run, or the campaign's failure.
    """
    if argument in (None, LATEST) and (campaign := _campaign_after_latest_run(runs)):
        failure = _current_example(campaign, runs) if argument == LATEST else None
        return Choice(failure) if failure else Choice(campaign, "the newest result")
    if argument is None:
        return _latest_failure(runs)
    return _named_campaign(argument, runs) or Choice(find_run(argument, runs))


def resolve_run(argument: str | None, runs: Path) -> Choice:
    """Like `resolve_result`, but a campaign stands for one of its runs that did not pass."""
    choice = resolve_result(argument, runs)
    if not is_campaign(choice.directory):
        return choice
    campaign = choice.directory
    run = _current_example(campaign, runs) if argument is None else main_example(campaign)
    if run is None:
        raise RunDirectoryError(_no_failure_message(choice, runs))
    return Choice(run, f"from {choice.reason}" if choice.reason else "")


def resolve_campaign(argument: str | None, runs: Path) -> Path:
    """Like `resolve_result`, but ignore single runs. Any other existing path is returned, even if damaged."""
    if argument is None or argument == LATEST:
        if campaign := _newest_campaign(runs):
            return campaign
        raise RunDirectoryError(f"{runs}: no campaign is saved here: pass the directory of a campaign")
    if choice := _named_campaign(argument, runs):
        return choice.directory
    if not os.path.exists(argument):
        raise RunDirectoryError(f"{argument}: no such campaign: pass its directory, or the name of one in {runs}")
    if os.path.isfile(Path(argument) / TEST):
        raise RunDirectoryError(f"{argument} is a single run: pass the name or directory of a campaign")
    return Path(argument)


def outdated_warning(result: Path) -> str:
    """Return a warning if the result is, or belongs to, a campaign that has run again since. Otherwise return ""."""
    result = result.resolve()
    for directory in (result, *result.parents):
        if newer := _started_after_end(directory):
            return f"{display_path(directory)} is not the newest campaign of its name: see {display_path(newer[-1])}"
    return ""


def latest_run(runs: Path) -> Path | None:
    """Return the run that the `latest` link points to, if it exists."""
    with suppress(RunDirectoryError):
        return find_run(LATEST, runs)
    return None


def main_example(campaign: Path) -> Path | None:
    """Return the campaign's saved run that most needs attention, or None if it has saved only passing runs."""
    database = decoded(campaign / FAILURE_DB, _FailureDatabase) or _FailureDatabase()
    examples = (example for group in database.causes if not group.is_known for example in group.examples)
    not_known = {Path(example.directory).name for example in examples}

    def relevance(run: SavedRun) -> tuple[bool, bool, bool, int, Path]:
        is_shrunk = (run.directory / SHRUNK_DIR / TEST).is_file()
        return run.exit_code == INVALID, run.directory.name in not_known, is_shrunk, -run.operations, run.directory

    tests = (*campaign.glob(f"[!.]*/{TEST}"), *campaign.glob(f"{HELD}/*/{TEST}"))
    saved = filter(None, (load_saved_run(test.parent) for test in tests))
    candidates = [run for run in saved if run.exit_code != VALID and run.grade != "interrupted"]
    return max(candidates, key=relevance).directory if candidates else None


def _current_example(campaign: Path, runs: Path) -> Path | None:
    """Like `main_example`, unless the user has since replayed another of the campaign's runs."""
    latest = latest_run(runs)
    if latest is not None and latest.resolve().is_relative_to(campaign.resolve()):
        return latest
    return main_example(campaign)


def _named_campaign(argument: str, runs: Path) -> Choice | None:
    """Look for a campaign by its path, by its name, and then by the name of its directory, such as `nightly-2`."""
    argument = without_page(argument)
    path = Path(argument)
    if is_campaign(path):
        return Choice(path)
    if os.path.isfile(path / TEST):
        return None

    same_name = campaigns(runs, directory_name(argument)) if argument == path.name else []
    if not same_name and path.suffix == ".toml":  # the campaign file
        same_name = campaigns(runs, directory_name(path.stem))
    if not same_name and path.suffix == ".html":  # the redirect to the newest page
        same_name = campaigns(path.parent, path.stem)
    if same_name:
        newest = _newest_campaign(runs)  # After an overlap, it need not have the highest number.
        return Choice(newest if newest in same_name else same_name[-1], "the newest campaign of this name")
    return Choice(runs / path) if is_campaign(runs / path) else None


def _newest_campaign(runs: Path) -> Path | None:
    stored = sorted(path.parent for path in runs.glob(f"*/{CAMPAIGN}"))
    campaign = marked_campaign(runs) or max(stored, key=start_time, default=None)
    if campaign is None:
        return None
    # A campaign marks itself again when it ends, so it is newer than those that started and ended meanwhile.
    return [campaign, *_started_after_end(campaign)][-1]


def _started_after_end(campaign: Path) -> list[Path]:
    """Return the newer campaign runs of the same name, except those that overlapped this one."""
    return [newer for newer in newer_campaigns(campaign) if not has_missed_results(newer, campaign)]


def _campaign_after_latest_run(runs: Path) -> Path | None:
    """Return the newest campaign, unless a single run was saved after it."""
    campaign = _newest_campaign(runs)
    if campaign is None or marked_campaign(runs):
        return campaign
    # Releases up to 0.9 did not mark their campaigns, and neither does copying one into this folder.
    try:
        linked_at = (runs / LATEST).lstat().st_mtime
    except OSError:
        return campaign
    return campaign if start_time(campaign) > linked_at else None


def _latest_failure(runs: Path) -> Choice:
    """If no saved run failed, it is the latest run."""
    latest = latest_run(runs)
    if latest is not None:
        run = load_saved_run(latest)
        # None means that the run's test cannot be read, so it is not known to have passed.
        if run is None or run.exit_code == INVALID:
            return Choice(latest, "the latest failure" if run else "the latest run")
    if failures := [each for each in list_saved_runs(runs) if each.exit_code == INVALID]:
        newest = max(failures, key=lambda each: each.ended)
        return Choice(newest.directory, "the latest failure" + (", not the latest run" if latest else ""))
    if latest is None:
        raise RunDirectoryError(f"{runs}: no failed run is saved here: pass a run directory, or another --runs-dir")
    return Choice(latest, "the latest run; none failed")


def _no_failure_message(campaign: Choice, runs: Path) -> str:
    subject = display_path(campaign.directory) + (f" ({campaign.reason})" if campaign.reason else "")
    if is_finished(campaign.directory):
        message = f"{subject} is a campaign without a saved failure: pass it to `splitbrain show`"
    else:
        message = f"{subject} is a campaign that has not saved a failure yet: wait for it, or continue it with --resume"
    with suppress(RunDirectoryError):
        other = load_saved_run(_latest_failure(runs).directory.resolve())
        if other is not None and other.exit_code == INVALID:
            message += f"; for the last saved failure, pass {display_path(other.directory)}"
    return message


# The fields of `causes.json` that `main_example` needs.


class _Example(msgspec.Struct):
    directory: str = ""


class _StatusEntry(msgspec.Struct):
    status: str


class _FailureGroup(msgspec.Struct):
    examples: tuple[_Example, ...]
    marks: dict[str, _StatusEntry] = {}  # by campaign run, oldest first

    @property
    def is_known(self) -> bool:
        return [entry.status for entry in self.marks.values()][-1:] == ["known"]


class _FailureDatabase(msgspec.Struct):
    causes: tuple[_FailureGroup, ...] = ()
