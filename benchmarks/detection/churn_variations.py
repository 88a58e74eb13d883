"""Measures what each variation of quorum churn adds, as client-visible failures per CPU minute without and with it.

    PYTHONHASHSEED=0 python benchmarks/detection/churn_variations.py SYSTEM BUG... [--runs 64] [--seed 1]

The runs take all combinations of the variations with three and five servers in turn (a factorial design), so each run
counts for every column. Invariants are ignored. The system must offer the `register` and `kv` workloads.
"""

from collections.abc import Collection, Sequence
from itertools import compress, cycle, product
from typing import NamedTuple
from unittest.mock import patch

import click

from splitbrain import Test, run
from splitbrain.bench.search.churn.planning import with_churn_plan
from splitbrain.nemesis import search_tuning

PROBABILITIES = ("SPLITS", "QUORUM_LOSSES", "INTERRUPTED_WRITES", "MESSAGE_FAULT_SHARES")
VARIATIONS = (*PROBABILITIES, "kv")
STEPS = 3 * search_tuning.NODE_STEPS_PER_STYLE + 1


class Run(NamedTuple):
    variations: Collection[str]
    has_failed: bool
    cpu_seconds: float


def measure(system: str, bug: str, seed: int, servers: int, variations: Collection[str]) -> Run:
    test = Test(
        system,
        bug=bug,
        seed=seed,
        servers=servers,
        workload="kv" if "kv" in variations else "register",
        keys=search_tuning.NODE_KEYS,
        clients=search_tuning.NODE_CLIENTS,
        fail_on="linearizable",
    )
    with patch.dict(vars(search_tuning), {name: (0,) for name in PROBABILITIES if name not in variations}):
        test = with_churn_plan(test, STEPS)
    result = run(test)
    return Run(variations, bool(result.found_by), result.cpu_seconds)


def rate(runs: Sequence[Run]) -> str:
    """Failures per CPU minute, with their number in parentheses."""
    failures = sum(each.has_failed for each in runs)
    return f"{60 * failures / sum(each.cpu_seconds for each in runs):.0f} ({failures})"


def table_row(label: str, runs: Sequence[Run]) -> str:
    cells = [label]
    for name in VARIATIONS:
        disabled = [each for each in runs if name not in each.variations]
        enabled = [each for each in runs if name in each.variations]
        cells.append(f"{rate(disabled)} → {rate(enabled)}")
    return " | ".join(cells)


@click.command(help=__doc__)
@click.argument("system")
@click.argument("bugs", nargs=-1, required=True)
@click.option("--runs", "count", default=64, type=click.IntRange(64), help="Runs per bug, ideally a multiple of 64.")
@click.option("--seed", "first", default=1, help="The first seed.")
def main(system: str, bugs: tuple[str, ...], count: int, first: int) -> None:
    subsets = [{*compress(VARIATIONS, switches)} for switches in product((False, True), repeat=len(VARIATIONS))]
    designs = cycle(product((3, 5), subsets))
    click.echo(" | ".join(("bug", *VARIATIONS)))
    all_runs: list[Run] = []
    for bug in bugs:
        seeds = range(first + len(all_runs), first + len(all_runs) + count)
        runs = [measure(system, bug, seed, *next(designs)) for seed in seeds]
        all_runs += runs
        click.echo(table_row(bug, runs))
    click.echo(table_row("all", all_runs))


if __name__ == "__main__":
    main()
