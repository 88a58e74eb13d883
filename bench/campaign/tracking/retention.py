"""Loads the failure database of earlier campaign runs, and deletes old campaign runs."""

import shutil
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from splitbrain.errors import SplitbrainError

from ...storage.campaign_directories import campaigns, has_missed_results, read_labels, result_size
from ...storage.file_names import CAMPAIGN, FAILURE_DB, HELD, PAGE, RERUNS, ROWS, SITES, TEST
from ..execution.store import read_metadata
from .campaign_run import CampaignRun
from .failure_db import RETAINED_CAMPAIGNS, FailureDatabase, NewerFormatError, read_failure_db
from .triage import triage_of


def load_failure_db(directories: Sequence[Path], note: Callable[[str], None]) -> FailureDatabase:
    """Return the failure database after these campaign runs, listed oldest first. Raises NewerFormatError.

    A campaign run that was killed, or made by an early release, has no database, so its results are counted again.
    So are those of one that overlapped an earlier one, because its database lacks that one's last results.
    Unreadable files are skipped and reported to `note`.
    """
    retained = directories[-RETAINED_CAMPAIGNS:]
    sizes = {directory.name: result_size(directory) for directory in retained}  # Some may grow while they are read.
    database = FailureDatabase()
    to_recount = list[Path]()
    for index, directory in reversed([*enumerate(retained)]):
        try:
            stored = read_failure_db(directory)
            if stored and not has_missed_results(directory, retained[:index]):
                database = stored
                break
        except NewerFormatError:
            raise
        except SplitbrainError as error:
            note(f"{error}; rebuilding it from that campaign's results")
        to_recount.insert(0, directory)
    for directory in to_recount:
        try:
            database = triage_of(CampaignRun(directory, read_metadata(directory), database).read()).failure_db
        except SplitbrainError as error:
            note(f"cannot load the failure groups of campaign {directory.name}: {error}")
    return replace(database, loaded_sizes=sizes)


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
