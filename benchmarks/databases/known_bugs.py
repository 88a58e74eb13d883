"""Measures how many runs the search needs to find known bugs of real servers.

    python benchmarks/databases/known_bugs.py FOLDER [BUG...]

For each seed, each bug in `known_bugs.toml` gets a fresh search with the strategies of `splitbrain run
--until-failure`. It continues after other failures, until a run shows the bug's symptom or the cap is reached.

Install the servers in FOLDER/servers; the script prints the command for a missing one. Every run is stored in
FOLDER/results, so the same command resumes after an interrupt. Delete that folder after changing the code.

The exit code is 1 if a server could not run, or a stored plan did not reproduce its bug.
"""

import os
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise, product
from pathlib import Path
from typing import Any

import click
from bug_catalogue import KnownBug, benchmark, home_of
from bug_search import read_attempts, run_once, search
from bug_table import Score, report, score
from cpu_time import adopt_orphans

from splitbrain.bench.search.strategies import STRATEGIES
from splitbrain.errors import SplitbrainError
from splitbrain.nemesis.search_tuning import MOVE_ORDER

KNOWN = benchmark()
SEEDS = (21001, 22001, 23001)
"""A search uses consecutive seeds, so its first seed must be far from those of the other searches."""


@dataclass(frozen=True)
class Measurement:
    """The settings of the searches. Each bug gets one search for each seed."""

    folder: Path
    seeds: Sequence[int]
    cap: int
    mode: str
    without: Sequence[str]

    def run(self, bugs: Sequence[KnownBug]) -> bool:
        """Finish all searches, one seed at a time. Return whether all of them could run."""
        has_errors = False
        for seed, bug in product(self.seeds, bugs):
            label = f"{bug.name}, seed {seed}"
            path = self.path(bug, seed)
            next_run = len(read_attempts(path)) + 1
            try:
                test = KNOWN.test_of(bug, self.folder, mode=self.mode, seed=seed)
                for number, attempt in enumerate(search(bug, test, path, self.cap, self.without), next_run):
                    click.echo(f"{label}, run {number}: {attempt}", err=True)
            except SplitbrainError as error:
                click.echo(f"{label}: {error}", err=True)
                has_errors = True
        return not has_errors

    def table(self, bugs: Sequence[KnownBug]) -> str:
        return "\n".join(report(bugs, self.seeds, {bug.name: self.scores(bug) for bug in bugs}))

    def scores(self, bug: KnownBug) -> list[Score]:
        return [score(read_attempts(self.path(bug, seed)), self.cap) for seed in self.seeds]

    def path(self, bug: KnownBug, seed: int) -> Path:
        variant = "-without-".join([self.mode, *sorted(self.without)])
        return self.folder / "results" / variant / f"{bug.name}-{seed}.jsonl"


def is_installed(bug: KnownBug, folder: Path) -> bool:
    """Check the bug's server, and print how to install it if necessary."""
    try:
        KNOWN.servers[bug.server].require(home_of(bug.server, folder))
    except SplitbrainError as error:
        click.echo(f"{bug.name}: {error}", err=True)
        return False
    return True


def reproduce(bugs: Sequence[KnownBug], folder: Path, seeds: range) -> bool:
    """Run each stored plan with one seed after another, until it shows its bug. Return whether all of them did."""
    has_errors = False
    for bug in bugs:
        if bug.unreproduced:
            click.echo(f"{bug.name}: no stored plan. {bug.unreproduced}")
            continue
        for seed in seeds:
            attempt = run_once(bug, KNOWN.test_of(bug, folder, seed=seed, **bug.reproduction_arguments()))
            click.echo(f"{bug.name}, seed {seed}: {attempt}")
            if attempt.shows_bug:
                break
        else:
            click.echo(f"{bug.name}: NOT REPRODUCED")
            has_errors = True
    return not has_errors


def bugs_named(names: Sequence[str]) -> list[KnownBug]:
    """Return the bugs in the order of their names, or all bugs if there are no names."""
    bugs = {bug.name: bug for bug in KNOWN.bugs}
    if unknown := [name for name in names if name not in bugs]:
        raise click.UsageError(f"there is no bug {unknown[0]}: choose from {', '.join(bugs)}")
    return [bugs[name] for name in dict.fromkeys(names or bugs)]


@click.command(help=__doc__, context_settings={"show_default": True})
@click.option("--runs", "cap", default=15, type=click.IntRange(1), help="The maximum number of runs in a search.")
@click.option("--seed", "seeds", multiple=True, default=SEEDS, help="The first seed of a search. Repeatable.")
@click.option("--mode", default="simulated", type=click.Choice(["simulated", "real"]), help="Where the servers run.")
@click.option(
    "--without",
    multiple=True,
    type=click.Choice([*STRATEGIES, *MOVE_ORDER]),
    help="Disable a strategy or a crash-point move. Repeatable.",
)
@click.option("--report", "only_report", is_flag=True, help="Print the stored results, and run nothing.")
@click.option("--reproduce", "only_reproduce", is_flag=True, help="Search only for a seed for each stored plan.")
@click.argument("folder", type=click.Path(file_okay=False, resolve_path=True, path_type=Path))
@click.argument("names", nargs=-1, metavar="[BUG]...")
def main(names: tuple[str, ...], only_report: bool, only_reproduce: bool, **settings: Any) -> None:
    bugs = bugs_named(names)
    measurement = Measurement(**settings)
    for earlier, later in pairwise(sorted(measurement.seeds)):
        if later - earlier < measurement.cap:
            raise click.UsageError(f"searches {earlier} and {later} overlap: keep seeds {measurement.cap} apart")
    if only_report:
        click.echo(measurement.table(bugs))
        return
    installed = [bug for bug in bugs if is_installed(bug, measurement.folder)]
    if only_reproduce:
        first_seed = measurement.seeds[0]
        succeeded = reproduce(installed, measurement.folder, range(first_seed, first_seed + measurement.cap))
    else:
        succeeded = measurement.run(installed)
        click.echo(measurement.table(bugs))
    sys.exit(0 if succeeded and installed == bugs else 1)


if __name__ == "__main__":
    if os.environ.get("PYTHONHASHSEED") != "0":  # Clients may depend on the order of sets.
        os.execve(sys.executable, sys.orig_argv, {**os.environ, "PYTHONHASHSEED": "0"})
    adopt_orphans()
    try:
        main()
    except SplitbrainError as error:
        sys.exit(str(error))
