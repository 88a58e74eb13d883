"""Measures the overhead of a campaign, and the speedup from parallel jobs.

    python benchmarks/speed/campaigns.py [--seeds 200] [--jobs 2] [--many 20000] [SYSTEM...]

The table has the CPU time per run, and the campaign's other CPU time as a share of that, without the workers' startup.
The speedup compares the wall time of the whole command `splitbrain run --seeds` with one job and with `--jobs`, so it
needs an idle machine. The last lines describe one campaign of many short runs that pass.
"""

import os
import subprocess
import sys
import time
from collections.abc import Sequence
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
from splitbrain.bench.definition.test import Test
from splitbrain.bench.exit_codes import NOT_A_PASS, VALID
from splitbrain.bench.runtimes.processes.throttling import process_tree
from splitbrain.bench.runtimes.processes.workspace import cpu_seconds_of

SPLITBRAIN = (sys.executable, "-m", "splitbrain")
SHORT = ("ping_pong", "--operations", "10", "--faults", "none")


def cpu_cost(system: str, seeds: int, jobs: int) -> tuple[float, float]:
    """The CPU seconds per run, and the campaign's overhead as a share of them."""
    plan = CampaignPlan(tests=(Job(test=Test(system, seed=0)),), seeds=seeds)
    tally = Tally()
    run_seconds = []
    with TemporaryDirectory() as directory, RowWriter(Path(directory)) as store, Pool(jobs) as pool:

        def on_result(row: ResultRow) -> None:
            run_seconds.append(row.cpu)
            tally.add(row)
            store.write(row)

        run_jobs([plan.job(0)] * 2 * jobs, pool, lambda _: None, lambda: True)  # Start the workers.
        start = cpu_seconds()
        run_jobs(map(plan.job, range(seeds)), pool, on_result, lambda: True)
        total_seconds = cpu_seconds() - start
    return sum(run_seconds) / tally.count, total_seconds / sum(run_seconds) - 1


def wall_seconds(system: str, seeds: int, jobs: int) -> float:
    with TemporaryDirectory() as runs:
        options = ["--seed", "1", "--seeds", str(seeds), "--jobs", str(jobs), "--runs-dir", runs]
        start = time.monotonic()
        process = subprocess.run([*SPLITBRAIN, "run", system, *options], capture_output=True, text=True, check=False)
        if process.returncode not in (VALID, NOT_A_PASS):  # Some seeds are inconclusive.
            raise click.ClickException(process.stderr + process.stdout)
        return time.monotonic() - start


def cpu_seconds() -> float:
    """The CPU time of this process and its running descendants."""
    return time.process_time() + sum(cpu_seconds_of(process.pid) for process in process_tree(os.getpid())[1:])


def short_run_cost(tests: int) -> str:
    """Describe the CPU time, memory and disk space of a campaign of short runs."""
    with TemporaryDirectory() as directory:
        command = [*SPLITBRAIN, "campaign", *SHORT, "--seeds", str(tests), "--runs-dir", directory]
        process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        runs = Path(directory) / SHORT[0]
        rows = list(read_rows(runs))
        assert process.returncode == 0
        assert len(rows) == tests
        stored_bytes = sum(path.stat().st_size for path in runs.rglob("*"))
        report_bytes = (runs / "index.html").stat().st_size
    run_seconds, total_seconds = sum(row.cpu for row in rows), usage.ru_utime + usage.ru_stime
    return (
        f"{tests:,} runs of {' '.join(SHORT)}, all valid\n"
        f"  {total_seconds:.0f} CPU s, of which the runs took {run_seconds:.0f} s\n"
        f"  {usage.ru_maxrss / 1024:.0f} MiB, {stored_bytes / 1e6:.1f} MB stored, report {report_bytes / 1e3:.0f} kB"
    )


@click.command(help=__doc__)
@click.argument("systems", nargs=-1, metavar="[SYSTEM...]")
@click.option("--seeds", default=200, show_default=True, help="Runs per measurement.")
@click.option("--jobs", default=2, show_default=True, help="The number of parallel jobs.")
@click.option("--many", "short", default=20_000, show_default=True, help="The number of short runs.")
def main(systems: Sequence[str], seeds: int, jobs: int, short: int) -> None:
    click.echo(f"{'system':20}{'CPU ms/run':>12}{'overhead':>12}{'speedup':>12}")
    for system in systems or ("primary_backup", "raft"):
        seconds, overhead = cpu_cost(system, seeds, jobs)
        speedup = wall_seconds(system, seeds, 1) / wall_seconds(system, seeds, jobs)
        click.echo(f"{system:20}{1000 * seconds:>12.1f}{overhead:>12.1%}{speedup:>11.2f}x")
    if short:
        click.echo(short_run_cost(short))


if __name__ == "__main__":
    main()
