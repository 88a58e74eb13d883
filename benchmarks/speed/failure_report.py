"""Compares the CPU time from a failure to its final report, and the shrunk run, with another Splitbrain version.

    python benchmarks/speed/failure_report.py OTHER_PYTHON [--system sharded] [--seed 7000] [BUG...]

OTHER_PYTHON is the interpreter of an environment with version 0.9 or later. For each planted bug, both versions run
`splitbrain run` on the next failing seed, in alternating time slices and without a time limit for shrinking.
"""

import json
import sys
from dataclasses import dataclass
from itertools import count, islice
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

import click
from turns import Command, in_turns

from splitbrain import run
from splitbrain.bench.definition import catalogue

MAX_SEEDS = 30
# The command, with the CPU time in place of its notice of a failure.
PROGRAM = """
import runpy, time
from splitbrain.bench.cli import run_output
run_output.failure_notice = lambda *_: f"failed after {time.process_time()}"
runpy.run_module("splitbrain", run_name="__main__")
"""
EXPECT_FAILURE = ("sh", "-c", 'PYTHONHASHSEED=0 "$@"; test $? = 1', "sh")


@dataclass(frozen=True)
class Report:
    """The CPU time of a report, and the size of the run that it shows."""

    seconds: float
    operations: int
    faults: int

    def __str__(self) -> str:
        return f"{self.seconds:.1f} s, {self.operations} operations, {self.faults} faults"


def report_of(command: Command) -> Report:
    lines = command.output.splitlines()
    failed_at = next(float(line.split()[-1]) for line in lines if line.startswith("failed after"))
    explanation = json.loads(lines[-1])["explanation"]
    return Report(command.cpu - failed_at, explanation["operations"], explanation["faults"])


def compare(other: Path, system: str, bug: str, seed: int) -> list[Report]:
    arguments = ("run", system, f"--bug={bug}", f"--seed={seed}", "--shrink-time=10h", "--json")
    commands = [
        (*EXPECT_FAILURE, python, "-P", "-c", PROGRAM, *arguments, f"--runs-dir={name}")
        for name, python in (("other", str(other.absolute())), ("own", sys.executable))
    ]
    with TemporaryDirectory() as folder:
        return [report_of(command) for command in in_turns(commands, Path(folder))]


def summary(reports: list[Report]) -> Report:
    seconds = median(report.seconds for report in reports)
    return Report(seconds, sum(report.operations for report in reports), sum(report.faults for report in reports))


@click.command(help=__doc__)
@click.option("--system", default="sharded", help="A bundled system.")
@click.option("--seed", default=7000, help="The first seed.")
@click.argument("other", type=click.Path(exists=True, dir_okay=False, executable=True, path_type=Path))
@click.argument("bugs", nargs=-1)
def main(system: str, seed: int, other: Path, bugs: tuple[str, ...]) -> None:
    click.echo("| bug | seed | other version | this version |\n" + "|---" * 4 + "|")
    seeds = count(seed)
    before, after = [], []
    for bug in bugs or catalogue.system(system).bugs:
        failing = next((each for each in islice(seeds, MAX_SEEDS) if run(system, bug=bug, seed=each).found_by), None)
        if failing is None:
            click.echo(f"| {bug} | no failure in {MAX_SEEDS} seeds | | |")
            continue
        theirs, ours = compare(other, system, bug, failing)
        before.append(theirs)
        after.append(ours)
        click.echo(f"| {bug} | {failing} | {theirs} | {ours} |")
    if before:
        click.echo(f"| median time, total size | | {summary(before)} | {summary(after)} |")


if __name__ == "__main__":
    main()
