"""Creates and finds the directories in which `Recorder.verify` saves a failure: `runs/recorded/<test name>/`.

A *recording* has a history and its report. Unlike a run, it has no test to replay, so `runs/latest` never points at it.
"""

import os
import re
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Final

from .file_names import HISTORY, LATEST_CAMPAIGN, REPORT, TEST
from .run_directory import LATEST, create_runs_directory, without_page

RECORDINGS: Final = "recorded"
_MAX_NAME_LENGTH: Final = 60


def create_recording(runs: Path, test: str) -> Path:
    """Create a new directory, even if other processes save a test of the same name. Raises OSError."""
    create_runs_directory(runs)
    (runs / RECORDINGS).mkdir(exist_ok=True)
    name = re.sub(r"\W+", "-", test)[:_MAX_NAME_LENGTH].strip("-") or "history"
    for number in count(1):
        directory = runs / RECORDINGS / (name if number == 1 else f"{name}-{number}")
        with suppress(FileExistsError):
            directory.mkdir()
            break
    return directory


def find_recording(argument: str | None, runs: Path) -> Path | None:
    """Return the recording at a path. No argument or `latest` means the newest, unless a run or campaign is newer."""
    if argument is not None and argument != LATEST:
        path = Path(without_page(argument))
        return path if _is_recording(path) else None
    recordings = filter(_is_recording, runs.glob(f"{RECORDINGS}/*"))
    links = [link for link in (runs / LATEST, runs / LATEST_CAMPAIGN) if os.path.lexists(link)]
    newest = max((*links, *recordings), key=lambda path: path.lstat().st_mtime_ns, default=None)
    return None if newest in links else newest


def _is_recording(path: Path) -> bool:
    return os.path.isfile(path / HISTORY) and os.path.isfile(path / REPORT) and not os.path.exists(path / TEST)
