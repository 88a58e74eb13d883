"""Measures how well failure grouping separates planted bugs.

    python benchmarks/diagnosis/failure_groups.py [--seeds 12] [--most 6] [--processes 1] [SYSTEM...]

Two failures should share a group exactly if they come from the same bug, which the grouping does not know. For each
system with at least four bugs, the table shows the share of failure pairs that are grouped correctly:

    accuracy     among all pairs
    one group    the baseline with all failures in one group
    singletons   the baseline with a group for each failure
    same bug     among pairs from one bug
    two bugs     among pairs from different bugs
"""

import statistics
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from itertools import combinations, cycle, islice

import click

from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.loop import run_jobs
from splitbrain.bench.campaign.execution.pool import Pool
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.grouping.signature import FailureSignature
from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.test import Test
from splitbrain.bench.exit_codes import INVALID

MIN_BUGS = 4


def jobs(system: str, seeds: int) -> Iterator[Job]:
    """Yield a job for each bug and seed, cycling through the workloads."""
    tested = catalogue.system(system)
    for seed, workload in enumerate(islice(cycle(tested.workloads), seeds)):
        for bug in tested.bugs:
            yield Job(test=Test(system=system, workload=workload, seed=seed, bug=bug, servers=tested.servers))


def failures(system: str, seeds: int, most: int, processes: int) -> list[ResultRow]:
    """The first `most` failures of each bug."""
    found: defaultdict[str | None, list[ResultRow]] = defaultdict(list)

    def on_result(row: ResultRow) -> None:
        if row.exit_code == INVALID:
            found[row.bug].append(row)

    with Pool(processes) as pool:
        run_jobs(jobs(system, seeds), pool, on_result, lambda: True)
    return [row for rows in found.values() for row in sorted(rows, key=lambda row: row.seed)[:most]]


def group(row: ResultRow) -> Hashable:
    """The key by which a campaign groups the run, without its planted bug."""
    signature = FailureSignature.of(row)
    return signature.origin, signature.operation


def accuracy(rows: Sequence[ResultRow], group_of: Callable[[ResultRow], Hashable]) -> float:
    """The share of all pairs that `group_of` groups correctly."""
    groups = [group_of(row) for row in rows]
    pairs = combinations(zip(rows, groups, strict=True), 2)
    return statistics.mean((one.bug == other.bug) == (a == b) for (one, a), (other, b) in pairs)


def accuracy_among(rows: Sequence[ResultRow], *, same: bool) -> float:
    """The share of correctly grouped pairs, among those from the same bug or from different bugs."""
    pairs = [(one, other) for one, other in combinations(rows, 2) if (one.bug == other.bug) is same]
    return statistics.mean((group(one) == group(other)) is same for one, other in pairs) if pairs else 1.0


@click.command()
@click.argument("systems", nargs=-1, metavar="[SYSTEM...]")
@click.option("--seeds", default=12, show_default=True, help="Seeds per bug.")
@click.option("--most", default=6, show_default=True, help="How many failures of each bug count.")
@click.option("--processes", default=1, show_default=True, help="How many tests run at once.")
def main(systems: Sequence[str], seeds: int, most: int, processes: int) -> None:
    """Print the table."""
    names = ("bugs", "failures", "accuracy", "one group", "singletons", "same bug", "two bugs")
    click.echo(f"{'system':20}" + "".join(f"{name:>12}" for name in names))
    table = []
    for system in systems or catalogue.SYSTEMS:
        if len(catalogue.system(system).bugs) < MIN_BUGS:
            continue
        rows = failures(system, seeds, most, processes)
        shares = (
            accuracy(rows, group),
            accuracy(rows, lambda row: 0),
            accuracy(rows, lambda row: (row.bug, row.seed)),
            accuracy_among(rows, same=True),
            accuracy_among(rows, same=False),
        )
        table.append(shares)
        counts = f"{len({row.bug for row in rows}):>12}{len(rows):>12}"
        click.echo(f"{system:20}{counts}" + "".join(f"{share:>12.1%}" for share in shares))
    means = map(statistics.mean, zip(*table, strict=True))
    click.echo(f"{'mean':44}" + "".join(f"{share:>12.1%}" for share in means))


if __name__ == "__main__":
    main()
