"""Puts symptoms together that seem to have one cause. In doubt they stay apart, so that no bug hides behind another."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from splitbrain.nemesis.family import FAMILIES, Family
from splitbrain.reports.cause import finder_of

from .explanation import Explanation, explanation_of
from .row import Row
from .tally import Group, Kind, Tally

NETWORK: Final = ("partition", "pause", "messages", "old-messages", "packets", "links", "cpu", "clients")
"""Faults that only lose, delay or repeat messages, by the first word of their family."""

PlaceOf = Callable[[Row], Path | None]
"""Finds the directory in which a test is kept."""


@dataclass(frozen=True)
class Part:
    """The runs with one symptom, and the explanation of the simplest."""

    group: Group
    explanation: Explanation

    @property
    def finder(self) -> str:
        """The checker or invariant that has found it."""
        return finder_of(self.group.symptom.cause, self.explanation.row.found_by)

    @property
    def is_invariant(self) -> bool:
        """Whether its name says only which check has failed. Each sentence of a check is a finding of its own."""
        return self.group.name == self.finder != "liveness"


@dataclass(frozen=True)
class Cause:
    """One thing to fix. The first of its `parts` gives it its name and its explanation."""

    parts: tuple[Part, ...]

    @property
    def system(self) -> str:
        return self.parts[0].group.symptom.system

    @property
    def bug(self) -> str | None:
        return self.parts[0].group.symptom.bug

    @property
    def name(self) -> str:
        return self.parts[0].group.name

    @property
    def full_name(self) -> str:
        return f"{self.system}: {self.name}"

    @property
    def other_names(self) -> list[str]:
        return list(dict.fromkeys(part.group.name for part in self.parts))[1:]

    @property
    def explanation(self) -> Explanation:
        return self.parts[0].explanation

    @property
    def examples(self) -> list[Row]:
        return [row for part in self.parts for row in part.group.examples]

    @property
    def count(self) -> int:
        return sum(part.group.count for part in self.parts)

    @property
    def kinds(self) -> Counter[Kind]:
        return sum((part.group.kinds for part in self.parts), Counter())

    @property
    def tests(self) -> Counter[int]:
        return sum((part.group.tests for part in self.parts), Counter())

    @property
    def families(self) -> frozenset[str]:
        """The families of faults that had an effect in every one of its runs."""
        return frozenset.intersection(*(part.group.families for part in self.parts))

    @property
    def new(self) -> bool:
        """Whether the last campaign had none of its symptoms."""
        return all(part.group.new for part in self.parts)

    @property
    def known(self) -> bool:
        return self.parts[0].group.known

    @property
    def failed(self) -> bool:
        return self.parts[0].group.failed


def causes_of(tally: Tally, place_of: PlaceOf) -> list[Cause]:
    """The causes, in the order in which people want to see them. Each two symptoms of a cause are alike."""
    groups = sorted(tally.sorted(), key=lambda group: -group.count)
    parts = [Part(group, explanation_of(group.examples[0], place_of(group.examples[0]))) for group in groups]
    found: list[list[Part]] = []
    for part in sorted(parts, key=lambda each: not each.explanation.is_shrunk):
        fitting = next((others for others in found if all(are_alike(part, other) for other in others)), None)
        if fitting is None:
            found.append([part])
        else:
            fitting.append(part)
    return sorted((Cause(tuple(each)) for each in found), key=_rank)


def are_alike(one: Part, other: Part) -> bool:
    """Whether two symptoms seem to have one cause.

    They do if their shrunk runs need the same kinds of faults and end in the same code. Where that is not known, only
    the same anomaly does, such as a stale read that a read shows in one run and a compare-and-set in another.
    """
    if _must_agree(one) != _must_agree(other):
        return False
    first, second = one.explanation, other.explanation
    has_same_anomaly = one.group.name == other.group.name and not one.is_invariant
    if first.needs is None or second.needs is None:
        return has_same_anomaly
    if set(map(_kind_of, first.needs)) != set(map(_kind_of, second.needs)):
        return False
    if has_same_anomaly:
        return first.function == second.function
    return bool(first.calls) and first.calls == second.calls and one.finder == other.finder != "crash"


def _must_agree(part: Part) -> tuple[object, ...]:
    group = part.group
    return group.symptom.system, group.symptom.bug, group.known, group.failed


def _kind_of(family: Family) -> str:
    """Faults of one kind can stand in for each other: a pause makes a message late, and so does a partition."""
    if FAMILIES[family].kills:
        return "kill"
    area = family.partition(".")[0]
    return "network" if area in NETWORK else area


def _rank(cause: Cause) -> tuple[bool, bool, bool, int, str]:
    """What is shown first: what nobody knows yet, what is wrong for certain, what is frequent."""
    return cause.known, not cause.failed, not cause.new, -cause.count, cause.full_name
