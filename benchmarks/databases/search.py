"""Measures the default search of `splitbrain run --until-failure`, in CPU seconds.

    PYTHONHASHSEED=0 python benchmarks/databases/search.py bugs SYSTEM... [--bug NAME]... [--limit 20] [--searches 1]
        [--shrink]
    PYTHONHASHSEED=0 python benchmarks/databases/search.py correct SYSTEM... [--limit 300]

`bugs` searches for each planted bug until a checker rejects the history. Invariants are off, and the search continues
after a crash. Lost liveness counts only with `--liveness`. With `--invariants`, any failure counts, as it does for
users. A system without planted bugs is searched as it is.
`correct` searches with all checks until the limit, and prints every failure. Its exit code is 1 if there is one.
"""

import sys
from collections import Counter
from collections.abc import Collection, Iterator
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple, get_args

import click
from cpu_time import adopt_orphans, cpu_seconds
from msgspec.structs import replace

from splitbrain import RunResult, Test
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.bench.definition import catalogue
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.bench.time_budget import TimeBudget
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.reports.model.failure import FailureKind, failures_of
from splitbrain.reports.model.pass_rule import permits_pass

SEEDS_PER_SEARCH = 100_000
SHRINK_SECONDS = 10
FEW_OPERATIONS = 8


class Run(NamedTuple):
    """`seconds` is the CPU time from the start of the search to this run's verdict."""

    result: RunResult
    strategy: str
    seconds: float
    steps: int


def search(test: Test, limit: float) -> Iterator[Run]:
    """The runs of one search that reach their verdict within the limit. It starts with an empty crash-point table."""
    plan, began = CampaignPlan(tests=(Job(test=test),)), cpu_seconds()
    with TemporaryDirectory() as table:
        jobs = SearchJobs(plan.tests, Path(table))
        for number in count():
            row, result, decided = timed(jobs.planned(plan.job(number)))
            if decided - began > limit:
                return
            jobs.on_result(row)
            effort = row.effort or SearchCost("drawn")
            yield Run(result, effort.kind, decided - began, effort.steps)


def timed(job: Job) -> tuple[ResultRow, RunResult, float]:
    """Run a job. The time is that of its verdict, before the reruns that localize a failure."""
    results, failed_at = list[RunResult](), list[float]()
    row = run_job(job, on_result=results.append, early=lambda _: failed_at.append(cpu_seconds()))
    if not results or results[0].was_stopped:
        raise click.ClickException(row.sentence)
    return row, results[0], failed_at[0] if row.found_by and failed_at else cpu_seconds()


class Shrunk(NamedTuple):
    operations: int
    seconds: float


def find(test: Test, limit: float, wanted: Collection[str], shrunk: list[Shrunk] | None) -> bool:
    """Print the outcome of one search, and return whether it found a failure of a wanted kind.

    Unless `shrunk` is None, shrink the failure and append the result to it.
    """
    label, others = f"{Path(test.system).name} {test.bug or ''} from seed {test.seed}", Counter[str]()
    for result, strategy, seconds, _ in search(test, limit):
        if failure := next((each for each in failures_of(result) if each.kind in wanted), None):
            line = f"{label}: {seconds:.1f} s, {failure.key} ({strategy}, seed {result.test.seed})"
            if shrunk is not None:
                shrunk.append(timed_shrink(result))
                line += f", shrunk to {shrunk[-1].operations} operations"
            click.echo(line)
            return True
        others.update(result.found_by)
    click.echo(f"{label}: MISSED; other failures: {dict(others)}")
    return False


def timed_shrink(result: RunResult) -> Shrunk:
    budget = TimeBudget(SHRINK_SECONDS)
    smallest = shrink(result, Investigation(budget)).result
    return Shrunk(len((result if smallest is None else smallest).history), budget.spent)


def shrink_summary(shrunk: Collection[Shrunk]) -> str:
    small = sum(each.operations <= FEW_OPERATIONS for each in shrunk)
    seconds = sum(each.seconds for each in shrunk) / len(shrunk)
    return f"{small} of {len(shrunk)} shrank to at most {FEW_OPERATIONS} operations; mean: {seconds:.1f} CPU seconds"


@click.group(help=__doc__)
def main() -> None:
    adopt_orphans()


@main.command()
@click.argument("systems", nargs=-1, required=True)
@click.option("--bug", "names", multiple=True, help="Default: all planted bugs.")
@click.option("-o", "options", multiple=True, help="A system option, as NAME=VALUE.")
@click.option("--upgrade", default="", help="As for `splitbrain run`.")
@click.option("--limit", default=20.0, help="CPU seconds per search.")
@click.option("--searches", default=1, help="Searches per bug.")
@click.option("--seed", default=1, help="The first seed.")
@click.option("--liveness", is_flag=True, help="Also count lost liveness.")
@click.option("--invariants", is_flag=True, help="Count any failure, including broken invariants and crashes.")
@click.option("--shrink", "shrinks", is_flag=True, help=f"Shrink each failure for {SHRINK_SECONDS} CPU seconds.")
def bugs(
    systems: tuple[str, ...],
    names: tuple[str, ...],
    options: tuple[str, ...],
    upgrade: str,
    limit: float,
    searches: int,
    seed: int,
    liveness: bool,
    invariants: bool,
    shrinks: bool,
) -> None:
    visible = ("answer", "liveness") if liveness else ("answer",)
    wanted, fail_on = (get_args(FailureKind), "all") if invariants else (visible, "linearizable")
    settings = dict(option.split("=", 1) for option in options)
    tests = [
        Test(system, bug=bug, options=settings, upgrade=upgrade, fail_on=fail_on)
        for system in systems
        for bug in names or catalogue.system(system).bugs or [None]
    ]
    seeds = range(seed, seed + searches * SEEDS_PER_SEARCH, SEEDS_PER_SEARCH)
    shrunk = list[Shrunk]() if shrinks else None
    found = [find(replace(test, seed=first), limit, wanted, shrunk) for test in tests for first in seeds]
    click.echo(f"{sum(found)} of {len(found)} searches found their bug within {limit:g} CPU seconds")
    if shrunk:
        click.echo(shrink_summary(shrunk))


@main.command()
@click.argument("systems", nargs=-1, required=True)
@click.option("--limit", default=300.0, help="CPU seconds per system.")
@click.option("--seed", default=1, help="The first seed.")
def correct(systems: tuple[str, ...], limit: float, seed: int) -> None:
    has_failed = False
    for system in systems:
        verdicts, strategies = Counter[str](), Counter[str]()
        for result, strategy, _, steps in search(Test(system, seed=seed), limit):
            verdicts[result.grade] += 1
            strategies[strategy] += 1
            strategies["steps"] += steps
            if not permits_pass(result.record):
                has_failed = True
                click.echo(f"{system}, seed {result.test.seed} ({strategy}): {result.record.sentence}")
                click.echo(f"    {result.test!r}")
        click.echo(f"{system}, {limit:g} CPU seconds: {dict(verdicts)}, {dict(strategies)}")
    sys.exit(has_failed)


if __name__ == "__main__":
    main()
