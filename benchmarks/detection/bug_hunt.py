"""How long the default swarm takes to find each planted bug, and what finds it.

    python benchmarks/detection/bug_hunt.py [--campaigns 5] [--limit 60] [SYSTEM[/BUG]...]

A campaign tries the seeds of its own range one after another, the workloads of the system taking turns, until a run is
not valid or the limit of CPU seconds is reached. The table has, for each bug, in how many campaigns it was found; the
median and the longest of their runs and CPU seconds; what found it, as often as it did (what the clients saw, a
monitor, liveness, an exception in a handler); and which families of faults mattered: without their faults the same run
finds nothing. It exits with 1 if a campaign did not find its bug.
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
from splitbrain.bench.runner.preparation import plan_of
from splitbrain.nemesis.fault import Fault
from splitbrain.nemesis.selection import NONE
from splitbrain.support.cores import cores

APART = 1_000_000
"""How far the seeds of two campaigns are apart."""


SLOW = 10
"""A median above so many CPU seconds is too slow."""


@dataclass(frozen=True)
class Campaign:
    """One search for a bug: after how many runs and CPU seconds it was found, if at all, by what, needing what."""

    runs: int
    cpu: float
    found_by: tuple[str, ...] = ()
    needed: tuple[str, ...] = ()


def hunt(pool: Executor, system: str, bug: str, first: int, limit: float) -> Campaign:
    """Try seeds from the first one on until one finds the bug."""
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
    """What finds the run wrong, or that a handler raised an exception."""
    return ("exception",) if row.grade == NOT_STARTED else row.found_by


def needed(pool: Executor, test: Test) -> tuple[str, ...]:
    """The families of faults without which the same run finds nothing."""
    faults = plan_of(test).faults
    families = sorted({fault.family for fault in faults})
    rows: list[ResultRow] = []
    jobs = (Job(number=place, test=without(test, family, faults)) for place, family in enumerate(families))
    run_jobs(jobs, pool, rows.append, lambda: True)
    return tuple(families[each.number] for each in sorted(rows, key=lambda each: each.number) if not found_by(each))


def without(test: Test, family: str, faults: Sequence[Fault]) -> Test:
    """The test without the faults of the family."""
    rest = whole([fault for fault in faults if fault.family != family])
    return replace(test, schedule=rest) if rest else replace(test, faults=NONE)


def whole(faults: Sequence[Fault]) -> tuple[Fault, ...]:
    """The faults without those that refer to one that is missing, whose moment would never come."""
    units = {fault.unit for fault in faults}
    rest = tuple(fault for fault in faults if units.issuperset(fault.refers_to))
    return rest if len(rest) == len(faults) else whole(rest)


def row(name: str, campaigns: Sequence[Campaign]) -> str:
    """One line of the table."""
    found = [each for each in campaigns if each.found_by]
    runs = [each.runs for each in campaigns]
    cpu = [each.cpu for each in campaigns]
    counts = f"{len(found)}/{len(campaigns)}"
    cost = f"{statistics.median(runs):>7.0f}{max(runs):>7}{statistics.median(cpu):>8.1f}{max(cpu):>7.1f}"
    by = counted(name for each in found for name in each.found_by)
    return f"{name:50}{counts:>6}{cost}  {by:50} {counted(name for each in found for name in each.needed)}"


def counted(names: Iterable[str]) -> str:
    """The names with how often they come, the most frequent first."""
    return ", ".join(f"{name} {times}" for name, times in Counter(names).most_common()) or "-"


def asked(names: Sequence[str]) -> list[tuple[str, str]]:
    """The systems and bugs meant, all if none is named."""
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
    head = f"{'found':>6}{'runs':>7}{'most':>7}{'CPU s':>8}{'most':>7}  {'found by':50} faults that mattered"
    click.echo(f"{'bug':50}{head}")
    missed, medians = 0, []
    for system, bug in asked(names):
        with Pool(cores()) as pool:
            results = [hunt(pool, system, bug, number * APART, limit) for number in range(campaigns)]
        missed += sum(not each.found_by for each in results)
        medians.append(statistics.median(each.cpu for each in results))
        click.echo(row(f"{system}/{bug}", results))
    slow = sum(median > SLOW for median in medians)
    click.echo(
        f"{len(medians)} bugs, half of them found within {statistics.median(medians):.1f} CPU s (median of medians)"
    )
    click.echo(f"{slow} bugs with a median above {SLOW} CPU s, {missed} campaigns that did not find their bug")
    sys.exit(missed > 0)


if __name__ == "__main__":
    main()
