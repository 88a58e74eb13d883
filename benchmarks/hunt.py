"""Looks for bugs in one database, with the settings at which it promises most.

    python benchmarks/hunt.py DATABASE [--minutes 10] [--seed 1] [--binary NAME=PATH]... [--runs-dir runs]

Its workloads and faults take turns, one cluster at a time, until the runs have taken that many minutes. A line for each
run and the sums are printed. An episode is a pause, a kill, a partition or a power failure that had an effect.
"""

import time
from collections import Counter
from itertools import cycle
from pathlib import Path
from typing import Any

import click

from splitbrain.bench.definition.test import SECOND, Test
from splitbrain.bench.directories.directory import place
from splitbrain.bench.run import run

LATE, POWER, SWARM, HOLDS = "late-answers", "power", "swarm", "links.hold,pause"
USUAL = (("register", LATE), ("set", POWER), ("watch", SWARM), ("register", HOLDS), ("watch", LATE), ("watch", POWER))
HUNTS: dict[str, tuple[dict[str, Any], tuple[tuple[str, str], ...]]] = {
    "etcd": ({}, USUAL),
    "redis": ({"options": {"guarantee": "wait"}}, (*USUAL, ("watch", "none"))),
    "nats": ({"options": {"sync": "always"}}, USUAL),
    "postgres": ({}, (("watch", POWER), ("watch", SWARM), ("set", POWER))),
    "patroni": (
        {"time": 130 * SECOND, "rate": 30},
        (("register", LATE), ("set", POWER), ("set", LATE), ("set", HOLDS)),
    ),
    "rabbitmq": ({"time": 80 * SECOND, "rate": 40}, (("queue", LATE), ("queue", POWER), ("queue", HOLDS))),
    "zookeeper": ({"options": {"reads": "sync"}}, (("register", LATE), ("set", POWER), ("set", LATE), ("set", HOLDS))),
    "galera": ({}, (("register", LATE), ("set", HOLDS), ("set", LATE), ("register", HOLDS))),
    "mongodb": (
        {"time": 30 * SECOND, "rate": 40},
        (("set", SWARM), ("register", LATE), ("append", SWARM), ("set", "members,kill,partition"), ("watch", SWARM)),
    ),
    "s3": ({"time": 40 * SECOND, "rate": 15}, (("set", SWARM), ("register", SWARM), ("register", "kill"))),
    "redis_cluster": ({"rate": 40}, (("register", SWARM), ("set", SWARM), ("set", "kill"), ("register", HOLDS))),
}
"""For each database its settings, and pairs of a workload and faults."""
EPISODES = ("pause", "kill", "partition", "power")


@click.command()
@click.argument("database", type=click.Choice(list(HUNTS)))
@click.option("--minutes", default=10.0, show_default=True, help="No run begins after this time.")
@click.option("--seed", "first", default=1, show_default=True, help="Seed of the first run.")
@click.option("--binary", "binaries", multiple=True, metavar="NAME=PATH", help="Program to test; repeatable.")
@click.option("--runs-dir", type=click.Path(path_type=Path), default=Path("runs"), help="Where runs are kept.")
def main(database: str, minutes: float, first: int, binaries: tuple[str, ...], runs_dir: Path) -> None:
    """Hunt in DATABASE."""
    settings, turns = HUNTS[database]
    settings = {"time": 50 * SECOND, "rate": 80, "binaries": dict(each.split("=", 1) for each in binaries), **settings}
    grades: Counter[str] = Counter()
    begun, episodes = time.monotonic(), 0
    for seed, (workload, faults) in enumerate(cycle(turns), first):
        test = Test(system=database, workload=workload, faults=faults, seed=seed, **settings)
        result = run(test, place(runs_dir, "hunt", test))
        record, spent = result.record, (time.monotonic() - begun) / 60
        grades[record.grade] += 1
        episodes += sum(effect.family in EPISODES and effect.count > 0 for effect in record.effects)
        click.echo(f"{record.grade:8} seed {seed}, {workload}, {faults}: {record.sentence:.300} ({result.directory})")
        for warning in record.warnings:
            click.echo(f"  warning: {warning:.300}")
        if spent >= minutes:
            break
    outcomes = ", ".join(f"{count} {grade}" for grade, count in grades.most_common())
    click.echo(f"{database}: {spent:.1f} minutes, {grades.total()} runs, {episodes} episodes; {outcomes}")


if __name__ == "__main__":
    main()
