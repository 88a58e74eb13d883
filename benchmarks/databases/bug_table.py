"""Counts the runs until each known bug was detected, and formats the results as Markdown."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum

from bug_catalogue import KnownBug
from bug_search import Attempt

from splitbrain.reports.formatting.text import pluralize


class Outcome(StrEnum):
    FOUND = "found"
    OTHER_FAILURE = "another failure came first"
    MISSED = "missed"
    INCONCLUSIVE = "inconclusive"
    UNFINISHED = "unfinished"


@dataclass(frozen=True)
class Score:
    """The result of one search. `other_failure` is the first run that failed without the symptom, counted from 1."""

    outcome: Outcome
    runs: int
    cpu: float
    other_failure: int | None
    inconclusive_runs: int

    def __str__(self) -> str:
        if not self.runs:
            return "not run"
        notes = [f"{self.cpu:.0f} s"]
        if self.other_failure:
            notes.append(f"other failure in run {self.other_failure}")
        if self.inconclusive_runs:
            notes.append(f"{self.inconclusive_runs} inconclusive")
        if self.outcome == Outcome.FOUND:
            return f"**{self.runs}** ({', '.join(notes)})"
        return f"{self.outcome} ({pluralize(self.runs, 'run')}, {', '.join(notes)})"


Scores = Mapping[str, Sequence[Score]]
"""The score of each seed, by bug name."""


def score(attempts: Sequence[Attempt], cap: int) -> Score:
    """Score the first `cap` runs of a search, which ends at the first run that shows the bug."""
    attempts = attempts[:cap]
    other_failures = [number for number, each in enumerate(attempts, 1) if each.failure and not each.shows_bug]
    inconclusive_runs = sum(each.verdict != "valid" and not each.failure for each in attempts)
    if any(each.shows_bug for each in attempts):
        outcome = Outcome.FOUND
    elif len(attempts) < cap:
        outcome = Outcome.UNFINISHED
    elif other_failures:
        outcome = Outcome.OTHER_FAILURE
    elif inconclusive_runs == cap:
        outcome = Outcome.INCONCLUSIVE
    else:
        outcome = Outcome.MISSED
    cpu = sum(each.cpu for each in attempts)
    return Score(outcome, len(attempts), cpu, min(other_failures, default=None), inconclusive_runs)


def overall(scores: Sequence[Score]) -> Outcome:
    """A bug is found if most of its searches found it, and unfinished while they still can."""
    counts = Counter(each.outcome for each in scores)
    needed = _majority(len(scores))
    if counts[Outcome.FOUND] >= needed:
        return Outcome.FOUND
    if counts[Outcome.FOUND] + counts[Outcome.UNFINISHED] >= needed:
        return Outcome.UNFINISHED
    # A tie counts as a miss.
    return max(Outcome.MISSED, Outcome.OTHER_FAILURE, Outcome.INCONCLUSIVE, key=lambda outcome: counts[outcome])


def report(bugs: Sequence[KnownBug], seeds: Sequence[int], scores: Scores) -> Iterator[str]:
    """Yield the lines of the table, the totals, and the bugs without a reproduction."""
    header = ["bug", *(f"seed {seed}" for seed in seeds), "result"]
    yield _row(header)
    yield "|---" * len(header) + "|"
    for bug in bugs:
        label = bug.name + ("\\*" if bug.tuned else "")
        yield _row([label, *scores[bug.name], overall(scores[bug.name])])
    yield ""
    yield "Bold: runs until detection. Times are CPU seconds. \\*: the search was tuned on this bug."
    yield f"A bug counts as found if at least {_majority(len(seeds))} of {pluralize(len(seeds), 'seed')} found it."
    yield ""
    yield f"Total: {_totals(bugs, scores)}"
    if unreproduced := [bug for bug in bugs if bug.unreproduced]:
        yield from ("", "| no stored plan | reason |", "|---|---|")
        yield from (_row([bug.name, bug.unreproduced]) for bug in unreproduced)


def _totals(bugs: Sequence[KnownBug], scores: Scores) -> str:
    """For example, `found 3 of 5 (1 of 2 untuned); missed: 2`."""
    outcomes = {bug.name: overall(scores[bug.name]) for bug in bugs}
    counts = Counter(outcomes.values())
    untuned = [outcomes[bug.name] for bug in bugs if not bug.tuned]
    found = f"found {counts[Outcome.FOUND]} of {len(bugs)} ({untuned.count(Outcome.FOUND)} of {len(untuned)} untuned)"
    others = [f"{outcome}: {counts[outcome]}" for outcome in Outcome if outcome != Outcome.FOUND and counts[outcome]]
    return "; ".join([found, *others])


def _majority(count: int) -> int:
    return count // 2 + 1


def _row(cells: Sequence[object]) -> str:
    return f"| {' | '.join(map(str, cells))} |"
