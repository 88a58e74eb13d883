"""Lists the runs of a directory for the browser: those that are kept, and the tests of campaigns as they end."""

import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Final

import msgspec

from ...reports.cause import alike
from ..campaign.page import PAGE
from ..campaign.row import Row
from ..campaign.store import ROWS
from ..directories.kept_runs import KeptRun, kept_run
from ..directories.names import CAMPAIGN, REPORT, RESULTS, SMALLEST, TEST
from ..exits import INVALID, VALID, of_grade

MOST: Final = 300
"""Maximum number of runs on the page, and of tests that are remembered for each cause of a campaign."""

Group = tuple[str, str, str]
"""A system, a cause and a grade."""


@dataclass(frozen=True)
class Entry:
    """A run in the list. `path` and `report` are relative to the directory, and "" if the run was not kept."""

    system: str
    cause: str
    grade: str
    seed: int
    sentence: str
    ended: float
    campaign: str
    command: str = ""
    path: str = ""
    report: str = ""

    @property
    def when(self) -> str:
        return datetime.fromtimestamp(self.ended).strftime("%Y-%m-%d %H:%M")

    @property
    def identity(self) -> tuple[str, str, int, str]:
        """Equal for a test of a campaign and for the run that was kept of it."""
        return self.campaign, self.system, self.seed, self.cause

    @property
    def rank(self) -> tuple[bool, bool, bool, float]:
        """Failures come first and valid runs last; then runs with a report, then the newest."""
        return of_grade(self.grade) != INVALID, of_grade(self.grade) == VALID, not self.report, -self.ended


@dataclass
class Campaign:
    """The tests of a campaign, as far as its results have been read: up to the byte `offset`."""

    name: str
    created: float
    page: str = ""
    offset: int = 0
    counts: Counter[Group] = field(default_factory=Counter)
    entries: list[Entry] = field(default_factory=list)

    @property
    def tests(self) -> int:
        return self.counts.total()

    def read(self, path: Path) -> None:
        """Read the lines that were completed since the last call."""
        with path.open("rb") as file:
            file.seek(self.offset)
            while (line := file.readline()).endswith(b"\n"):
                self.offset += len(line)
                with suppress(msgspec.DecodeError, UnicodeError):
                    row = msgspec.json.decode(line, type=Row)
                    group, ended = (row.system, row.cause, row.grade), (row.started or self.created) + row.seconds
                    self.counts[group] += 1
                    if self.counts[group] <= MOST:
                        self.entries.append(Entry(*group, row.seed, row.sentence, ended, self.name, row.command))


class RunIndex:
    """The runs in a directory. A file is read again only when it has changed."""

    def __init__(self, directory: Path) -> None:
        self._name = str(directory)
        self._root = directory.resolve()
        self._lock = threading.Lock()
        self._campaigns: dict[Path, Campaign] = {}
        self._kept: dict[Path, tuple[int, KeptRun | None]] = {}

    def find(self, name: str | Path) -> Path | None:
        """The file or folder of that name; None if it is missing, hidden, or outside, also through a link."""
        with suppress(OSError, ValueError, RuntimeError):
            path = (self._root / name).resolve(strict=True)
            hidden = any(part.startswith(".") for part in path.relative_to(self._root).parts)
            return path if not hidden and (path.is_file() or path.is_dir()) else None
        return None

    def listing(self, system: str, cause: str) -> dict[str, object]:
        """The values of the page that lists the runs with this system and cause; "" matches all."""
        with self._lock:
            campaigns, kept = list(self._read_campaigns()), list(self._read_runs())
            names, known = {each.name for each in campaigns}, {each.identity for each in kept}
            alone = Counter((each.system, each.cause, each.grade) for each in kept if each.campaign not in names)
            counts = sum((each.counts for each in campaigns), alone)
            entries = [*kept, *(each for one in campaigns for each in one.entries if each.identity not in known)]
        chosen = {group: n for group, n in counts.items() if system in ("", group[0]) and cause in ("", group[1])}
        runs = (each for each in entries if system in ("", each.system) and cause in ("", each.cause))
        return {
            "directory": self._name,
            "campaigns": sorted(campaigns, key=lambda each: -each.created),
            "systems": sorted({group[0] for group in counts}),
            "causes": sorted({cause, *(group[1] for group in counts if system in ("", group[0]))} - {""}),
            "system": system,
            "cause": cause,
            "total": sum(chosen.values()),
            "failed": sum(n for group, n in chosen.items() if of_grade(group[2]) == INVALID),
            "runs": sorted(runs, key=lambda each: each.rank)[:MOST],
        }

    def _read_campaigns(self) -> Iterator[Campaign]:
        for folder in self._folders(CAMPAIGN, ("", "*/")):
            with suppress(OSError):  # it was removed meanwhile
                created, campaign = (folder / CAMPAIGN).stat().st_mtime, self._campaigns.get(folder)
                if campaign is None or campaign.created != created:
                    campaign = self._campaigns[folder] = Campaign(folder.name, created)
                if rows := self.find(folder / ROWS):
                    campaign.read(rows)
                campaign.page = self._relative(folder / PAGE)
                yield campaign

    def _read_runs(self) -> Iterator[Entry]:
        for folder in self._folders(TEST, ("", "*/", "*/*/")):
            results = self.find(folder / RESULTS)
            if folder.name == SMALLEST or (results is None and (folder / RESULTS).exists()):
                continue
            with suppress(OSError):
                changed = (results or folder / TEST).stat().st_mtime_ns
                if folder not in self._kept or self._kept[folder][0] != changed:
                    self._kept[folder] = changed, kept_run(folder)
                if (run := self._kept[folder][1]) is not None:
                    cause = run.cause or ("" if run.exit_code == VALID else alike(run.sentence))
                    what = (run.system, cause, run.grade, run.seed, run.violation or run.sentence, run.ended)
                    yield Entry(*what, folder.parent.name, "", self._relative(folder), self._relative(folder / REPORT))

    def _folders(self, file: str, depths: tuple[str, ...]) -> set[Path]:
        found = (self.find(path) for depth in depths for path in self._root.glob(depth + file))
        return {path.parent for path in found if path is not None and path.name == file and str(path).isprintable()}

    def _relative(self, path: Path) -> str:
        return path.relative_to(self._root).as_posix() if path.exists() else ""
