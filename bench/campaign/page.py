"""Collects the content of a campaign's page from the campaign's directory."""

from pathlib import Path
from typing import Final

from ...reports.overview import Cause, Example, Overview
from ..exits import INVALID, NOT_A_PASS, VALID, worst
from .examples import place_of
from .plan import Plan
from .row import Row
from .store import read_rows
from .tally import Group, Tally
from .words import counted, length, marks, table

PAGE: Final = "index.html"
MOST: Final = 500
"""How many causes the page shows; the results have them all."""
PARTS: Final = 60
"""Into how many equal parts the time of the campaign is cut."""


def overview(directory: Path, plan: Plan, tally: Tally, origin: str) -> Overview:
    """The page of a campaign whose tests were counted. `origin` says which code ran it."""
    groups = list(tally.sorted())
    code = worst(tally.codes)
    return Overview(
        name=directory.name,
        grade={VALID: "valid", INVALID: "invalid", NOT_A_PASS: "unknown"}.get(code, "failed"),
        sentence=counted(tally),
        facts=(
            ("tests", f"{tally.count:,}" + ("" if plan.size in (None, tally.count) else f" of {plan.size:,}")),
            ("causes of failure", f"{len(groups):,}"),
            ("took", length(tally.ended)),
        ),
        columns=table(tally)[0],
        kinds=table(tally)[1:],
        causes=[_cause(directory, plan, group) for group in groups[:MOST]],
        more_causes=max(0, len(groups) - MOST),
        times=_times(directory, tally.ended),
        origin=origin,
    )


def _cause(directory: Path, plan: Plan, group: Group) -> Cause:
    examples = [_example(directory, plan, row) for row in group.examples]
    return Cause(group.name, group.examples[0].grade, group.count, marks(group), examples)


def _example(directory: Path, plan: Plan, row: Row) -> Example:
    report = place_of(directory, plan, row) / "report.html"
    return Example(
        seed=row.seed,
        kind=f"{row.workload}, {row.faults}",
        operations=row.operations,
        faults=row.faults_hit,
        sentence=row.sentence,
        command=row.command,
        report=report.relative_to(directory).as_posix() if report.exists() else "",
    )


def _times(directory: Path, ended: float) -> list[tuple[str, tuple[int, int, int]]]:
    """How many tests were valid, failed, and neither, in each part of the time."""
    part = ended / PARTS or 1.0
    counts = [[0, 0, 0] for _ in range(PARTS)]
    for row in read_rows(directory):
        tone = 0 if row.passed else 1 if row.exit_code == INVALID else 2
        counts[min(PARTS - 1, int(row.at / part))][tone] += 1
    return [
        (f"after {length(place * part)}: {good:,} valid, {bad:,} failed, {others:,} others", (good, bad, others))
        for place, (good, bad, others) in enumerate(counts)
    ]
