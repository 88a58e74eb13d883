"""Loads the failure database of earlier campaign runs, and deletes old campaign runs."""

import shutil
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path

from splitbrain.errors import SplitbrainError

from ...storage.campaign_directories import campaigns, has_missed_results, loaded_campaigns, read_labels
from ...storage.file_names import CAMPAIGN, FAILURE_DB, HELD, PAGE, RERUNS, ROWS, SITES, TEST
from ..execution.store import read_metadata
from .campaign_run import CampaignRun
from .db_merge import merge_databases
from .failure_db import RETAINED_CAMPAIGNS, FailureDatabase, NewerFormatError, read_failure_db
from .triage import triage_of


def load_failure_db(directories: Sequence[Path], note: Callable[[str], None]) -> FailureDatabase:
    """Return the failure database after these campaign runs, listed oldest first. Raises NewerFormatError.

    A campaign run that was killed, or made by an early release, has no database, so its results are counted again.
    The databases of overlapping campaign runs are merged. Unreadable files are skipped and reported to `note`.
    """
    retained = directories[-RETAINED_CAMPAIGNS:]

    @cache
    def database_of(directory: Path) -> FailureDatabase | None:
        try:
            if stored := read_failure_db(directory):
                return stored
        except NewerFormatError:
            raise
        except SplitbrainError as error:
            note(f"{error}; rebuilding it from that campaign's results")
        inherited = database_after(loaded_campaigns(directory, retained[: retained.index(directory)]))
        try:
            return triage_of(CampaignRun(directory, read_metadata(directory), inherited).read()).failure_db
        except SplitbrainError as error:
            note(f"cannot load the failure groups of campaign {directory.name}: {error}")
            return None

    def database_after(campaign_runs: Sequence[Path]) -> FailureDatabase:
        if not campaign_runs:
            return FailureDatabase()
        *earlier, latest = campaign_runs
        database = database_of(latest)
        if database is None:
            return database_after(earlier)
        for directory in earlier:
            if has_missed_results(latest, directory) and (missed := database_of(directory)):
                database = merge_databases(database, missed)
        return database

    return database_after(retained)


def prune(runs: Path, failure_db: FailureDatabase) -> None:
    """Delete all but the latest `RETAINED_CAMPAIGNS` campaign runs, preserving the examples of open groups.

    Campaign runs of releases without pruning have no stored name, and are preserved. So are files added by users.
    """
    open_examples = {
        runs / example.directory
        for tracked in failure_db.failure_groups
        if tracked.is_open
        for example in tracked.examples
    }
    for directory in campaigns(runs, failure_db.name)[:-RETAINED_CAMPAIGNS]:
        if read_labels(directory).name != failure_db.name:
            continue
        saved = {path.parent for path in directory.glob(f"*/{TEST}")}
        for run in (*(saved - open_examples), directory / HELD):
            shutil.rmtree(run, ignore_errors=True)
        with suppress(OSError):
            # Otherwise keep the metadata, so that a later call finds the directory again.
            if saved.isdisjoint(open_examples):
                for name in (ROWS, RERUNS, PAGE, FAILURE_DB, SITES, CAMPAIGN):
                    (directory / name).unlink(missing_ok=True)
                directory.rmdir()  # This fails if the user has added files.
