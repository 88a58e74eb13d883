"""Counts the grades of tests, and groups their failures by symptom."""

from bisect import insort
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import cached_property
from typing import Final, NamedTuple

from msgspec.structs import replace

from splitbrain.reports.assertions import Share, Shares
from splitbrain.reports.branches import Branches
from splitbrain.reports.cause import name_of, title
from splitbrain.reports.sites import RunSites, SiteCoverage
from splitbrain.reports.tested import Tested
from splitbrain.reports.words import variant

from ..exits import INVALID
from .former_causes import former_cause
from .row import Arcs, Row

GRADES: Final = ("valid", "invalid", "unknown", "inert", "vacuous", "crashed")
"""The columns that every table has. Others come with the first test that needs them."""


class Kind(NamedTuple):
    """What the tests of one line of the table have in common."""

    system: str
    workload: str
    faults: str
    options: str = ""


class Symptom(NamedTuple):
    """How the runs of a group failed. `cause` is that of their rows. A system with a planted bug is other code."""

    system: str
    bug: str | None
    cause: str
    place: str = ""

    @property
    def wordings(self) -> tuple["Symptom", ...]:
        """The symptom as this version and as earlier versions have stored it."""
        causes = dict.fromkeys((self.cause, former_cause(self.cause), title(self.cause)))
        return tuple(self._replace(cause=cause) for cause in causes)


@dataclass
class Runs:
    """The runs of one test of the plan, which differ only in their seeds."""

    count: int = 0
    operations: int = 0
    passed: int = 0
    passed_operations: int = 0
    seconds: float = 0.0

    def add(self, row: Row) -> None:
        self.count += 1
        self.operations += row.operations
        self.passed += row.passed
        self.passed_operations += row.operations if row.passed else 0
        self.seconds += row.seconds


@dataclass
class Group:
    """The runs with one symptom, with the `examples` that are the easiest to understand, best first."""

    symptom: Symptom
    count: int = 0
    examples: list[Row] = field(default_factory=list)
    new: bool = False
    known: bool = False
    kinds: Counter[Kind] = field(default_factory=Counter)
    """How many runs of each kind of test failed in this way."""
    tests: Counter[int] = field(default_factory=Counter)
    """The same for each test of the plan, by its place there."""
    families: frozenset[str] = frozenset()
    """The families of faults that had an effect in every one of these runs."""

    @property
    def name(self) -> str:
        """The invariant or the anomaly. Several groups may have the same name."""
        return name_of(self.symptom.cause, self.examples[0].found_by)

    @property
    def failed(self) -> bool:
        """Whether the system was wrong, rather than that nobody knows."""
        return self.examples[0].exit_code == INVALID

    @property
    def rank(self) -> tuple[bool, bool, bool, int, str, str]:
        """The key for sorting groups: known ones last, then new before old, failures before others, frequent first."""
        return self.known, not self.new, not self.failed, -self.count, self.symptom.system, self.symptom.cause


