"""Measures the runs and seconds needed to find ten planted bugs in real mode.

    python benchmarks/detection/local_bugs.py [--seeds 20] [SYSTEM/BUG...]

Servers are processes whose invariants are not monitored, so only client-visible failures count. Each seed runs for five
seconds with the default faults. Exits with 1 if a bug is not found.
"""

import sys
import time

import click

from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.run import run
from splitbrain.support.units import SECOND

DEFAULT_BUGS = (
    "raft/reads-locally",
    "raft/truncates-on-append",
    "raft/votes-for-anyone",
    "paxos/ignores-votes",
    "paxos/no-dedup",
    "primary_backup/no-dedup",
    "sharded/serves-on",
    "exactly_once/volatile-table",
    "two_phase_commit/majority-commits",
    "broadcast/no-resend",
)


@click.command()
@click.argument("bugs", nargs=-1)
@click.option("--seeds", default=20, show_default=True, help="The maximum number of seeds per bug.")
def main(bugs: tuple[str, ...], seeds: int) -> None:
    """Search for the named bugs, or for the default ten."""
    missed = 0
    for name in bugs or DEFAULT_BUGS:
        system, _, bug = name.partition("/")
        begun = time.monotonic()
        found: tuple[str, ...] = ()
        for seed in range(1, seeds + 1):
            found = found_by(system, bug, seed)
            if found:
                break
        missed += not found
        taken = f"{seed:3} runs {time.monotonic() - begun:6.1f} s"
        click.echo(f"{name:36} {taken}  {', '.join(found) or 'NOT FOUND'}")
    sys.exit(1 if missed else 0)


def found_by(system: str, bug: str, seed: int) -> tuple[str, ...]:
    """Run one seed, and return the checks that failed."""
    tested = catalogue.system(system)
    test = Test(
        system=system,
        workload=tested.workloads[0],
        seed=seed,
        bug=bug,
        mode="real",
        servers=tested.servers,
        operations=1_000_000,
        rate=200,
        time=5 * SECOND,
    )
    return run(test).found_by


if __name__ == "__main__":
    main()
