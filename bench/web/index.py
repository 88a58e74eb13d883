"""Builds the run list of `splitbrain serve` from a runs directory, even while a campaign writes to it.

Start at `RunIndex.listing`. The page consists of:

    History       the failure groups of all campaigns with one name, such as "nightly" (not an operation history)
    Section       one campaign, such as "nightly-7", or all runs outside campaigns
      Group       its runs of one *kind* (`GroupKey`), such as the stale reads of raft
        Entry     one run

A `History` comes from the *failure database*, which tracks failure groups from one campaign to the next. A failure is
*known* if the campaign lists it as one that does not fail the campaign.
"""

import threading
from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import quote

import msgspec

from splitbrain.errors import RunDirectoryError
from splitbrain.reports.formatting.normalize import normalize_message
from splitbrain.reports.formatting.text import variant
from splitbrain.reports.html.campaign_page import FailureGroupRow
from splitbrain.reports.model.causes import inconclusive_name
from splitbrain.reports.model.origin import Origin
from splitbrain.systems.mode_names import from_stored_mode

from ..campaign.execution.row import INCONCLUSIVE, ResultRow
from ..campaign.execution.store import decode_row
from ..campaign.grouping.signature import FailureSignature, is_known
from ..campaign.grouping.tally import system_display_name
from ..campaign.output.stored_groups import saved_example, tracked_group_row
from ..campaign.output.terminal import kind_list
from ..campaign.tracking.failure_db import FailureDatabase, Summary, TrackedFailure, headline, in_order, read_failure_db
from ..exit_codes import INVALID, VALID, exit_code_for
from ..storage.campaign_directories import Labels, is_finished, read_labels
from ..storage.file_names import CAMPAIGN, EXTENDED_DIR, FAILURE_DB, PAGE, REPORT, RESULTS, ROWS, SHRUNK_DIR, TEST
from ..storage.saved_runs import SavedRun, load_saved_run

MAX_LISTED: Final = 50
"""The limit on listed runs per failure group, and on groups per section."""


class GroupKey(NamedTuple):
    """The tests of a system with the same options that ended in the same way.

    `cause` is the name of their failure, and "" if they passed.
    """

    system: str
    options: str
    cause: str
    grade: str
    origin: Origin | None = None


@dataclass(frozen=True)
class Entry:
    """A listed run. `path` and `report` are relative to the directory, or "" if the run was not saved."""

    kind: GroupKey
    name: str
    seed: int
    sentence: str
    operations: int
    ended: float
    mode: str
    command: str = ""
    path: str = ""
    report: str = ""
    required_kinds: tuple[str, ...] | None = None

    @property
    def when(self) -> str:
        return datetime.fromtimestamp(self.ended).strftime("%Y-%m-%d %H:%M")


@dataclass(frozen=True)
class Group:
    """The count and a sample of the runs of one kind. For failures, the shortest run with a report comes first."""

    kind: GroupKey
    count: int
    runs: Sequence[Entry]
    known: bool = False

    @property
    def failed(self) -> bool:
        return exit_code_for(self.kind.grade) == INVALID

    @property
    def passed(self) -> bool:
        return exit_code_for(self.kind.grade) == VALID


@dataclass(frozen=True)
class Section:
    """The runs of one campaign, or, without a `name`, all runs outside of campaigns. Failures come first.

    A campaign has an `outcome` if a history shows it, and otherwise its own `failures`.
    """

    name: str
    page: str
    ended: float
    groups: Sequence[Group]
    labels: Labels = field(default_factory=Labels)
    outcome: str = ""
    failures: Sequence[FailureGroupRow] = ()

    def name_of(self, system: str) -> str:
        return system_display_name(system, self.labels.names)

    @property
    def known(self) -> int:
        return sum(group.count for group in self.groups if group.known)

    @property
    def total(self) -> int:
        return sum(group.count for group in self.groups)

    @property
    def failed(self) -> int:
        return sum(group.count for group in self.groups if group.failed and not group.known)

    @property
    def passed(self) -> int:
        return sum(group.count for group in self.groups if group.passed)

    @property
    def counts(self) -> str:
        """Such as `680 passed, 2 failed, 3 inconclusive`."""
        counts = {"passed": self.passed, "failed": self.failed, "known": self.known}
        counts["inconclusive"] = self.total - sum(counts.values())
        return ", ".join(f"{count:,} {word}" for word, count in counts.items() if count) or "no runs"

    @property
    def runs(self) -> list[Entry]:
        return [run for group in self.groups for run in group.runs]

    def runs_like(self, kind: GroupKey) -> int:
        """The number of runs with the system and options of this kind, whatever their verdict."""
        same_system = (group for group in self.groups if group.kind.system == kind.system)
        return sum(group.count for group in same_system if group.kind.options == kind.options)


