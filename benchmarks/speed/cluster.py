"""Compares two Splitbrain versions by the CPU time that a campaign and Dask's scheduler spend per short run.

    python benchmarks/speed/cluster.py OTHER_PYTHON [--runs 3000] [-- SYSTEM OPTION...]

Each version gets its own scheduler and one worker on loopback. Measuring starts after a tenth of the runs, to exclude
startup. Memory is the campaign's resident size at that point and at the end.
"""

import json
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import click

LOOPBACK = ("--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0")
TINY_RUNS = ("ping_pong", "--faults", "none", "--operations", "20")
MILLISECONDS_PER_TICK, MEGABYTES_PER_PAGE = 10, 4096 / 1e6


class Usage(NamedTuple):
    milliseconds: int
    megabytes: float


@click.command(help=__doc__)
@click.argument("other", type=click.Path(exists=True, dir_okay=False, executable=True, path_type=Path))
@click.argument("test", nargs=-1)
@click.option("--runs", default=3000, type=click.IntRange(300), show_default=True)
def main(other: Path, test: tuple[str, ...], runs: int) -> None:
    click.echo("| version | runs | campaign, ms per run | scheduler, ms per run | memory, MB |\n" + "|---" * 5 + "|")
    this = measure("this", sys.executable, test or TINY_RUNS, runs)
    before = measure("other", str(other.absolute()), test or TINY_RUNS, runs)
    click.echo(f"\nthe other version's campaign needs {before / this:.1f} times as much CPU time per run")


def measure(label: str, python: str, test: tuple[str, ...], runs: int) -> float:
    """Print a row, and return the campaign's milliseconds per run."""
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:

        def start(*arguments: str) -> subprocess.Popen[bytes]:
            silent = subprocess.DEVNULL
            process = subprocess.Popen([python, "-m", *arguments], cwd=folder, stdout=silent, stderr=silent)
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        def sample(rows: int) -> tuple[int, Usage, Usage]:
            counted = wait_for_lines(Path(folder, "runs/cheap/results.jsonl"), rows, campaign)
            return counted, usage_of(campaign.pid), usage_of(scheduler.pid)

        file = Path(folder, "scheduler.json")
        scheduler = start("dask", "scheduler", "--port", "0", "--scheduler-file", str(file), *LOOPBACK)
        wait_for_lines(file, 1, scheduler)
        address = json.loads(file.read_text())["address"]
        start("dask", "worker", address, "--nthreads", "1", "--no-nanny", "--local-directory", ".", *LOOPBACK)
        campaign = start("splitbrain", "campaign", *test, "--name", "cheap", "--for", "10h", "--cluster", address)
        (first, ours, dasks), (last, ours_later, dasks_later) = sample(runs // 10), sample(runs)
    per_run = (ours_later.milliseconds - ours.milliseconds) / (last - first)
    of_scheduler = (dasks_later.milliseconds - dasks.milliseconds) / (last - first)
    memory = f"{ours.megabytes:.1f} to {ours_later.megabytes:.1f}"
    click.echo(f"| {label} | {last - first} | {per_run:.2f} | {of_scheduler:.2f} | {memory} |")
    return per_run


def wait_for_lines(file: Path, min_lines: int, writer: subprocess.Popen[bytes]) -> int:
    while (lines := file.read_bytes().count(b"\n") if file.exists() else 0) < min_lines:
        if writer.poll() is not None:
            raise click.ClickException(f"{writer.args!r} has ended with code {writer.returncode}")
        time.sleep(0.5)
    return lines


def usage_of(pid: int) -> Usage:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    user, system, resident = int(fields[11]), int(fields[12]), int(fields[21])
    return Usage((user + system) * MILLISECONDS_PER_TICK, resident * MEGABYTES_PER_PAGE)


if __name__ == "__main__":
    main()