class Tally:
    """All tests of a campaign that are over. Its size depends on the number of kinds and symptoms, not of tests.

    `keep` is how many examples of each group are wanted, `before` has the symptoms of the last campaign (None: there
    was none, so that nothing counts as new), `known` has names, or patterns with `*`, of those that need no attention.
    `variants` are those of the plan, if there is one.
    """

    def __init__(
        self,
        keep: int = 1,
        before: Collection[Symptom] | None = None,
        known: Iterable[str] = (),
        variants: Sequence[str] = (),
    ) -> None:
        self.kinds: dict[Kind, Counter[str]] = {}
        self.groups: dict[Symptom, Group] = {}
        self.runs: dict[int, Runs] = {}
        """For each test of the plan, by its place there."""
        self.codes: Counter[int] = Counter()
        self.count = 0
        self.ended = 0.0
        self.by_system: dict[str, Tested] = {}
        """The sum of what the runs of each system have tested."""
        self.warned: dict[str, tuple[int, Row]] = {}
        """For each system, how many runs passed with a warning, and the first of them in the plan."""
        self.sites: dict[str, SiteCoverage] = {}
        """For each simulated server, the sites of its runs."""
        self._arcs: dict[str, dict[str, set[tuple[int, int]]]] = {}
        self._shares: dict[str, Shares] = {}
        self._keep = max(1, keep)
        self._before = before
        self._known = tuple(known)
        self._variants = variants

    def add(self, row: Row) -> Group | None:
        """Count a test. Its group, if it is the first in it."""
        self.count += 1
        self.ended = max(self.ended, row.at)
        place = row.number % (len(self._variants) or 1)
        self.runs.setdefault(place, Runs()).add(row)
        options = self._variants[place] if self._variants else variant(row.bug, row.options)
        kind = Kind(row.system, row.workload, row.faults, options)
        self.kinds.setdefault(kind, Counter())[row.grade] += 1
        if row.tested is not None:
            self.by_system[row.system] = self.by_system.get(row.system, Tested()) + row.tested
            self._shares.setdefault(row.system, Shares()).add(row.assertions)
        if row.sites is not None:
            self.sites.setdefault(row.system, SiteCoverage()).add(row.sites)
        if row.arcs is not None:
            files = self._arcs.setdefault(row.system, {})
            for file, arcs in row.arcs.items():
                files.setdefault(file, set()).update(arcs)
        if row.passed and row.run_warnings:
            runs, example = self.warned.get(row.system, (0, row))
            self.warned[row.system] = runs + 1, min(example, row, key=lambda each: each.number)
        if row.passed:
            return None
        symptom = Symptom(row.system, row.bug, row.cause, row.place)
        families = frozenset(row.tested.episodes if row.tested else ())
        first = symptom not in self.groups
        if first:
            new = self._before is not None and not any(each in self._before for each in _wordings(symptom, row))
            self.groups[symptom] = Group(symptom, new=new, known=self._is_known(symptom, row), families=families)
        group = self.groups[symptom]
        group.count += 1
        group.kinds[kind] += 1
        group.tests[place] += 1
        group.families &= families
        insort(group.examples, row, key=lambda each: each.cost)
        del group.examples[self._keep :]
        self.codes[0 if group.known else row.exit_code] += 1
        return group if first else None

    def new_arcs(self, row: Row) -> Arcs | None:
        """The arcs of a test that no counted test of its system has taken."""
        known = self._arcs.get(row.system, {})
        new = {file: sorted(set(arcs) - known.get(file, set())) for file, arcs in (row.arcs or {}).items()}
        return row.arcs and {file: arcs for file, arcs in new.items() if arcs}

    def new_sites(self, row: Row) -> RunSites | None:
        """The sites of a test, without the sites and operations that a counted test of its system has seen."""
        known = self.sites.get(row.system)
        if row.sites is None or known is None:
            return row.sites
        seen = tuple(each for each in row.sites.seen if each not in known.seen)
        operations = tuple(each for each in row.sites.operations if each not in known.operations)
        return replace(row.sites, seen=seen, operations=operations)

    @cached_property
    def coverage(self) -> dict[str, Branches]:
        """The coverage of each system for which it was measured. To be read when all tests are counted."""
        if not self._arcs:
            return {}
        from .unreached import branches  # coverage.py is slow to load

        return {system: branches(arcs) for system, arcs in sorted(self._arcs.items())}

    @property
    def assertions(self) -> dict[str, tuple[Share, ...]]:
        """For each system with assertions that runs should meet, how many runs met each."""
        return {system: listed for system, shares in sorted(self._shares.items()) if (listed := shares.listed())}

    @property
    def failures(self) -> int:
        """How many tests showed for certain that a system is wrong, in a way that is not known."""
        return self.codes[INVALID]

    @property
    def longest_test(self) -> float:
        """The mean seconds of a run, for the test of the plan whose runs take longest."""
        return max((runs.seconds / runs.count for runs in self.runs.values()), default=0.0)

    @property
    def grades(self) -> Counter[str]:
        """How often each grade was given."""
        return sum(self.kinds.values(), Counter())

    @property
    def tested(self) -> Tested:
        """The sum of what all runs have tested."""
        return sum(self.by_system.values(), Tested())

    @property
    def headings(self) -> tuple[str, ...]:
        """The fields of `Kind` that the table shows: the options only if a test has some."""
        return Kind._fields if any(kind.options for kind in self.kinds) else Kind._fields[:-1]

    def variants(self, system: str) -> dict[str, Counter[str]]:
        """The grades of a system's tests, by their options."""
        found: dict[str, Counter[str]] = {}
        for kind, grades in sorted(self.kinds.items()):
            if kind.system == system:
                found.setdefault(kind.options, Counter()).update(grades)
        return found

    @property
    def columns(self) -> tuple[str, ...]:
        """The grades that the table shows."""
        return *GRADES, *sorted(self.grades.keys() - set(GRADES))

    def sorted(self) -> Iterator[Group]:
        """The groups, in the order in which people want to see them."""
        return iter(sorted(self.groups.values(), key=lambda group: group.rank))

    def _is_known(self, symptom: Symptom, row: Row) -> bool:
        """Whether a pattern matches the name or a wording of the symptom, with or without its system."""
        short = (name_of(cause, row.found_by) for cause in (row.cause, row.formerly) if cause)
        causes = (*short, *(each.cause for each in _wordings(symptom, row)))
        names = (*causes, *(f"{row.system}: {cause}" for cause in causes))
        return any(_is(name, pattern) for name in names for pattern in self._known)


def _wordings(symptom: Symptom, row: Row) -> tuple[Symptom, ...]:
    """The wordings of a row's symptom, also with the former name of its anomaly."""
    return (*symptom.wordings, *(symptom._replace(cause=row.formerly).wordings if row.formerly else ()))


def _is(name: str, pattern: str) -> bool:
    return name == pattern or fnmatchcase(name, pattern)