@dataclass(frozen=True)
class History:
    """The failure groups of all campaigns with one name. `page` is the path of the `newest` campaign's page."""

    name: str
    newest: Summary
    page: str
    groups: Sequence[FailureGroupRow]


@dataclass
class Campaign:
    """A campaign's results, read incrementally up to byte `offset`."""

    name: str
    created: float
    labels: Labels
    page: str = ""
    failure_db: FailureDatabase | None = None
    offset: int = 0
    counts: Counter[GroupKey] = field(default_factory=Counter)
    entries: list[Entry] = field(default_factory=list)
    known: set[GroupKey] = field(default_factory=set)
    variants: dict[tuple[str, str], str] = field(default_factory=dict)
    """Maps a system and options with drawn knobs, as a saved run has them, to the options without those knobs."""

    def section(self, saved: Sequence[Entry]) -> Section:
        """Combine the results so far with the saved runs, listing each run once."""
        # Earlier releases stored campaign results without options. Match a saved run to those by ignoring its options.
        by_optionless_kind = {kind._replace(options=""): kind for kind in self.counts}
        required_kinds = {(entry.kind, entry.seed): entry.required_kinds for entry in self.entries}
        entries = []
        for entry in saved:
            kind = entry.kind
            if kind not in self.counts:
                kind = kind._replace(options=self.variants.get((kind.system, kind.options), kind.options))
            if kind not in self.counts:
                kind = by_optionless_kind.get(kind._replace(options=""), kind)
            entries.append(replace(entry, kind=kind, required_kinds=required_kinds.get((kind, entry.seed))))

        saved_runs = {(entry.kind, entry.seed, entry.operations) for entry in entries}
        for entry in self.entries:
            # The first format of results has 0 for the number of operations.
            keys = {(entry.kind, entry.seed, count) for count in (entry.operations, 0)}
            if saved_runs.isdisjoint(keys):
                entries.append(entry)

        ended = max((entry.ended for entry in entries), default=self.created)
        return Section(self.name, self.page, ended, _groups(self.counts, entries, self.known), self.labels)

    def read(self, path: Path) -> None:
        """Read the lines that were completed since the last call."""
        with path.open("rb") as file:
            file.seek(self.offset)
            while (line := file.readline()).endswith(b"\n"):
                self.offset += len(line)
                with suppress(msgspec.DecodeError, UnicodeError):
                    self._add(decode_row(line, ResultRow))

    def _add(self, row: ResultRow) -> None:
        kind = GroupKey(row.system, row.variant, row.name, row.grade, row.origin)
        if row.drawn_knobs:
            self.variants[row.system, variant(row.bug, row.options)] = row.variant
        self.counts[kind] += 1
        if self.counts[kind] == 1 and not row.passed and self._is_known(row):
            self.known.add(kind)
        if self.counts[kind] <= MAX_LISTED:
            mode = from_stored_mode(row.world)
            ended = (row.started or self.created) + row.seconds
            entry = Entry(kind, row.name, row.seed, row.sentence, row.counted_operations, ended, mode, row.command)
            self.entries.append(replace(entry, required_kinds=row.group_kinds))

    def _is_known(self, row: ResultRow) -> bool:
        systems = (row.system, self.labels.names.get(row.system, row.system))
        return is_known(FailureSignature.of(row), row.name, systems, self.labels.known, row.required_kinds or ())


