"""The table of what a campaign or a multi-seed run has tested, with one row per system."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from splitbrain.reports.formatting.text import sanitize_text
from splitbrain.reports.model.run_counts import RunCounts
from splitbrain.reports.terminal.line import Line
from splitbrain.reports.terminal.verbose import aligned

from ..grouping.tally import Tally

HEADER: Final = ("system", "runs", "failed", "inconclusive", "operations", "faults", "failovers")


def totals_table(tally: Tally) -> Iterator[Line]:
    if totals := totals_by_system(tally):
        header, *rows = aligned([HEADER, *totals.values()], left=1)
        yield Line(header, "dim")
        yield from map(Line, rows)


def totals_by_system(tally: Tally) -> dict[str, tuple[str, ...]]:
    """Return the cells below `HEADER`, which the terminal and the campaign page both show."""
    return {system: _row(tally, system) for system in sorted({kind.system for kind in tally.configurations})}


def _row(tally: Tally, system: str) -> tuple[str, ...]:
    """Every run that neither passed nor failed counts as inconclusive. A system without leaders has no failovers."""
    grades: Counter[str] = sum(tally.variants(system).values(), Counter())  # summed over the system's options
    failed = grades["invalid"] + grades["crashed"]
    inconclusive = grades.total() - grades["valid"] - failed
    tested = tally.by_system.get(system, RunCounts())
    counts = grades.total(), failed, inconclusive, tally.operations[system], tested.faults, tested.failovers
    return sanitize_text(tally.name_of(system)), *("-" if count is None else f"{count:,}" for count in counts)
