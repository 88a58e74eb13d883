"""Counts the runs in which the default search finds each textbook mistake in the Go stand-in for a Raft lab.

    PYTHONHASHSEED=0 python benchmarks/databases/course_lab.py [--lab raft] [--runs 20] [--searches 3] [VERSION...]

A VERSION is a mistake of tests/helpers/replicated_lab.py, or `correct`. The default is every mistake.
"""

import sys
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from itertools import islice
from math import inf
from pathlib import Path
from tempfile import TemporaryDirectory

import click
from cpu_time import adopt_orphans
from search import SEEDS_PER_SEARCH, search

from splitbrain import Test

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests" / "helpers"))
from replicated_lab import MISTAKES, build


def outcome(declaration: Path, seed: int, runs: int) -> str:
    """Describe one search, which ends at its first failure."""
    adopt_orphans()
    test = Test(str(declaration), seed=seed, heal_on_violation=True)
    verdicts = Counter[str]()
    for number, run in enumerate(islice(search(test, inf), runs), 1):
        if run.result.found_by:
            return f"run {number} ({run.strategy}), {run.seconds:.0f} CPU s: {run.result.record.sentence:.120}"
        verdicts[f"{run.result.grade} ({run.strategy})"] += 1
    return f"no failure, {run.seconds:.0f} CPU s: {dict(verdicts)}"


@click.command(help=__doc__)
@click.argument("versions", nargs=-1, type=click.Choice(["correct", *MISTAKES]), metavar="[VERSION]...")
@click.option("--lab", default="raft", type=click.Choice(["raft", "raft_library"]))
@click.option("--runs", default=20, type=click.IntRange(1), help="Runs per search.")
@click.option("--searches", default=3, help="Searches per version.")
@click.option("--seed", default=1001, help="The first seed.")
def main(versions: tuple[str, ...], lab: str, runs: int, searches: int, seed: int) -> None:
    for version in versions or MISTAKES:
        # Each copy needs its own process, because their declarations have the same module names.
        with TemporaryDirectory() as project, ProcessPoolExecutor(1) as process:
            declaration = build(Path(project), lab, None if version == "correct" else version)
            for first in range(seed, seed + searches * SEEDS_PER_SEARCH, SEEDS_PER_SEARCH):
                click.echo(f"{version} from seed {first}: {process.submit(outcome, declaration, first, runs).result()}")


if __name__ == "__main__":
    main()