class RunIndex:
    """The runs in a directory. A file is read again only when it has changed."""

    def __init__(self, directory: Path) -> None:
        self._name = str(directory)
        self._root = directory.resolve()
        self._lock = threading.Lock()
        self._campaigns: dict[Path, Campaign] = {}
        # Each cached value is stored with the modification time of its file.
        self._database_cache: dict[Path, tuple[int, FailureDatabase | None]] = {}
        self._run_cache: dict[Path, tuple[int, SavedRun | None]] = {}

    def find(self, name: str | Path) -> Path | None:
        """Resolve a name, following links. Return None if it is missing, hidden or outside the root."""
        with suppress(OSError, ValueError, RuntimeError):
            path = (self._root / name).resolve(strict=True)
            hidden = any(part.startswith(".") for part in path.relative_to(self._root).parts)
            return path if not hidden and (path.is_file() or path.is_dir()) else None
        return None

    def find_page(self, name: str | Path) -> Path | None:
        """Like `find`, but also resolve the missing page of a checked run or a finished campaign."""
        page = Path(name)
        if (found := self.find(page)) or not (folder := self.find(page.parent)) or (folder / page.name).is_symlink():
            return found
        is_run = page.name == REPORT and self.find(folder / RESULTS)
        is_campaign = page.name == PAGE and self.find(folder / CAMPAIGN) and is_finished(folder)
        return folder / page.name if is_run or is_campaign else None

    def can_render(self, folder: Path) -> bool:
        """Whether the files from which a page is rendered are all inside the root."""
        return all(self.find(path) for path in folder.rglob("*.json*") if path.is_symlink())

    def listing(self, system: str, cause: str) -> dict[str, object]:
        """Return the template variables for the run list, filtered by system and failure group. "" matches all."""
        is_filtered = bool(system or cause)

        def is_chosen(kind: GroupKey) -> bool:
            return system in ("", kind.system) and cause in ("", kind.cause)

        def has_chosen(tracked: TrackedFailure) -> bool:
            return any(is_chosen(GroupKey(tracked.system, "", example.name, "")) for example in tracked.examples)

        all_sections, databases = self._scan()
        listed = (run for section in all_sections for run in section.runs if system in ("", run.kind.system))
        # The filter's choices include the current one, even if no run has it.
        failure_names = {cause: cause} | {run.kind.cause: run.name for run in listed}
        system_names = {
            group.kind.system: section.name_of(group.kind.system)
            for section in all_sections
            for group in section.groups
        }

        sections = []
        for section in all_sections:
            groups = [group for group in section.groups if is_chosen(group.kind)]
            if groups or not is_filtered:
                sections.append(self._filtered(section, groups))

        histories = []
        for folder, database in databases.items():
            chosen = [*filter(has_chosen, database.failure_groups)]
            if chosen or not is_filtered:
                histories.append(self._history(folder, database, chosen))

        in_histories = [section for section in sections if section.outcome]
        others = [section for section in sections if not section.outcome]
        return {
            "directory": self._name,
            "histories": histories,
            "headline": headline(sum((database.counts for database in databases.values()), Counter())),
            "sections": sorted(others, key=lambda section: (not section.failed, -section.ended)),
            "nights": sorted(in_histories, key=lambda section: -section.ended),  # campaign runs
            "systems": system_names,
            "causes": {key: name for key, name in sorted(failure_names.items()) if key},
            "system": system,
            "cause": cause,
            "total": sum(section.total for section in others),
            "failed": sum(section.failed for section in others),
            "most": MAX_LISTED,
        }

    def _scan(self) -> tuple[list[Section], dict[Path, FailureDatabase]]:
        """Return all sections, and the newest failure database of each campaign name."""
        with self._lock:
            saved: defaultdict[Path, list[Entry]] = defaultdict(list)
            for folder, entry in self._read_runs():
                saved[folder.parent].append(entry)
            campaigns = dict(self._read_campaigns())
            databases = _newest_databases(campaigns)
            outcomes = {
                folder.with_name(summary.directory): summary.outcome
                for folder, database in databases.items()
                for summary in database.campaign_runs
            }
            sections = []
            for folder, campaign in campaigns.items():
                outcome = outcomes.get(folder, "") if campaign.page else ""
                sections.append(replace(campaign.section(saved.pop(folder, [])), outcome=outcome))
            names = {run.system: run.name for _, run in self._run_cache.values() if run is not None}

        standalone = [entry for entries in saved.values() for entry in entries]
        if standalone:
            sections.append(_standalone_section(standalone, names, sections))
        return sections, databases

    def _filtered(self, section: Section, groups: Sequence[Group]) -> Section:
        """The section with only these groups. Failure rates still refer to all of its runs."""
        # If the section has an `outcome`, its `History` already shows the failures.
        failed = (each for each in groups if not (section.outcome or each.passed or each.kind.grade in INCONCLUSIVE))
        return replace(section, groups=groups, failures=[self._failure(section, each) for each in failed if each.runs])

    def _failure(self, section: Section, group: Group) -> FailureGroupRow:
        """The group's example is its first run whose required faults are known, or else its first run."""
        explained = (run for run in group.runs if run.report and saved_example(self.find(run.path)).required_faults)
        first = next(explained, group.runs[0])
        run = self.find(first.path) if first.report else None
        example = saved_example(run)
        return FailureGroupRow(
            status="known" if group.known else group.kind.grade,
            tone="dim" if group.known else "bad" if group.failed else "unsure",
            name=first.name,
            summary=example.summary or first.sentence,
            system=section.name_of(group.kind.system),
            options=group.kind.options,
            failures=group.count,
            runs=section.runs_like(group.kind) if section.name else None,  # Multi-seed runs save only failures.
            required_faults=example.required_faults or kind_list(first.required_kinds),
            report=self._report_url(run),
            commands=[(example.command_label, first.command)] if first.command else [],
            examples=[(first.seed, self._report_url(run))],
        )

    def _history(self, folder: Path, failure_db: FailureDatabase, failures: Sequence[TrackedFailure]) -> History:
        groups = []
        for failure in in_order(each for each in failures if each.failed):
            saved = failure.examples[0].directory
            run = self.find(folder.parent / saved) if saved else None
            groups.append(tracked_group_row(failure, failure_db, saved_example(run), self._report_url(run)))
        name = failure_db.name or failure_db.campaign_runs[0].directory
        return History(name, failure_db.campaign_runs[-1], self._page(folder / PAGE), groups)

    def _report_url(self, run: Path | None) -> str:
        return f"/files/{quote(self._relative(run / REPORT))}" if run and self.find_page(run / REPORT) else ""

    def _read_failure_db(self, folder: Path) -> FailureDatabase | None:
        """Return the failure database, or None if the campaign is unfinished or the file is unreadable."""
        if (path := self.find(folder / FAILURE_DB)) is None:
            return None
        modified_at = path.stat().st_mtime_ns
        if folder not in self._database_cache or self._database_cache[folder][0] != modified_at:
            self._database_cache[folder] = modified_at, None
            with suppress(RunDirectoryError):
                self._database_cache[folder] = modified_at, read_failure_db(folder)
        return self._database_cache[folder][1]

    def _read_campaigns(self) -> Iterator[tuple[Path, Campaign]]:
        for folder in self._folders(CAMPAIGN, ("", "*/")):
            with suppress(OSError):  # it was removed meanwhile
                created = (folder / CAMPAIGN).stat().st_mtime
                campaign = self._campaigns.get(folder)
                if campaign is None or campaign.created != created:
                    campaign = self._campaigns[folder] = Campaign(folder.name, created, read_labels(folder))
                if rows := self.find(folder / ROWS):
                    campaign.read(rows)
                campaign.page = self._page(folder / PAGE)
                campaign.failure_db = self._read_failure_db(folder)
                yield folder, campaign

    def _read_runs(self) -> Iterator[tuple[Path, Entry]]:
        for folder in self._folders(TEST, ("", "*/", "*/*/")):
            results = self.find(folder / RESULTS)
            # Skip a shrunk copy of a run, and results that `find` refuses, such as a link out of the root.
            if folder.name in (SHRUNK_DIR, EXTENDED_DIR) or (results is None and (folder / RESULTS).exists()):
                continue
            with suppress(OSError):
                modified_at = (results or folder / TEST).stat().st_mtime_ns
                if folder not in self._run_cache or self._run_cache[folder][0] != modified_at:
                    self._run_cache[folder] = modified_at, load_saved_run(folder)
                if (run := self._run_cache[folder][1]) is not None:
                    cause = run.cause or ("" if run.exit_code == VALID else normalize_message(run.sentence))
                    name = run.failure or inconclusive_name(cause)
                    kind = GroupKey(run.system, variant(run.bug, run.options), name, run.grade, run.origin)
                    entry = Entry(
                        kind, name, run.seed, run.violation or run.sentence, run.operations, run.ended, run.mode
                    )
                    yield folder, replace(entry, path=self._relative(folder), report=self._page(folder / REPORT))

    def _folders(self, file: str, depths: tuple[str, ...]) -> set[Path]:
        found = (self.find(path) for depth in depths for path in self._root.glob(depth + file))
        return {path.parent for path in found if path is not None and path.name == file and str(path).isprintable()}

    def _relative(self, path: Path) -> str:
        return path.relative_to(self._root).as_posix()

    def _page(self, path: Path) -> str:
        return self._relative(path) if self.find_page(path) else ""


