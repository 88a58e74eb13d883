"""What does a campaign cost beside its tests, and how much faster are two processes than one?

    python benchmarks/speed/campaigns.py [--seeds 200] [--many 20000] [SYSTEM...]

The table has for each system how long the processor works for a test, how long it works for everything else, as a part
of that, and how many times as many tests two processes do as one if each has a processor of its own. That is worked
out from how many tests ran at once, and how long the processor took for each, so that it holds where others use the
machine too. Starting processes is left out: it takes as long whatever follows. The last lines are of one campaign with
many short tests that pass.
"""

import os
import subprocess
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import click

from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.loop import run_jobs
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.pool import Pool
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.execution.store import RowWriter, read_rows
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.test import Test
from splitbrain.bench.runtimes.processes.throttling import process_tree
from splitbrain.bench.runtimes.processes.workspace import cpu_seconds_of

TURNS = 4
SHORT = ("ping_pong", "--operations", "10", "--faults", "none")


@dataclass
class Sums:
    """Of all turns of one pool, in seconds: by the clock, by the clocks of its tests, by the processor for them."""

    clock: float = 0.0
    tests: float = 0.0
    cpu: float = 0.0

    @property
    def speed(self) -> float:
        """Tests that run at once, for each second of the processor that they take."""
        return self.tests / self.clock / self.cpu


def measured(system: str, seeds: int) -> tuple[float, float, float]:
    """Seconds of the processor for a test, the share of what comes on top, and the gain of a second process."""
    plan = CampaignPlan(
        tests=(Job(test=Test(system=system, seed=0, servers=catalogue.system(system).servers)),), seeds=seeds
    )
    tally, everything = Tally(), 0.0
    with TemporaryDirectory() as directory, RowWriter(Path(directory)) as store, Pool(1) as one, Pool(2) as two:

        def tell(sums: Sums, row: ResultRow) -> None:
            sums.tests += row.seconds
            sums.cpu += row.cpu
            tally.add(row)
            store.write(row)

        pools = [(one, Sums()), (two, Sums())]
        for pool, _ in pools:
            run_jobs([plan.job(0)] * 4, pool, lambda _: None, lambda: True)  # its processes start
        for turn in range(TURNS):
            for pool, sums in pools:
                begun, before = time.monotonic(), cpu()
                run_jobs(map(plan.job, range(turn, seeds, TURNS)), pool, partial(tell, sums), lambda: True)
                sums.clock += time.monotonic() - begun
                everything += cpu() - before
    (_, alone), (_, both) = pools
    tests = alone.cpu + both.cpu
    return tests / tally.count, everything / tests - 1, both.speed / alone.speed


def cpu() -> float:
    """The seconds of the processor that this process and those that it has started took."""
    return time.process_time() + sum(cpu_seconds_of(process.pid) for process in process_tree(os.getpid())[1:])


def many(tests: int) -> str:
    """What a campaign of so many short tests takes."""
    with TemporaryDirectory() as directory:
        command = [
            sys.executable,
            "-m",
            "splitbrain",
            "campaign",
            *SHORT,
            "--seeds",
            str(tests),
            "--runs-dir",
            directory,
        ]
        process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        _, status, used = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        runs = Path(directory) / SHORT[0]
        rows = list(read_rows(runs))
        assert process.returncode == 0
        assert len(rows) == tests
        kept = sum(path.stat().st_size for path in runs.rglob("*"))
        page = (runs / "index.html").stat().st_size
    work, own = sum(row.cpu for row in rows), used.ru_utime + used.ru_stime
    return (
        f"{tests:,} tests of {' '.join(SHORT)}, all valid\n"
        f"  {own:.0f} s of the processor, of which the tests took {work:.0f} s\n"
        f"  {used.ru_maxrss / 1024:.0f} MiB of memory; {kept / 1e6:.1f} MB kept, a page of {page / 1e3:.0f} kB"
    )


@click.command()
@click.argument("systems", nargs=-1, metavar="[SYSTEM...]")
@click.option("--seeds", default=200, show_default=True, help="How many tests each number of processes does.")
@click.option("--many", "short", default=20_000, show_default=True, help="How many short tests.")
def main(systems: Sequence[str], seeds: int, short: int) -> None:
    """Print the figures."""
    click.echo(f"{'system':20}{'ms a test':>12}{'on top':>12}{'two as one':>12}")
    for system in systems or ("primary_backup", "raft"):
        each, top, gain = measured(system, seeds)
        click.echo(f"{system:20}{1000 * each:>12.1f}{top:>12.1%}{gain:>11.2f}x")
    if short:
        click.echo(many(short))


if __name__ == "__main__":
    main()
