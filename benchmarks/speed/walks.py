"""Measures the steps per CPU second of the walks in a default search, including their checks and their servers.

    PYTHONHASHSEED=0 python benchmarks/speed/walks.py SYSTEM... [--limit 20]

The systems must be correct. It also runs on release 0.13, where it reports each kind of walk.
"""

import sys
from collections import Counter
from pathlib import Path

import click

from splitbrain import Test

sys.path.append(str(Path(__file__).resolve().parents[1] / "databases"))

from cpu_time import adopt_orphans
from search import search


@click.command(help=__doc__)
@click.argument("systems", nargs=-1, required=True)
@click.option("--limit", default=20.0, help="CPU seconds per system.")
def main(systems: tuple[str, ...], limit: float) -> None:
    adopt_orphans()
    for system in systems:
        steps, seconds, began = Counter[str](), Counter[str](), 0.0
        for _, strategy, ended, step_count in search(Test(system, seed=1), limit):
            steps[strategy] += step_count
            seconds[strategy] += ended - began
            began = ended
        rates = (f"{strategy} {count / seconds[strategy]:.0f}" for strategy, count in (+steps).items())
        click.echo(f"{system}: steps per CPU second: {', '.join(rates)}")


if __name__ == "__main__":
    main()
