"""Counts the answers that clients get from the primary-backup, Paxos and sharded stores, with the default faults.

    PYTHONHASHSEED=0 python benchmarks/bundled_stores.py [--first 1000]

Among the runs in which a partition had an effect, it counts those in which an operation succeeded during one.
"""

import click

from splitbrain import run
from splitbrain.bench.checking.run_metrics import ActiveTime

STORES = ("primary_backup", "paxos", "sharded")
SEEDS = 200


def answers_under_partitions(store: str, seed: int) -> int | None:
    result = run(store, seed=seed)
    healed = result.record.healed_at or result.record.ended_at
    cuts = [each for each in result.record.effects if each.family == "partition" and each.count]
    cuts = [each for each in cuts if (each.started or 0) < healed]
    if not result:
        click.echo(f"{store}, seed {seed}: {result.grade}")
    return ActiveTime(cuts, healed).answers(each for each in result.history if each.outcome == "ok") if cuts else None


@click.command(help=__doc__)
@click.option("--first", default=1000, show_default=True, help="The first seed.")
def main(first: int) -> None:
    for store in STORES:
        answers = [answers_under_partitions(store, seed) for seed in range(first, first + SEEDS)]
        click.echo(f"{store}: {sum(map(bool, answers))} of {len(answers) - answers.count(None)} runs with partitions")


if __name__ == "__main__":
    main()
