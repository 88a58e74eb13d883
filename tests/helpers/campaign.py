"""Are planted bugs found, and correct systems left alone?

As a script it tries 200 seeds of each bug of a system, and of the system without bug, with each of its workloads, and
prints a table of how many seeds found the bug, the first, and the CPU time of all of them:

    python tests/helpers/campaign.py [--seeds N] [--first SEED] [--correct | --sizes | --runs N] [SYSTEM...]

Tests run on all cores. It exits with 1 if a run of a correct system fails or is unknown, if too many such runs prove
nothing, or if no seed finds a bug. `--runs` only counts.
"""

import argparse
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from math import ceil

from seed_search import first, seeds_and_workloads
from stored_plans import ENTRIES, stored

from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.loop import Executor, run_jobs, run_until
from splitbrain.bench.campaign.execution.pool import Pool
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.definition.catalogue import SYSTEMS, system
from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.run import RunResult, run
from splitbrain.errors import UsageError
from splitbrain.support.cores import cores

EMPTY = 0.03
"""The part of the runs of a correct system that may happen to prove nothing: no fault had an effect, or faults left
clients hardly served, as in two-phase commit, where one server that is away blocks all. The number of runs is rounded
up, because a small sample would otherwise allow none."""


def run_seed(tested: str, workload: str, seed: int, bug: str | None = None, servers: int = 0) -> RunResult:
    """One run of such a test, in this process; nothing is kept."""
    return run(make_test(tested, workload, seed, bug, servers))


def run_finding_bug(tested: str, bug: str) -> RunResult:
    """A run that finds the planted bug. A rare bug has a stored plan, and any other is searched for."""
    name = f"{tested}/{bug}"
    tests = [stored(name)] if name in ENTRIES else seeds_and_workloads(tested, bug)
    return first(tests, lambda result: result.grade == "invalid")


def make_test(tested: str, workload: str, seed: int, bug: str | None = None, servers: int = 0) -> Test:
    """A test under the default swarm, with the system's own number of servers if none is given."""
    return Test(system=tested, workload=workload, seed=seed, bug=bug, servers=servers or system(tested).servers)


def sizes(tested: str) -> tuple[int, ...]:
    """The numbers of servers from 1 to 7 that the system can have."""

    def fits(servers: int) -> bool:
        try:
            return bool(system(tested).deploy(servers, None))
        except UsageError:
            return False

    return tuple(filter(fits, range(1, 8)))


@dataclass(frozen=True)
class Hunt:
    """The seeds that found a bug: at all, by what the clients saw, by an invariant; and those that did not pass.

    `cpu` is the CPU time of all the runs, seconds.
    """

    seeds: int
    found: tuple[int, ...]
    by_history: tuple[int, ...]
    by_invariant: tuple[int, ...]
    undecided: tuple[tuple[int, str], ...]
    cpu: float

    @property
    def clean(self) -> bool:
        """Whether a correct system was left alone: nothing found, all decided, few runs inert or vacuous."""
        empty = sum(grade in ("inert", "vacuous") for _, grade in self.undecided)
        return not self.found and empty == len(self.undecided) and empty <= ceil(EMPTY * self.seeds)


def hunt(pool: Executor, tested: str, workload: str, bug: str | None, seeds: Iterable[int], servers: int = 0) -> Hunt:
    """Try all the seeds."""
    invariants = {monitor.name for monitor in system(tested).monitors}
    of_nobody = {*invariants, "liveness", "crash"}
    rows: list[ResultRow] = []
    jobs = (Job(number=seed, test=make_test(tested, workload, seed, bug, servers)) for seed in seeds)
    run_jobs(jobs, pool, rows.append, lambda: True)
    rows.sort(key=lambda row: row.seed)
    return Hunt(
        seeds=len(rows),
        found=tuple(row.seed for row in rows if row.grade == "invalid"),
        by_history=tuple(row.seed for row in rows if {*row.found_by} - of_nobody),
        by_invariant=tuple(row.seed for row in rows if invariants & {*row.found_by}),
        undecided=tuple((row.seed, row.grade) for row in rows if row.grade not in ("invalid", "valid")),
        cpu=sum(row.cpu for row in rows),
    )


