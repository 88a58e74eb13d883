"""Measures `splitbrain explore`: the speed of its search, and the planted bugs found.

python benchmarks/detection/model_checking.py speed
python benchmarks/detection/model_checking.py bugs [--seconds 60] [--fail-on linearizable] [SYSTEM[:BUG]...]
"""

import resource

import click
from msgspec.structs import replace

from splitbrain import Test, run
from splitbrain.bench.definition import catalogue
from splitbrain.bench.model_checking.exploration import Strategy, explore
from splitbrain.bench.model_checking.problem import Bounds, Problem
from splitbrain.bench.model_checking.traces import as_test

SYSTEMS = ("ping_pong", "exactly_once", "two_phase_commit", "primary_backup", "paxos", "raft")


@click.group(help=__doc__)
def main() -> None:
    pass


@main.command()
def speed() -> None:
    """Exhaust primary_backup."""
    problem = Problem(Test(system="primary_backup", seed=0, clients=1, keys=1))
    before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    explored = explore(problem, Strategy(Bounds(operations=1, timers=2), walks=0, seconds=600))
    grown = 1024 * (resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before)
    states = explored.searches[0][1].states
    click.echo(f"{states:,} states, {states / explored.seconds:,.0f} a CPU second, {grown / states:.0f} bytes each")


@main.command()
@click.argument("names", nargs=-1)
@click.option("--seconds", default=60.0)
@click.option("--fail-on", "fail_on", multiple=True)
def bugs(names: tuple[str, ...], seconds: float, fail_on: tuple[str, ...]) -> None:
    """Search for each bug with the defaults of the command. A bug counts if an ordinary run of its trace fails."""
    found = []
    for name, _, only in (each.partition(":") for each in names or SYSTEMS):
        for bug in [only] if only else catalogue.system(name).bugs:
            test = Test(system=name, bug=bug, seed=0, clients=3, keys=1)
            larger = Problem(test, fail_on) if test.servers > 3 else None
            problem = Problem(replace(test, servers=min(test.servers, 3)), fail_on)
            explored = explore(problem, Strategy(seconds=seconds, larger=larger, shrink_seconds=0))
            outcome: str = explored.verdict
            if failed := explored.failed:
                how = "walk" if explored.walks else "breadth"
                outcome = f"{how}, {len(failed.steps)} steps, {failed.failure}"
            found.append(failed is not None and bool(run(as_test(failed)).found_by))
            click.echo(
                f"{'found ' if found[-1] else 'MISSED'} {f'{name}:{bug}':45} {explored.seconds:5.1f} s  {outcome}"
            )
    click.echo(f"{sum(found)} of {len(found)}")


if __name__ == "__main__":
    main()
