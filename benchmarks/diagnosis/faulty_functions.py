"""Measures whether `splitbrain explain` prints the faulty function of random mutants, and how long its output is.

    PYTHONHASHSEED=0 python benchmarks/diagnosis/faulty_functions.py DIRECTORY [--seed 1] [--count 16]

It takes the mutants of `detection/mutants.py` from the three stores in turn. It skips a mutant that passes with the
first seeds, hangs, or crashes, because a traceback needs no explanation. The shrunk failures are saved in DIRECTORY,
and are reused by the next measurement. Delete them after a change to tracing or shrinking.
"""

import io
import re
import sys
from collections.abc import Iterator
from contextlib import redirect_stderr, redirect_stdout
from functools import partial
from itertools import cycle, islice
from pathlib import Path
from statistics import median

import click

import splitbrain
from splitbrain.bench.cli.main import run

sys.path.append(str(Path(__file__).parents[1] / "detection"))

from mutants import Mutant, sample, warm_up, with_mutant

STORES = ("primary_backup", "paxos", "sharded")
RUN_SEEDS = range(1, 7)
SEARCH_SECONDS = 5
SHRINK_SECONDS = 120


def failures(store: str, seed: int, directory: Path) -> Iterator[tuple[Mutant, Path]]:
    """Yield the store's failing mutants, each with the runs directory of its failure."""
    for number, mutant in enumerate(sample(seed, sys.maxsize)):
        if mutant.system != store:
            continue
        runs = directory / f"{seed}-{number}"
        if not runs.exists():
            _, run_seed = with_mutant(mutant, SEARCH_SECONDS, partial(failing_seed, store))
            if run_seed.isdigit():
                with_mutant(mutant, 2 * SHRINK_SECONDS, partial(save_failure, store, run_seed, runs))
            runs.mkdir(parents=True, exist_ok=True)
        if (runs / "latest").exists():
            yield mutant, runs


def failing_seed(store: str) -> tuple[bool, str]:
    for seed in RUN_SEEDS:
        try:
            found_by = splitbrain.run(splitbrain.Test(system=store, seed=seed)).found_by
        except splitbrain.ContractError:
            break
        if "crash" in found_by:
            break
        if found_by:
            return True, str(seed)
    return False, ""


def save_failure(store: str, seed: str, runs: Path) -> tuple[bool, str]:
    return True, output_of(f"run {store} --seed {seed} --shrink-time {SHRINK_SECONDS} -j1", runs)


def explanation(runs: Path) -> tuple[bool, str]:
    return True, output_of("explain", runs)


def output_of(command: str, runs: Path) -> str:
    with redirect_stdout(io.StringIO()) as output, redirect_stderr(io.StringIO()):
        run([*command.split(), "--runs-dir", str(runs)])
    return output.getvalue()


def rank(mutant: Mutant, text: str) -> int | None:
    """Return the position, counted from 1, of the printed function that shows the changed line."""
    file = f"systems/{mutant.system}/{mutant.path.name}:"
    excerpts = [block for block in text.split("\n\n") if "(* ran at" in block.partition("\n")[0]]
    for position, excerpt in enumerate(excerpts, 1):
        if excerpt.startswith(file) and re.search(rf"^[ *]+{mutant.old.lineno} ", excerpt, re.MULTILINE):
            return position
    return None


@click.command()
@click.argument("directory", type=click.Path(file_okay=False, path_type=Path))
@click.option("--seed", default=1, show_default=True, help="The seed of the sample.")
@click.option("--count", default=16, show_default=True, help="The number of failing mutants.")
def main(directory: Path, seed: int, count: int) -> None:
    """Print a row for each mutant, and the totals."""
    warm_up()
    by_store = [failures(store, seed, directory) for store in STORES]
    ranks, lengths = [], []
    for mutant, runs in map(next, islice(cycle(by_store), count)):
        _, text = with_mutant(mutant, SHRINK_SECONDS, partial(explanation, runs))
        ranks.append(rank(mutant, text))
        lengths.append(len(text.splitlines()))
        click.echo(f"{runs.name:10} {lengths[-1]:4} lines, function {ranks[-1] or '-':>2}: {mutant}")
    shown = len(ranks) - ranks.count(None)
    click.echo(f"The faulty function is shown for {shown} of {len(ranks)} mutants; median: {median(lengths):g} lines")


if __name__ == "__main__":
    main()
