"""How much sooner is a series over with several jobs than with one? Run it on an idle machine.

    python benchmarks/speed/series.py [--seeds 200] [--jobs 2] [SYSTEM...]

The times are those of the whole command on the clock, with the start of Python and of the workers.
"""

import subprocess
import sys
from tempfile import TemporaryDirectory
from time import monotonic

import click

from splitbrain.bench.exit_codes import NOT_A_PASS, VALID

COMMAND = (sys.executable, "-m", "splitbrain", "run")


@click.command(help=__doc__)
@click.argument("systems", nargs=-1)
@click.option("--seeds", default=200, show_default=True)
@click.option("--jobs", default=2, show_default=True)
def main(systems: tuple[str, ...], seeds: int, jobs: int) -> None:
    for system in systems or ("raft",):
        one, several = seconds(system, seeds, 1), seconds(system, seeds, jobs)
        click.echo(
            f"{system}, {seeds} seeds: {one:.1f} s with -j 1, {several:.1f} s with -j {jobs}: {one / several:.2f}x"
        )


def seconds(system: str, seeds: int, jobs: int) -> float:
    """The time that a series takes."""
    with TemporaryDirectory() as runs:
        options = ["--seed", "1", "--seeds", str(seeds), "--jobs", str(jobs), "--runs-dir", runs]
        begun = monotonic()
        done = subprocess.run([*COMMAND, system, *options], capture_output=True, text=True, check=False)
        if done.returncode not in (VALID, NOT_A_PASS):  # Some seeds are vacuous.
            raise click.ClickException(done.stderr + done.stdout)
        return monotonic() - begun


if __name__ == "__main__":
    main()
