"""Lists the runs of a directory for the browser: those that are kept, and the tests of campaigns as they end."""

import threading
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from splitbrain.reports.cause import alike, title
from splitbrain.reports.words import variant

from ..campaign.page import PAGE
from ..campaign.row import Row
from ..campaign.store import ROWS
from ..directories.kept_runs import KeptRun, kept_run
from ..directories.names import CAMPAIGN, REPORT, RESULTS, SMALLEST, TEST
from ..exits import INVALID, VALID, of_grade

MOST: Final = 50
"""Maximum number of runs that are listed for one cause, and of causes in one section."""


class Kind(NamedTuple):
    """The tests of a system with the same options that ended in the same way. `cause` is "" if they passed."""

    system: str
    options: str
    cause: str
    grade: str


@dataclass(frozen=True)
class Entry:
    """A run in the list. `path` and `report` are relative to the directory, and "" if the run was not kept."""

    kind: Kind
    seed: int
    sentence: str
    operations: int
    ended: float
    command: str = ""
    path: str = ""
    report: str = ""

    @property
    def when(self) -> str:
        return datetime.fromtimestamp(self.ended).strftime("%Y-%m-%d %H:%M")


@dataclass(frozen=True)
class Group:
    """The runs of one kind: their number, and some of them. Of failures, the shortest with a report is the first."""

    kind: Kind
    count: int
    runs: Sequence[Entry]

    @property
    def failed(self) -> bool:
        return of_grade(self.kind.grade) == INVALID

    @property
    def passed(self) -> bool:
        return of_grade(self.kind.grade) == VALID


@dataclass(frozen=True)
class Section:
    """The runs of one campaign, or, without a `name`, all runs outside of campaigns. Failures come first."""

    name: str
    page: str
    ended: float
    groups: Sequence[Group]

    @property
    def total(self) -> int:
        return sum(group.count for group in self.groups)

    @property
    def failed(self) -> int:
        return sum(group.count for group in self.groups if group.failed)

    @property
    def passed(self) -> int:
        return sum(group.count for group in self.groups if group.passed)


@dataclass
class Campaign:
    """The tests of a campaign, as far as its results have been read: up to the byte `offset`."""

    name: str
    created: float
    page: str = ""
    offset: int = 0
    counts: Counter[Kind] = field(default_factory=Counter)
    entries: list[Entry] = field(default_factory=list)

    def section(self, kept: Sequence[Entry]) -> Section:
        """The tests so far, with the runs that were kept of them."""
        # Earlier versions stored no options with the results, so a run takes the kind that its test has there.
        kinds = {kind._replace(options=""): kind for kind in self.counts}
        kept = [
            each
            if each.kind in self.counts
            else replace(each, kind=kinds.get(each.kind._replace(options=""), each.kind))
            for each in kept
        ]
        known = {(each.kind, each.seed, each.operations) for each in kept}
        entries = kept + [  # The first format of results has 0 for the number of operations.
            each for each in self.entries if known.isdisjoint((each.kind, each.seed, n) for n in (each.operations, 0))
        ]
        ended = max((each.ended for each in entries), default=self.created)
        return Section(self.name, self.page, ended, _groups(self.counts, entries))

    def read(self, path: Path) -> None:
        """Read the lines that were completed since the last call."""
        with path.open("rb") as file:
            file.seek(self.offset)
            while (line := file.readline()).endswith(b"\n"):
                self.offset += len(line)
                with suppress(msgspec.DecodeError, UnicodeError):
                    row = msgspec.json.decode(line, type=Row)
                    kind = Kind(row.system, variant(row.bug, row.options), row.cause, row.grade)
                    self.counts[kind] += 1
                    if self.counts[kind] <= MOST and not row.passed:
                        ended = (row.started or self.created) + row.seconds
                        self.entries.append(Entry(kind, row.seed, row.sentence, row.operations, ended, row.command))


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

        def is_chosen(kind: Kind) -> bool:
            return system in ("", kind.system) and cause in ("", kind.cause)

        with self._lock:
            kept: defaultdict[Path, list[Entry]] = defaultdict(list)
            for folder, entry in self._read_runs():
                kept[folder.parent].append(entry)
            campaigns = dict(self._read_campaigns())
            whole = [each.section(kept.pop(folder, [])) for folder, each in campaigns.items()]
        alone = [entry for entries in kept.values() for entry in entries]
        if alone:
            groups = _groups(Counter(entry.kind for entry in alone), alone)
            whole.append(Section("", "", max(entry.ended for entry in alone), groups))
        kinds = {group.kind for section in whole for group in section.groups}
        sections = [replace(each, groups=[group for group in each.groups if is_chosen(group.kind)]) for each in whole]
        sections = [each for each in sections if each.groups or not (system or cause)]
        return {
            "directory": self._name,
            "sections": sorted(sections, key=lambda each: (not each.failed, -each.ended)),
            "systems": sorted({kind.system for kind in kinds}),
            "causes": sorted({cause, *(kind.cause for kind in kinds if system in ("", kind.system))} - {""}),
            "system": system,
            "cause": cause,
            "total": sum(each.total for each in sections),
            "failed": sum(each.failed for each in sections),
            "most": MOST,
            "title_of": title,
        }

    def _read_campaigns(self) -> Iterator[tuple[Path, Campaign]]:
        for folder in self._folders(CAMPAIGN, ("", "*/")):
            with suppress(OSError):  # it was removed meanwhile
                created, campaign = (folder / CAMPAIGN).stat().st_mtime, self._campaigns.get(folder)
                if campaign is None or campaign.created != created:
                    campaign = self._campaigns[folder] = Campaign(folder.name, created)
                if rows := self.find(folder / ROWS):
                    campaign.read(rows)
                campaign.page = self._relative(folder / PAGE)
                yield folder, campaign

    def _read_runs(self) -> Iterator[tuple[Path, Entry]]:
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
                    kind = Kind(run.system, variant(run.bug, run.options), cause, run.grade)
                    entry = Entry(kind, run.seed, run.violation or run.sentence, run.operations, run.ended)
                    yield folder, replace(entry, path=self._relative(folder), report=self._relative(folder / REPORT))

    def _folders(self, file: str, depths: tuple[str, ...]) -> set[Path]:
        found = (self.find(path) for depth in depths for path in self._root.glob(depth + file))
        return {path.parent for path in found if path is not None and path.name == file and str(path).isprintable()}

    def _relative(self, path: Path) -> str:
        return path.relative_to(self._root).as_posix() if path.exists() else ""


def _groups(counts: Counter[Kind], entries: Iterable[Entry]) -> list[Group]:
    """A group for each kind: failures first and valid runs last, and the frequent before the rare."""
    runs: defaultdict[Kind, list[Entry]] = defaultdict(list)
    for entry in sorted(
        entries, key=lambda each: (not each.report, bool(each.kind.cause) * each.operations, -each.ended)
    ):
        runs[entry.kind].append(entry)
    groups = (Group(kind, count, runs[kind][:MOST]) for kind, count in counts.items())
    return sorted(groups, key=lambda each: (not each.failed, each.passed, -each.count, each.kind))
