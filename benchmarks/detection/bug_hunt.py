"""Measures how quickly the default random faults find each planted bug, and which check detects it.

    python benchmarks/detection/bug_hunt.py [--campaigns 5] [--limit 60] [SYSTEM[/BUG]...]

Each campaign runs its own seed range, cycling through the system's workloads, until a run fails or the CPU limit is
reached. The table shows how many campaigns found the bug, their median and maximum runs and CPU seconds, the checks
that failed, and the fault families without which the same run finds nothing. Exits with 1 if a campaign misses its bug.
"""

import statistics
import sys
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import cycle

import click
from msgspec.structs import replace

from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.loop import Executor, run_jobs, run_until
from splitbrain.bench.campaign.execution.pool import Pool
from splitbrain.bench.campaign.execution.row import NOT_STARTED, ResultRow
from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.nemesis.fault import Fault
from splitbrain.nemesis.selection import NONE
from splitbrain.support.cores import cores

SEEDS_PER_CAMPAIGN = 1_000_000


SLOW_SECONDS = 10
"""A bug counts as slow if its median CPU time exceeds this."""


@dataclass(frozen=True)
class Campaign:
    """The cost of one search. If it found the bug, also the failed checks and the required fault families."""

    runs: int
    cpu: float
    found_by: tuple[str, ...] = ()
    needed: tuple[str, ...] = ()


def hunt(pool: Executor, system: str, bug: str, first: int, limit: float) -> Campaign:
    """Run the seeds after `first` until one finds the bug or the CPU limit is reached."""
    tested = catalogue.system(system)
    tests = (
        Test(system=system, workload=workload, seed=first + runs, bug=bug, servers=tested.servers)
        for runs, workload in enumerate(cycle(tested.workloads), start=1)
    )
    jobs = (Job(number=number, test=test) for number, test in enumerate(tests))
    rows, found = run_until(jobs, pool, lambda row: bool(found_by(row)), limit)
    cpu = sum(row.cpu for row in rows)
    if not found:
        return Campaign(len(rows), cpu)
    workload, seed = rows[-1].workload, rows[-1].seed
    test = Test(system=system, workload=workload, seed=seed, bug=bug, servers=tested.servers)
    return Campaign(len(rows), cpu, found_by(rows[-1]), needed(pool, test))


def found_by(row: ResultRow) -> tuple[str, ...]:
    """The checks that failed, or "exception" if a handler raised one."""
    return ("exception",) if row.grade == NOT_STARTED else row.found_by


def needed(pool: Executor, test: Test) -> tuple[str, ...]:
    """The fault families without which the same run finds nothing."""
    faults = plan_of(setup_of(test)).faults
    families = sorted({fault.family for fault in faults})
    rows: list[ResultRow] = []
    jobs = (Job(number=index, test=without(test, family, faults)) for index, family in enumerate(families))
    run_jobs(jobs, pool, rows.append, lambda: True)
    return tuple(families[row.number] for row in sorted(rows, key=lambda row: row.number) if not found_by(row))


def without(test: Test, family: str, faults: Sequence[Fault]) -> Test:
    """The test without the faults of the family."""
    rest = without_orphans([fault for fault in faults if fault.family != family])
    return replace(test, schedule=rest) if rest else replace(test, faults=NONE)


def without_orphans(faults: Sequence[Fault]) -> tuple[Fault, ...]:
    """Remove faults that depend on a missing fault, because they would never trigger."""
    units = {fault.unit for fault in faults}
    rest = tuple(fault for fault in faults if units.issuperset(fault.refers_to))
    return rest if len(rest) == len(faults) else without_orphans(rest)


def row(name: str, campaigns: Sequence[Campaign]) -> str:
    """One line of the table."""
    found = [each for each in campaigns if each.found_by]
    runs = [each.runs for each in campaigns]
    cpu = [each.cpu for each in campaigns]
    counts = f"{len(found)}/{len(campaigns)}"
    cost = f"{statistics.median(runs):>7.0f}{max(runs):>7}{statistics.median(cpu):>8.1f}{max(cpu):>7.1f}"
    by = format_counts(name for each in found for name in each.found_by)
    return f"{name:50}{counts:>6}{cost}  {by:50} {format_counts(name for each in found for name in each.needed)}"


def format_counts(names: Iterable[str]) -> str:
    """List the names with their counts, most frequent first."""
    return ", ".join(f"{name} {times}" for name, times in Counter(names).most_common()) or "-"


def selected_bugs(names: Sequence[str]) -> list[tuple[str, str]]:
    """Resolve arguments to (system, bug) pairs. The default is all bugs."""
    pairs = []
    for name in names or catalogue.SYSTEMS:
        system, _, bug = name.partition("/")
        tested = catalogue.system(system)
        pairs += (
            [(tested.name, catalogue.bug(tested, bug).name)] if bug else [(tested.name, each) for each in tested.bugs]
        )
    return pairs


@click.command()
@click.argument("names", nargs=-1, metavar="[SYSTEM[/BUG]...]")
@click.option("--campaigns", default=5, show_default=True, help="How many searches for each bug.")
@click.option("--limit", default=60.0, show_default=True, help="CPU seconds of each.")
def main(names: tuple[str, ...], campaigns: int, limit: float) -> None:
    """Print the table."""
    head = f"{'found':>6}{'runs':>7}{'max':>7}{'CPU s':>8}{'max':>7}  {'found by':50} required faults"
    click.echo(f"{'bug':50}{head}")
    missed, medians = 0, []
    for system, bug in selected_bugs(names):
        with Pool(cores()) as pool:
            results = [hunt(pool, system, bug, number * SEEDS_PER_CAMPAIGN, limit) for number in range(campaigns)]
        missed += sum(not each.found_by for each in results)
        medians.append(statistics.median(each.cpu for each in results))
        click.echo(row(f"{system}/{bug}", results))
    slow = sum(median > SLOW_SECONDS for median in medians)
    click.echo(
        f"{len(medians)} bugs, half of them found within {statistics.median(medians):.1f} CPU s (median of medians)"
    )
    click.echo(f"{slow} bugs with a median above {SLOW_SECONDS} CPU s, {missed} campaigns that did not find their bug")
    sys.exit(missed > 0)


if __name__ == "__main__":
    main()
