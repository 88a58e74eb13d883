"""How well do the causes of failed runs tell planted bugs apart?

    python benchmarks/diagnosis/failure_groups.py [--seeds 12] [--most 6] [--processes 1] [SYSTEM...]

Each bug of a system is tried with so many seeds, and at most so many failures of each are looked at. Then all pairs of
failures are: those of one bug should have one cause, those of two bugs two. The table has for each system with at least
four bugs the share of pairs that are put together or apart rightly, and what that share would be if all failures had
one cause, or each its own; then how many pairs of one bug are together, and how many of two bugs apart. A cause never
knows the bug.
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

LEAST = 4
"""A system with fewer bugs says little."""


def jobs(system: str, seeds: int) -> Iterator[Job]:
    """Each bug with each seed, the workloads taking turns."""
    tested = catalogue.system(system)
    for seed, workload in enumerate(islice(cycle(tested.workloads), seeds)):
        for bug in tested.bugs:
            yield Job(test=Test(system=system, workload=workload, seed=seed, bug=bug, servers=tested.servers))


def failures(system: str, seeds: int, most: int, processes: int) -> list[ResultRow]:
    """The first failures of each bug, at most so many."""
    found: defaultdict[str | None, list[ResultRow]] = defaultdict(list)

    def tell(row: ResultRow) -> None:
        if row.exit_code == INVALID:
            found[row.bug].append(row)

    with Pool(processes) as pool:
        run_jobs(jobs(system, seeds), pool, tell, lambda: True)
    return [row for rows in found.values() for row in sorted(rows, key=lambda row: row.seed)[:most]]


def group(row: ResultRow) -> Hashable:
    """What a campaign groups the run by, apart from its planted bug."""
    symptom = FailureSignature.of(row)
    return symptom.origin, symptom.operation


def right(rows: Sequence[ResultRow], cause: Callable[[ResultRow], Hashable]) -> float:
    """The share of pairs that are together if they are of one bug, and apart if they are of two."""
    causes = [cause(row) for row in rows]
    pairs = combinations(zip(rows, causes, strict=True), 2)
    return statistics.mean((one.bug == other.bug) == (a == b) for (one, a), (other, b) in pairs)


def among(rows: Sequence[ResultRow], *, same: bool) -> float:
    """The share that is right among pairs of one bug, or of two."""
    pairs = [(one, other) for one, other in combinations(rows, 2) if (one.bug == other.bug) is same]
    return statistics.mean((group(one) == group(other)) is same for one, other in pairs) if pairs else 1.0


@click.command()
@click.argument("systems", nargs=-1, metavar="[SYSTEM...]")
@click.option("--seeds", default=12, show_default=True, help="How many for each bug.")
@click.option("--most", default=6, show_default=True, help="How many failures of each bug count.")
@click.option("--processes", default=1, show_default=True, help="How many tests run at once.")
def main(systems: Sequence[str], seeds: int, most: int, processes: int) -> None:
    """Print the table."""
    names = ("bugs", "failures", "right", "all in one", "each alone", "together", "apart")
    click.echo(f"{'system':20}" + "".join(f"{name:>12}" for name in names))
    table = []
    for system in systems or catalogue.SYSTEMS:
        if len(catalogue.system(system).bugs) < LEAST:
            continue
        rows = failures(system, seeds, most, processes)
        shares = (
            right(rows, group),
            right(rows, lambda row: 0),
            right(rows, lambda row: (row.bug, row.seed)),
            among(rows, same=True),
            among(rows, same=False),
        )
        table.append(shares)
        counts = f"{len({row.bug for row in rows}):>12}{len(rows):>12}"
        click.echo(f"{system:20}{counts}" + "".join(f"{share:>12.1%}" for share in shares))
    means = map(statistics.mean, zip(*table, strict=True))
    click.echo(f"{'mean':44}" + "".join(f"{share:>12.1%}" for share in means))


if __name__ == "__main__":
    main()
