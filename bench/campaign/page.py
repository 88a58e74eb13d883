"""Collects the content of a campaign's page from the campaign's directory."""

from collections import Counter
from pathlib import Path
from typing import Final

from splitbrain.reports.overview import Cause, Example, Overview, SystemResults, Variant
from splitbrain.reports.picture import picture_of

from ..directories.directory import REPORT, read_results
from ..exits import INVALID
from .examples import place_of
from .plan import Plan
from .row import Row
from .store import read_rows
from .tally import Group, Tally
from .words import counted, length, marks, options_of, table, tested_sentence

PAGE: Final = "index.html"
MOST: Final = 500
"""How many causes the page shows; the results have them all."""
PARTS: Final = 60
"""Into how many equal parts the time of the campaign is cut."""


def overview(directory: Path, plan: Plan, tally: Tally, origin: str) -> Overview:
    """The page of a campaign whose tests were counted. `origin` says which code ran it."""
    groups = list(tally.sorted())
    systems = []
    for system in dict.fromkeys((*(group.system for group in groups), *sorted(kind.system for kind in tally.kinds))):
        variants = [_variant(options, grades) for options, grades in tally.variants(system).items()]
        causes = [_cause(directory, plan, group) for group in groups[:MOST] if group.system == system]
        tested = tested_sentence(tally.by_system[system]) if system in tally.by_system else ""
        systems.append(SystemResults(system, variants, causes, tested, tally.coverage.get(system)))
    planned = "" if plan.size in (None, tally.count) else f" of {plan.size:,}"
    return Overview(
        name=directory.name,
        extent=f"{tally.count:,}{planned} tests in {length(tally.ended)}",
        sentence=counted(tally),
        systems=systems,
        more_causes=max(0, len(groups) - MOST),
        columns=table(tally)[0],
        kinds=table(tally)[1:],
        times=_times(directory, tally.ended),
        origin=origin,
    )


def _variant(options: str, grades: Counter[str]) -> Variant:
    passed, failed = grades["valid"], grades["invalid"] + grades["crashed"]
    return Variant(options, passed, failed, grades.total() - passed - failed)


def _cause(directory: Path, plan: Plan, group: Group) -> Cause:
    simplest = group.examples[0]
    sentence, picture = simplest.sentence, None
    results = read_results(place_of(directory, plan, simplest))
    if results is not None and results.violation is not None:
        record, violation = results.record, results.violation
        # The cause is named after the root, while the violation may be only a later symptom of it.
        roots = [each.sentence for each in record.crashes if not each.excuse]
        roots += [each.sentence for each in record.findings]
        sentence, picture = roots[0] if roots else violation.title, picture_of(record.story, violation)
    examples = [_example(directory, plan, row) for row in group.examples]
    return Cause(group.name, simplest.grade, group.count, marks(group), sentence, picture, examples, options_of(group))


def _example(directory: Path, plan: Plan, row: Row) -> Example:
    report = place_of(directory, plan, row) / REPORT
    return Example(row.seed, row.command, report.relative_to(directory).as_posix() if report.exists() else "")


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
