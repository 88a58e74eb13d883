"""Compares the failure rates of database versions, and tests whether the difference is significant."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import combinations
from math import comb, floor
from pathlib import Path
from typing import Final

from splitbrain.reports.formatting.labels import verdict_name
from splitbrain.reports.model.pass_rule import Outcome, PlainOutcome

from ...checking.command_result import Runs
from ...pipeline.run import RunResult
from ..execution.row import NOT_STARTED

SIGNIFICANCE_LEVEL: Final = 0.05


@dataclass
class VersionTally:
    """The run counts of one version. `others` counts, by outcome, runs that neither passed nor had the failure."""

    label: str
    found: int = 0  # the runs that reproduced the failure
    passed: int = 0
    others: Counter[str] = field(default_factory=Counter)
    example: Path | None = None
    results: list[RunResult] = field(default_factory=list)
    unmet_need: str = ""
    """Why its runs do not show that the failure is gone, although none has failed."""
    _outcomes: list[Outcome] = field(default_factory=list)

    @property
    def runs(self) -> int:
        return self.found + self.passed

    @property
    def has_failed(self) -> bool:
        return any(result.found_by for result in self.results)

    def add(self, result: RunResult, checks: Collection[str], *, is_passed: bool) -> None:
        """Count a run. It reproduces the failure if it fails one of these `checks`."""
        self.results.append(result)
        self._outcomes.append(PlainOutcome("valid") if is_passed else result.record)
        found_by = result.found_by
        if set(found_by) & set(checks):
            self.found += 1
            self.example = self.example or result.directory
        elif is_passed:
            self.passed += 1
        elif found_by:
            self.others[f"failed another check ({', '.join(found_by)})"] += 1
        else:
            self.others[verdict_name(result.grade)] += 1

    def add_failed_start(self) -> None:
        self._outcomes.append(PlainOutcome(NOT_STARTED))
        self.others["did not start"] += 1

    def outcomes(self, test: int) -> Iterator[Runs]:
        return (Runs(outcome, test=test, name=self.label) for outcome in self._outcomes)

    def __str__(self) -> str:
        others = ", ".join(f"{count} {outcome}" for outcome, count in self.others.items())
        runs = f"{self.found} of {self.runs} run{'' if self.runs == 1 else 's'}"
        return f"{self.label}: {runs}" + (f" (not counted: {others})" if others else "")


def comparisons(tallies: Sequence[VersionTally]) -> Iterator[str]:
    """A sentence for each pair. The p-values are multiplied by the number of pairs (Bonferroni)."""
    pairs = list(combinations(tallies, 2))
    for one, other in pairs:
        p = min(1.0, len(pairs) * fisher(one, other))
        both = f"{one.label} and {other.label}"
        if p <= SIGNIFICANCE_LEVEL:
            confidence = min(999, floor(1000 * (1 - p))) / 10  # a percentage, rounded down and never 100
            yield f"{both} differ, with {confidence:g}% confidence (Fisher's exact test, p = {p:.2g})."
        else:
            yield f"These runs do not show that {both} differ (Fisher's exact test, p = {p:.2g})."


def fisher(one: VersionTally, other: VersionTally) -> float:
    """Return the two-sided p-value of Fisher's exact test for equal failure rates."""
    failures = one.found + other.found
    # `weights[k]` counts the ways in which k of all failures can fall into the runs of `one`. The p-value is the share
    # of the splits that are at most as likely as the observed one.
    weights = [comb(one.runs, share) * comb(other.runs, failures - share) for share in range(failures + 1)]
    return sum(weight for weight in weights if weight <= weights[one.found]) / sum(weights)