def _standalone_section(runs: Sequence[Entry], names: Mapping[str, str], campaigns: Sequence[Section]) -> Section:
    """Build the section for the runs outside campaigns. `names` maps each system's module to its declared name."""
    # pytest and a campaign may import the same system under different module names, so choose one per system.
    modules = {
        section.name_of(group.kind.system): group.kind.system for section in campaigns for group in section.groups
    }
    for module, name in sorted(names.items()):
        modules.setdefault(name, module)
    runs = [replace(run, kind=run.kind._replace(system=modules[names[run.kind.system]])) for run in runs]

    groups = _groups(Counter(run.kind for run in runs), runs)
    labels = Labels(names={module: name for name, module in modules.items()})
    return Section("", "", max(run.ended for run in runs), groups, labels)


def _newest_databases(campaigns: Mapping[Path, Campaign]) -> dict[Path, FailureDatabase]:
    """Return the failure database of the latest finished campaign of each name, by folder, failing ones first."""
    newest = {}
    # Sorting by length first puts "nightly-10" after "nightly-9". Later campaigns replace earlier ones.
    for folder in sorted(campaigns, key=lambda each: (len(each.name), each.name)):
        if failure_db := campaigns[folder].failure_db:
            newest[folder.parent, failure_db.name] = folder, failure_db
    return dict(sorted(newest.values(), key=lambda each: not each[1].is_failing))


def _entry_rank(entry: Entry) -> tuple[bool, int, float]:
    """Sort runs with a report first, then short failures, then recent runs."""
    return not entry.report, entry.operations if entry.kind.cause else 0, -entry.ended


def _groups(counts: Counter[GroupKey], entries: Iterable[Entry], known: Container[GroupKey] = ()) -> list[Group]:
    """A group for each kind: failures first, known and valid runs last, and the frequent before the rare."""
    runs: defaultdict[GroupKey, list[Entry]] = defaultdict(list)
    for entry in sorted(entries, key=_entry_rank):
        runs[entry.kind].append(entry)
    groups = (Group(kind, count, runs[kind][:MAX_LISTED], kind in known) for kind, count in counts.items())
    # `kind[:-1]` omits the origin, which may be None and cannot be compared.
    return sorted(groups, key=lambda each: (each.passed, each.known, not each.failed, -each.count, each.kind[:-1]))
