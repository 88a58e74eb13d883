"""Counts the failures of planted bugs that shrink to at most four faults, without a time limit.

    python benchmarks/diagnosis/remaining_faults.py [--seed 5000] [--failures 2] [--quick] [SYSTEM[/BUG]...]

Runs are shrunk as by `splitbrain shrink`, including the search for a client-visible violation. `--quick` stops at four
faults and eight operations. No pass adds faults to such a run, so the count is the same.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import count, islice
from pathlib import Path
from tempfile import TemporaryDirectory
from time import process_time

import click

from splitbrain import run
from splitbrain.bench.definition import catalogue
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.pipeline.run import RunResult
from splitbrain.bench.shrinking.pass_order import FEW_REQUESTS
from splitbrain.bench.shrinking.stored_run import StoredRunShrinker

SYSTEMS = ("primary_backup", "paxos", "sharded")
MAX_FAULTS = 4


class SmallEnoughError(Exception):
    """Ends a search early."""


def bugs_of(names: Sequence[str]) -> Iterator[tuple[str, str]]:
    for name in names:
        system, _, chosen = name.partition("/")
        bugs = [chosen] if chosen else catalogue.system(system).bugs
        yield from ((system, bug) for bug in bugs)


def shrunk(failure: RunResult, *, quick: bool) -> RunResult:
    def on_result(result: RunResult) -> None:
        operations = max(len(result.test.requests), len(result.history))
        if quick and len(result.plan.faults) <= MAX_FAULTS and operations <= FEW_REQUESTS:
            raise SmallEnoughError

    with TemporaryDirectory() as folder, suppress(SmallEnoughError):
        shrinker = StoredRunShrinker(failure, Path(folder), Investigation())
        shrinker.search(1, on_result)
    return shrinker.smallest


@click.command(help=__doc__)
@click.option("--seed", default=5000, help="The first seed.")
@click.option("--failures", default=2, help="The number of failures of each bug.")
@click.option("--max-seeds", default=100, help="The most seeds that are tried to find one failure.")
@click.option("--quick", is_flag=True, help="Stop shrinking once a run is small.")
@click.argument("names", nargs=-1)
def main(seed: int, failures: int, max_seeds: int, quick: bool, names: tuple[str, ...]) -> None:
    seeds = {bug: count(seed) for bug in bugs_of(names or SYSTEMS)}
    fault_counts = []
    click.echo("| bug | seed | faults | operations | CPU s |\n" + "|---" * 5 + "|")
    for system, bug in list(seeds) * failures:
        results = (run(system, bug=bug, seed=each) for each in islice(seeds[system, bug], max_seeds))
        failure = next((result for result in results if result.found_by), None)
        if failure is None:
            click.echo(f"| {system}/{bug} | no failure in {max_seeds} seeds | | | |")
            continue
        started = process_time()
        small = shrunk(failure, quick=quick)
        fault_counts.append(small.record.faults_begun)
        faults = f"{failure.record.faults_begun} → {small.record.faults_begun}"
        operations = f"{len(failure.history)} → {len(small.history)}"
        seconds = process_time() - started
        click.echo(f"| {system}/{bug} | {failure.test.seed} | {faults} | {operations} | {seconds:.1f} |")
    small_count = sum(remaining <= MAX_FAULTS for remaining in fault_counts)
    click.echo(f"\n{small_count} of {len(fault_counts)} shrunk runs have at most {MAX_FAULTS} faults")


if __name__ == "__main__":
    main()
