"""Measures how the CPU time and memory of `splitbrain check` grow with the history, for every model and level.

    python benchmarks/checking/growth.py [--sizes 10000,100000,1000000] [--time 300s] [--jobs 1] [PATTERN]

Each case is checked valid and invalid, with and without `--report`, as a whole command. PATTERN is a regular expression
that selects rows, such as `queue.*invalid`. The ratios are the largest from one size to the next, scaled to ten times
the input. The exit code is 1 if a ratio exceeds 13 or a verdict is not the expected one.
"""

import re
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from itertools import pairwise, product
from pathlib import Path

import click
from growing_histories import levels, models
from growing_histories.recording import Case, write_history

CASES = (*models.CASES, *levels.CASES)
MAX_RATIO = 13
CPU_LIMIT_SECONDS = 900
LAUNCHER = Path(__file__).with_name("checker_suite") / "launcher.py"


@dataclass(frozen=True)
class Cost:
    operations: int
    exit_code: int
    seconds: float
    megabytes: float


@dataclass(frozen=True)
class Row:
    """One command, and its cost at each size so far."""

    case: Case
    is_invalid: bool
    has_report: bool
    costs: list[Cost] = field(default_factory=list)

    @property
    def name(self) -> str:
        return f"{self.case.name}: {'invalid' if self.is_invalid else 'valid'}{', report' if self.has_report else ''}"

    @property
    def has_expected_verdicts(self) -> bool:
        return all(cost.exit_code == int(self.is_invalid) for cost in self.costs)

    def ratio(self, measure: str) -> float:
        """Return the largest growth of `seconds` or `megabytes`, per ten times the operations."""
        ratios = []
        for small, large in pairwise(self.costs):
            growth = getattr(large, measure) / getattr(small, measure)
            ratios.append(10 * growth * small.operations / large.operations)
        return max(ratios, default=0)

    @property
    def worst_ratio(self) -> float:
        return max(self.ratio("seconds"), self.ratio("megabytes"))


def measure(rows: Sequence[Row], sizes: Sequence[int], time: str) -> Sequence[Row]:
    """Add the costs to rows that share a history. A row ends at its first unexpected verdict."""
    with tempfile.TemporaryDirectory() as folder:
        history = Path(folder, "history.jsonl")
        for size in sizes:
            write_history(history, rows[0].case.execution(size, rows[0].is_invalid))
            for row in rows:
                if not row.has_expected_verdicts:
                    continue
                report = ["--report", Path(folder, "report.html")] if row.has_report else []
                command = [sys.executable, "-m", "splitbrain", "check", history, "--time", time, *row.case.arguments]
                output = subprocess.check_output([sys.executable, LAUNCHER, str(CPU_LIMIT_SECONDS), *command, *report])
                exit_code, _, seconds, megabytes = output.split()
                row.costs.append(Cost(size, int(exit_code), float(seconds), float(megabytes)))
    return rows


def formatted(row: Row) -> str:
    cells = [f"{cost.seconds:.1f} s, {cost.megabytes:,.0f} MB" for cost in row.costs]
    if not row.has_expected_verdicts:
        cells[-1] += f", exit code {row.costs[-1].exit_code}"
    return f"| {row.name} | {row.ratio('seconds'):.1f} | {row.ratio('megabytes'):.1f} | {' | '.join(cells)} |"


@click.command(help=__doc__)
@click.argument("pattern", default="")
@click.option("--sizes", default="10000,100000,1000000", help="The numbers of operations.")
@click.option("--time", default="300s", help="The time limit of each check.")
@click.option("--jobs", default=1, help="The number of checks that run side by side.")
def main(pattern: str, sizes: str, time: str, jobs: int) -> None:
    counts = [int(size) for size in sizes.split(",")]
    rows_by_history: dict[object, list[Row]] = {}
    for case, is_invalid, has_report in product(CASES, (False, True), (False, True)):
        row = Row(case, is_invalid, has_report)
        if re.search(pattern, row.name):
            rows_by_history.setdefault((case.execution, is_invalid), []).append(row)
    if not rows_by_history:
        raise click.UsageError(f"no row matches {pattern}")

    click.echo(f"| check | time ratio | memory ratio | {' | '.join(f'{count:,}' for count in counts)} |")
    click.echo(f"|---|--:|--:|{'--:|' * len(counts)}")
    measured: list[Row] = []
    with ThreadPoolExecutor(jobs) as pool:
        for rows in pool.map(lambda rows: measure(rows, counts, time), rows_by_history.values()):
            click.echo("\n".join(map(formatted, rows)))
            measured += rows
    worst = max(measured, key=lambda row: row.worst_ratio)
    unexpected = sum(not row.has_expected_verdicts for row in measured)
    click.echo(f"\nWorst ratio: {worst.worst_ratio:.1f} ({worst.name}). Unexpected verdicts: {unexpected}.")
    sys.exit(worst.worst_ratio > MAX_RATIO or unexpected > 0)


if __name__ == "__main__":
    main()
