"""Searches one system for a given CPU time, and prints the result as a table row.

    python benchmarks/databases/hunt.py SYSTEM [--limit 60] [--seed 1] [--servers N] [--workload NAME]
        [-o NAME=VALUE]... [--binary PROGRAM=PATH]... [--faults NAMES]

Servers are tested with crash-point injection and walks, as in `splitbrain run --until-failure`. Random faults
are added for Compose files, and with `--faults`, because only they include faults such as `corruption`.

The search continues after a failure, and stores each failed run. Its CPU time includes the servers, and the reruns that
localize a failure.
"""

from collections import Counter
from collections.abc import Iterator
from contextlib import nullcontext
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import click
from cpu_time import adopt_orphans, cpu_seconds
from msgspec.structs import replace

from splitbrain import Test
from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.loop import run_jobs
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.pool import Pool
from splitbrain.bench.campaign.execution.row import NOT_STARTED, ResultRow
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.reports.metrics.crash_points import SiteCoverage

STRATEGIES = ("aimed", "walk")


def search(test: Test, limit: float, runs: Path) -> Iterator[ResultRow]:
    plan, end = CampaignPlan(tests=(Job(test=test),)), cpu_seconds() + limit
    with TemporaryDirectory() as table:
        random_faults = test.system.endswith(".yaml") or test.faults != "swarm"
        jobs = SearchJobs(plan.tests, Path(table), only=(*STRATEGIES, "drawn") if random_faults else STRATEGIES)
        for number in count():
            job = jobs.planned(plan.job(number))
            row = run_in_worker(replace(job, directory=str(runs / f"seed-{job.test.seed}")))
            jobs.on_result(row)
            yield row
            if row.grade in (NOT_STARTED, "interrupted") or cpu_seconds() >= end:
                return


def run_in_worker(job: Job) -> ResultRow:
    """As in a campaign, a run that does not end is `timed out`. The worker's CPU time counts once it has ended."""
    rows: list[ResultRow] = []
    with Pool(1, forking=nullcontext) as pool:
        run_jobs([job], pool, rows.append, may_start=lambda: True)
    return rows[0]


@click.command(help=__doc__)
@click.argument("system")
@click.option("--limit", default=60.0, help="CPU seconds after which no run begins.")
@click.option("--seed", default=1, help="The first seed.")
@click.option("--servers", type=int)
@click.option("--workload")
@click.option("--faults")
@click.option("-o", "options", multiple=True, help="A setting of the system.")
@click.option("--binary", "binaries", multiple=True, help="Where a program of the system is.")
@click.option("--runs-dir", default="runs", type=click.Path(path_type=Path), help="Where failed runs are stored.")
def main(system: str, limit: float, runs_dir: Path, **arguments: Any) -> None:
    for name in ("options", "binaries"):
        arguments[name] = dict(pair.split("=", 1) for pair in arguments[name])
    test = Test(system, **{name: value for name, value in arguments.items() if value})
    adopt_orphans()
    before, verdicts, sites = cpu_seconds(), Counter[str](), SiteCoverage()
    for row in search(test, limit, runs_dir):
        verdicts[row.grade] += 1
        if row.sites:
            sites.add(row.sites)
        failure = "" if row.passed else f": {row.sentence} ({row.crash_points or 'no location'}; {row.directory})"
        click.echo(f"seed {row.seed}, after {cpu_seconds() - before:.0f} CPU s, {row.grade}{failure}", err=True)
    runs = ", ".join(f"{number} {grade}" for grade, number in verdicts.items())
    click.echo(f"| {system} | {cpu_seconds() - before:.0f} | {runs} | {len(sites.tried)} of {len(sites.seen)} |")


if __name__ == "__main__":
    main()
