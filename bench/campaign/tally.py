"""Counts the grades of tests, and groups their failures by cause."""

from bisect import insort
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import cached_property
from typing import Final, NamedTuple

from splitbrain.reports.branches import Branches
from splitbrain.reports.cause import title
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


@dataclass
class Group:
    """The runs of one system that failed alike, with the `examples` that are the easiest to understand, best first."""

    system: str
    cause: str
    count: int = 0
    examples: list[Row] = field(default_factory=list)
    new: bool = False
    known: bool = False
    kinds: Counter[Kind] = field(default_factory=Counter)
    """How many runs of each kind of test failed in this way."""

    @property
    def options(self) -> set[str]:
        """The options of the tests that failed in this way, as in `Kind`."""
        return {kind.options for kind in self.kinds}

    @property
    def name(self) -> str:
        return f"{self.system}: {title(self.cause)}"

    @property
    def failed(self) -> bool:
        """Whether the system was wrong, rather than that nobody knows."""
        return self.examples[0].exit_code == INVALID

    @property
    def rank(self) -> tuple[bool, bool, bool, int, str]:
        """What is shown first: what nobody knows yet, what is wrong for certain, what is frequent."""
        return self.known, not self.new, not self.failed, -self.count, self.name


class Tally:
    """All tests of a campaign that are over. Its size depends on how many kinds and causes there are, not on the tests.

    `keep` is how many examples of each cause are wanted, `before` names the causes of the last campaign (None: there
    was none, so that nothing counts as new), `known` has names, or patterns with `*`, of those that need no attention.
    `variants` are those of the plan, if there is one.
    """

    def __init__(
        self,
        keep: int = 1,
        before: Collection[str] | None = None,
        known: Iterable[str] = (),
        variants: Sequence[str] = (),
    ) -> None:
        self.kinds: dict[Kind, Counter[str]] = {}
        self.groups: dict[tuple[str, str], Group] = {}
        self.codes: Counter[int] = Counter()
        self.count = 0
        self.ended = 0.0
        self.by_system: dict[str, Tested] = {}
        """The sum of what the runs of each system have tested."""
        self._arcs: dict[str, dict[str, set[tuple[int, int]]]] = {}
        self._keep = max(1, keep)
        self._before = before
        self._known = tuple(known)
        self._variants = variants

    def add(self, row: Row) -> Group | None:
        """Count a test. Its group, if it is the first in it."""
        self.count += 1
        self.ended = max(self.ended, row.at)
        options = self._variants[row.number % len(self._variants)] if self._variants else variant(row.bug, row.options)
        kind = Kind(row.system, row.workload, row.faults, options)
        self.kinds.setdefault(kind, Counter())[row.grade] += 1
        if row.tested is not None:
            self.by_system[row.system] = self.by_system.get(row.system, Tested()) + row.tested
        if row.arcs is not None:
            files = self._arcs.setdefault(row.system, {})
            for file, arcs in row.arcs.items():
                files.setdefault(file, set()).update(arcs)
        if row.passed:
            return None
        group = self.groups.get((row.system, row.cause))
        first = group is None
        if group is None:
            group = self.groups[row.system, row.cause] = Group(row.system, row.cause)
            causes = (row.cause, former_cause(row.cause), title(row.cause))
            names = [f"{row.system}: {cause}" for cause in causes]
            group.new = self._before is not None and not any(name in self._before for name in names)
            group.known = any(_is(name, each) for name in (*names, *causes) for each in self._known)
        group.count += 1
        group.kinds[kind] += 1
        insort(group.examples, row, key=lambda each: each.cost)
        del group.examples[self._keep :]
        self.codes[0 if group.known else row.exit_code] += 1
        return group if first else None

    def new_arcs(self, row: Row) -> Arcs | None:
        """The arcs of a test that no counted test of its system has taken."""
        known = self._arcs.get(row.system, {})
        new = {file: sorted(set(arcs) - known.get(file, set())) for file, arcs in (row.arcs or {}).items()}
        return row.arcs and {file: arcs for file, arcs in new.items() if arcs}

    @cached_property
    def coverage(self) -> dict[str, Branches]:
        """The coverage of each system for which it was measured. To be read when all tests are counted."""
        if not self._arcs:
            return {}
        from .unreached import branches  # coverage.py is slow to load

        return {system: branches(arcs) for system, arcs in sorted(self._arcs.items())}

    @property
    def failures(self) -> int:
        """How many tests showed for certain that a system is wrong, in a way that is not known."""
        return self.codes[INVALID]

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
        """The causes of failures, in the order in which people want to see them."""
        return iter(sorted(self.groups.values(), key=lambda group: group.rank))


def _is(name: str, pattern: str) -> bool:
    return name == pattern or fnmatchcase(name, pattern)
