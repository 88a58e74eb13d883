"""Compares the steps per CPU second of dense walks and quorum churn, including the checks of their histories.

    PYTHONHASHSEED=0 python benchmarks/speed/dense_walks.py SYSTEM... [--seeds 10] [--servers 3]

The systems must be correct. The strategies take turns, so that both see the same load on the machine.
"""

from time import process_time

import click
from msgspec.structs import replace

from splitbrain import Test, run
from splitbrain.bench.dense.planning import walks_of
from splitbrain.bench.dense.simulation import simulate
from splitbrain.bench.search.churn.planning import with_churn_plan
from splitbrain.bench.shrinking.churn_passes import completed_scene_count
from splitbrain.nemesis import search_tuning


def dense_steps(test: Test) -> int:
    return sum(simulate(test, walk).steps for walk in walks_of(test))


def churn_steps(test: Test) -> int:
    resized = replace(test, keys=search_tuning.NODE_KEYS, clients=search_tuning.NODE_CLIENTS)
    return completed_scene_count(run(with_churn_plan(resized, search_tuning.MAX_SCENES)))


@click.command(help=__doc__)
@click.argument("systems", nargs=-1, required=True)
@click.option("--seeds", default=10, help="Seeds per system.")
@click.option("--servers", default=3, help="Servers per group.")
def main(systems: tuple[str, ...], seeds: int, servers: int) -> None:
    strategies = dense_steps, churn_steps
    for system in systems:
        steps, seconds = dict.fromkeys(strategies, 0), dict.fromkeys(strategies, 0.0)
        for seed in range(seeds):
            for strategy in strategies:
                start = process_time()
                steps[strategy] += strategy(Test(system, seed=seed, servers=servers))
                seconds[strategy] += process_time() - start
        dense, churn = (steps[strategy] / seconds[strategy] for strategy in strategies)
        click.echo(f"{system}: dense {dense:.0f}, churn {churn:.0f} steps per CPU second, ratio {dense / churn:.1f}")


if __name__ == "__main__":
    main()
