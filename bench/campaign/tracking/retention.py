"""The campaigns of one name: finds what they remember, and removes the old ones."""

import shutil
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from splitbrain.errors import SplitbrainError

from ...storage.file_names import CAMPAIGN, SITES, TEST
from ..execution.store import HELD, PAGE, REPEATS, ROWS, campaigns, read_about, read_labels
from .campaign_run import CampaignRun
from .failure_db import CAUSES, RETAINED_CAMPAIGNS, FailureDatabase, NewerFormatError, read_memory
from .triage import triage_of


def load_failure_db(directories: Sequence[Path], note: Callable[[str], None]) -> FailureDatabase:
    """The memory after these campaigns, of which the newest is the last. Raises NewerFormatError.

    A campaign that was killed, or that an earlier release has run, has no memory of its own. Its results are counted
    again. Files that cannot be read are left out with a `note`.
    """
    memory, later = FailureDatabase(), list[Path]()
    for directory in reversed(directories[-RETAINED_CAMPAIGNS:]):
        try:
            if stored := read_memory(directory):
                memory = stored
                break
        except NewerFormatError:
            raise
        except SplitbrainError as error:
            note(f"{error}; rebuilding it from that campaign's results")
        later.insert(0, directory)
    for directory in later:
        try:
            memory = triage_of(CampaignRun(directory, read_about(directory), memory).read()).memory
        except SplitbrainError as error:
            note(f"cannot load the failure groups of campaign {directory.name}: {error}")
    return memory


def prune(runs: Path, memory: FailureDatabase) -> None:
    """Remove the campaigns before the newest `RETAINED_CAMPAIGNS`, except for the examples of causes that are not gone.

    Campaigns of releases that did not prune have no name in their files, and stay. So do files that others have added.
    """
    wanted = {runs / each.directory for cause in memory.causes if cause.is_open for each in cause.examples}
    for directory in campaigns(runs, memory.name)[:-RETAINED_CAMPAIGNS]:
        if read_labels(directory).name != memory.name:
            continue
        kept = {path.parent for path in directory.glob(f"*/{TEST}")}
        for run in (*(kept - wanted), directory / HELD):
            shutil.rmtree(run, ignore_errors=True)
        with suppress(OSError):
            if kept.isdisjoint(wanted):
                for name in (ROWS, REPEATS, PAGE, CAUSES, SITES, CAMPAIGN):
                    (directory / name).unlink(missing_ok=True)
                directory.rmdir()
