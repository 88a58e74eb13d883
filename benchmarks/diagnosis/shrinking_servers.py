"""Measures how quickly failures of simulated servers shrink, with one row per run directory.

    python benchmarks/diagnosis/shrinking_servers.py [--seconds N] RUN_DIRECTORY...

Run it from the folder in which the runs were recorded. Times are CPU seconds of all processes, excluding the initial
replay. `--seconds` limits shrinking, like `--shrink-time`.

    under 10    when the run first had fewer than 10 operations
    start       the share of the time that attempts spent starting servers
    prefix      the share spent before attempts diverged from the smallest run so far, including the start
    equal       the reruns of the shrunk run that had the same event log and failure group
"""

import argparse
from math import inf
from pathlib import Path
from unittest.mock import patch

from splitbrain import Budget, Test, run
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.pipeline.preparation import stored_plan
from splitbrain.bench.pipeline.run import Recording, RunResult
from splitbrain.bench.runner.progress import Progress
from splitbrain.bench.shrinking import workers
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.bench.storage.run_directory import read_recorded
from splitbrain.bench.time_budget import TimeBudget, process_tree_cpu_seconds
from splitbrain.reports.model.failure import cause
from splitbrain.support.processor_time import processor_time

RERUNS = 3
HEADING = "| run | operations | faults | under 10 | CPU s | attempts | start | prefix | equal |"


class Meter:
    """Runs shrink attempts, and accounts for their CPU time."""

    def __init__(self) -> None:
        self.start = self.prefix = 0.0
        self.under_ten = inf
        self._begun = processor_time()
        self._smallest: RunResult | None = None

    def spent(self) -> float:
        return processor_time() - self._begun

    def on_result(self, smaller: RunResult) -> None:
        self._smallest = smaller
        if len(smaller.history) < 10:
            self.under_ten = min(self.under_ten, self.spent())

    def attempt(self, test: Test, progress: workers.ProgressCallback, budget: Budget) -> RunResult:
        begun, differs = process_tree_cpu_seconds(), first_difference(self._smallest, test)
        elapsed: dict[str, float] = {}

        def on_progress(at: Progress) -> None:
            progress(at)
            for name, is_over in (("start", True), ("prefix", at.now >= differs or at.phase == "judging")):
                if at.phase != "starting" and is_over and name not in elapsed:
                    elapsed[name] = process_tree_cpu_seconds() - begun

        result = run(test, budget=budget, progress=on_progress)
        self.start += elapsed["start"]
        self.prefix += elapsed["prefix"]
        return result


def row(directory: Path, seconds: float) -> str:
    test = read_recorded(directory).test
    recorded = run(test, recording=Recording(stored_plan(test, directory), ""))
    if not recorded.found_by:
        return f"| {directory} | does not fail any more |"
    meter = Meter()

    with patch.object(workers, "run", meter.attempt):
        shrunk = shrink(recorded, Investigation(TimeBudget(seconds)), on_result=meter.on_result)
    spent, small = meter.spent(), recorded if shrunk.result is None else shrunk.result
    reruns = [run(small.test, recording=Recording(small.plan, "")) for _ in range(RERUNS)]
    equal = sum((each.record.event_log, cause(each)) == (small.record.event_log, cause(recorded)) for each in reruns)
    cells = (
        f"{recorded.test.system}: {cause(recorded)}",
        f"{len(recorded.history):,} → {len(small.history):,}",
        f"{recorded.record.faults_begun} → {small.record.faults_begun}",
        "never" if meter.under_ten == inf else f"{meter.under_ten:.0f}",
        f"{spent:.0f}{'' if shrunk.finished else ', stopped'}",
        str(shrunk.runs),
        f"{meter.start / spent:.0%}",
        f"{meter.prefix / spent:.0%}",
        f"{equal} of {RERUNS}",
    )
    return f"| {' | '.join(cells)} |"


def first_difference(smallest: RunResult | None, test: Test) -> int:
    """The virtual time, in nanoseconds, until which the test behaves like the smallest run."""
    if smallest is None or (smallest.test.seed, smallest.test.clients) != (test.seed, test.clients):
        return 0
    other = smallest.test
    requests = (each.at for each in {*other.requests} ^ {*test.requests} if each.at is not None)
    faults = (each.begins for each in {*other.schedule} ^ {*test.schedule})
    return smallest.record.started_at + min((*requests, *faults, other.time, test.time))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("directories", nargs="+", type=Path, metavar="RUN_DIRECTORY")
    parser.add_argument("--seconds", type=float, default=inf)
    arguments = parser.parse_args()
    print(HEADING)  # noqa: T201
    for directory in arguments.directories:
        print(row(directory, arguments.seconds), flush=True)  # noqa: T201


if __name__ == "__main__":
    main()
