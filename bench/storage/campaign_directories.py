"""Finds the directories of a named campaign, and puts them in order. Nothing here loads a system.

The campaign runs named `nightly` are stored as `nightly`, `nightly-2`, and so on. The highest number is the newest,
which remains true in a copy of the runs directory, unlike an order by modification time.
"""

import os
import re
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from .file_names import CAMPAIGN, FAILURE_DB, PAGE, RERUNS, ROWS
from .saved_runs import decoded

_NUMBER: Final = r"-([2-9]|[1-9]\d+)"  # The first campaign run has no suffix.

type ResultSizes = tuple[tuple[str, int], ...]
"""The directory name and `result_size` of campaign runs, oldest first."""


class Labels(msgspec.Struct, frozen=True, kw_only=True):
    """The `name` of a campaign, the declared `names` of its systems, and its `known` causes.

    Releases up to 0.5 stored none of these.
    """

    name: str = ""
    names: dict[str, str] = {}  # such as {"tested:system": "store"}
    known: tuple[str, ...] = ()  # names or glob patterns of failures that do not fail the campaign


def read_labels(directory: Path) -> Labels:
    """The labels of a campaign; empty if they cannot be read."""
    return decoded(directory / CAMPAIGN, Labels) or Labels()


def is_campaign(directory: Path) -> bool:
    return os.path.isfile(directory / CAMPAIGN)


def is_finished(directory: Path) -> bool:
    """Whether a campaign run has ended. One without a name, from a release up to 0.5, wrote no failure database."""
    return (directory / FAILURE_DB).exists() or (directory / PAGE).exists() or not read_labels(directory).name


def directory_name(name: str) -> str:
    """Return a campaign's name without the characters that a directory should not have."""
    return re.sub(r"[^\w.+-]", "_", name).lstrip(".") or "campaign"


def campaigns(runs: Path, name: str) -> list[Path]:
    """Return the directories of the campaign runs with this name, oldest first."""
    return [path for _, path in sorted(directories_by_number(runs, name).items())]


def directories_by_number(runs: Path, name: str) -> dict[int, Path]:
    """Map run numbers to the directories of this campaign. `etcd-3` may instead be the name of another campaign."""
    pattern = re.compile(rf"{re.escape(name)}(?:{_NUMBER})?")
    candidates = ((pattern.fullmatch(path.parent.name), path.parent) for path in runs.glob(f"*/{CAMPAIGN}"))
    found = {int(match[1] or 1): path for match, path in candidates if match and read_labels(path).name in ("", name)}
    backups = _backups(set(found.values()))
    return {number: path for number, path in found.items() if path not in backups}


def newer_campaigns(directory: Path) -> list[Path]:
    """Return the later campaign runs with the same name in the same folder, oldest first."""
    if not is_campaign(directory):
        return []
    name = read_labels(directory).name or re.sub(f"{_NUMBER}$", "", directory.name)
    same_name = campaigns(directory.parent, name)
    if directory in same_name:
        return same_name[same_name.index(directory) + 1 :]
    # It was renamed or copied, for example to `nightly-backup`, and has lost its number.
    return [path for path in same_name if start_time(path) > start_time(directory)]


def result_size(directory: Path) -> int:
    """Return the size of a campaign run's results in bytes. It grows until the campaign ends, and survives copying."""
    size = 0
    for name in (ROWS, RERUNS, FAILURE_DB):
        with suppress(OSError):
            size += (directory / name).stat().st_size
    return size


def has_missed_results(directory: Path, earlier: Path) -> bool:
    """Return whether the `earlier` campaign run stored results after this one had started."""
    sizes = (decoded(directory / CAMPAIGN, _Metadata) or _Metadata()).loaded_sizes
    if sizes is None:
        return False
    # Without its predecessor, as after a download from CI, it continues a history that is not stored here.
    if sizes and not is_campaign(directory.parent / sizes[-1][0]):
        return False
    loaded = dict(sizes)
    if earlier.name in loaded:
        return result_size(earlier) > loaded[earlier.name]
    return result_size(earlier) > loaded.get(_original_name(earlier), 0)  # It may be a renamed copy.


def loaded_campaigns(directory: Path, earlier: Sequence[Path]) -> list[Path]:
    """Return the `earlier` campaign runs whose results were complete when this one started."""
    return [path for path in earlier if not has_missed_results(directory, path)]


def start_time(directory: Path) -> float:
    """Return when a campaign run started, in Unix time; 0 if none of its runs has finished."""
    try:
        # Either time can be too late: a worker's clock may be ahead, and copying a file updates its time.
        return min(_recorded_start(directory), (directory / CAMPAIGN).stat().st_mtime)
    except OSError:
        return 0.0


def _backups(directories: set[Path]) -> set[Path]:
    """Return the copies whose suffix only looks like a run number, as in `nightly-2025`.

    A renamed directory that started after all the others is no backup. It may have been downloaded from CI.
    """
    renamed = {path for path in directories if _original_name(path) != path.name}
    if not renamed or renamed == directories:
        return set()
    last_start = max(map(_recorded_start, directories - renamed))
    return {path for path in renamed if _recorded_start(path) <= last_start}


def _original_name(directory: Path) -> str:
    """Return the name that the directory had when its campaign ended, or else its current name."""
    database = decoded(directory / FAILURE_DB, _FailureDatabase)
    return database.campaign_runs[-1].directory if database and database.campaign_runs else directory.name


def _recorded_start(directory: Path) -> float:
    try:
        with open(directory / ROWS, "rb") as rows:
            return msgspec.json.decode(rows.readline(), type=_Row).started
    except OSError, UnicodeError, msgspec.DecodeError:
        return 0.0


# The fields of `campaign.json`, `results.jsonl` and `causes.json` that are needed here.


class _Metadata(msgspec.Struct):
    loaded_sizes: ResultSizes | None = None


class _Row(msgspec.Struct):
    started: float = 0.0


class _CampaignRun(msgspec.Struct):
    directory: str


class _FailureDatabase(msgspec.Struct):
    campaign_runs: tuple[_CampaignRun, ...] = msgspec.field(default=(), name="nights")