def all_sizes(pool: Executor, tested: str, seeds: range) -> bool:
    """Look at the system without bugs, with every number of servers that it can have. Whether all is well."""
    well = True
    for servers in sizes(tested):
        result = hunt(pool, tested, system(tested).workloads[0], None, seeds, servers)
        print_row(tested, system(tested).workloads[0], f"(none, {servers} servers)", result)
        well &= not result.found and all(grade != "crashed" for _, grade in result.undecided)
    return well


def campaign(pool: Executor, tested: str, seeds: range, *, bugs: bool) -> bool:
    """Hunt for every bug of a system, and look at the system without; print what it took. Whether all is well."""
    well = True
    for workload in system(tested).workloads:
        result = hunt(pool, tested, workload, None, seeds)
        print_row(tested, workload, "(none)", result)
        well &= result.clean
    for bug in system(tested).bugs if bugs else ():
        hunts = [(workload, hunt(pool, tested, workload, bug, seeds)) for workload in system(tested).workloads]
        for workload, result in hunts:
            print_row(tested, workload, bug, result)
        well &= any(result.found for _, result in hunts)
    return well


def print_runs_needed(pool: Executor, systems: Iterable[str], most: int) -> None:
    """Print how many runs it takes to find each bug, from seed 0 on, with at most `most` runs for each."""
    bugs = [(tested, bug) for tested in systems for bug in system(tested).bugs]
    total = 0
    for tested, bug in bugs:
        jobs = (Job(number=test.seed, test=test) for test in seeds_and_workloads(tested, bug, most))
        rows, found = run_until(jobs, pool, lambda row: bool(row.found_by))
        print_now(f"{tested:20}{bug:32}{len(rows) if found else '-':>5}")
        total += found
    print_now(f"{total} of {len(bugs)} bugs found within {most} runs each")


def print_row(tested: str, workload: str, bug: str, result: Hunt) -> None:
    """One line of the table."""
    seen = (result.found, result.by_history, result.by_invariant)
    cells = [str(part) for hits in seen for part in (len(hits), hits[0] if hits else "-")]
    text = "".join(f"{cell:>{width}}" for cell, width in zip(cells, WIDTHS, strict=True))
    others = "".join(f"  seed {seed} {grade}" for seed, grade in result.undecided[:5])
    print_now(f"{tested:20}{bug:32}{workload:14}{text}  {result.cpu:6.1f} s{others}")


WIDTHS = (6, 7, 9, 7, 11, 7)


def print_now(line: str) -> None:
    """Print at once, since a campaign is long."""
    print(line, flush=True)  # noqa: T201


def main() -> int:
    """Run the campaigns named on the command line, and give the exit code."""
    parser = argparse.ArgumentParser(description="Are planted bugs found, and correct systems left alone?")
    parser.add_argument("systems", nargs="*", metavar="SYSTEM", help="[default: all bundled ones]")
    parser.add_argument("--seeds", type=int, default=200, help="how many for each [default: 200]")
    parser.add_argument("--first", type=int, default=0, help="the first seed [default: 0]")
    parser.add_argument("--correct", action="store_true", help="the correct systems only")
    parser.add_argument("--sizes", action="store_true", help="the correct systems only, with 1 to 7 servers")
    parser.add_argument("--runs", type=int, metavar="N", help="only count the bugs that N runs find")
    options = parser.parse_args()
    asked = options.systems or SYSTEMS
    if options.runs:
        with Pool(cores()) as pool:
            print_runs_needed(pool, asked, options.runs)
        return 0
    head = f"{'found':>6}{'first':>7}{'history':>9}{'first':>7}{'invariant':>11}{'first':>7}"
    print_now(f"{'system':20}{'bug':32}{'workload':14}{head}  {'CPU':>8}")
    seeds = range(options.first, options.first + options.seeds)
    with Pool(cores()) as pool:
        if options.sizes:
            results = [all_sizes(pool, name, seeds) for name in asked]
        else:
            results = [campaign(pool, name, seeds, bugs=not options.correct) for name in asked]
    return int(not all(results))


if __name__ == "__main__":
    sys.exit(main())
