"""Measures how often the default faults cause a false alarm on a correct service.

    python benchmarks/detection/false_alarms.py [--seeds 300] [--first 0] [--processes N] [SERVICE...]

The services in `correct_services/` were written from the manual alone. Their designs differ from the bundled systems,
their timers take seconds, and they store files on disk. Each one's docstring explains why it is correct.

Prints each failed run, then a table of valid, inconclusive and failed runs. Exits with 1 if a run failed.
"""

import sys
from collections.abc import Iterable
from pathlib import Path

import click

from splitbrain import Test
from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.loop import run_jobs
from splitbrain.bench.campaign.execution.pool import Pool
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.support.cores import cores

FOLDER = Path(__file__).resolve().parent / "correct_services"
SERVICES = ("viewstamped", "caspaxos", "leased", "chain")
INCONCLUSIVE = ("vacuous", "inert", "unknown")


def default_test(service: str, seed: int) -> Test:
    return Test(system=f"{FOLDER / service}.py", seed=seed)


def runs_of(service: str, seeds: Iterable[int], pool: Pool) -> list[ResultRow]:
    rows: list[ResultRow] = []
    run_jobs((Job(number=seed, test=default_test(service, seed)) for seed in seeds), pool, rows.append, lambda: True)
    return sorted(rows, key=lambda row: row.seed)


@click.command(help=__doc__)
@click.option("--seeds", default=300, help="Number of seeds for each service.")
@click.option("--first", default=0, help="The first seed.")
@click.option("--processes", default=cores(), help="Number of runs at a time.")
@click.option("-v", "--verbose", is_flag=True, help="Also print inconclusive runs.")
@click.argument("services", nargs=-1, type=click.Choice(SERVICES))
def main(seeds: int, first: int, processes: int, verbose: bool, services: tuple[str, ...]) -> None:
    table = ["| service | valid | inconclusive | failed | CPU seconds |", "|---|---|---|---|---|"]
    failures = 0
    with Pool(processes) as pool:
        for service in services or SERVICES:
            rows = runs_of(service, range(first, first + seeds), pool)
            valid = sum(row.grade == "valid" for row in rows)
            failed = [row for row in rows if row.grade not in ("valid", *INCONCLUSIVE)]
            for row in (row for row in rows if row.grade != "valid") if verbose else failed:
                click.echo(f"{service}, seed {row.seed}: {row.grade}: {row.sentence}")
            failures += len(failed)
            cpu = sum(row.cpu for row in rows)
            table.append(f"| `{service}` | {valid} | {len(rows) - valid - len(failed)} | {len(failed)} | {cpu:.0f} |")
    click.echo("\n".join(table))
    sys.exit(bool(failures))


if __name__ == "__main__":
    main()
