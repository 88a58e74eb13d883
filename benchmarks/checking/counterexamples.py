"""How long after the verdict comes what shows it: `python benchmarks/checking/counterexamples.py [--operations N]
[MODEL...]`.

For each bundled model it makes a history of busy clients, and its twin in which one answer near the end is wrong. The
table has the processor time (seconds) of the verdict on both, of the evidence, and how many operations that has.
"""

import argparse
import sys
import time
from pathlib import Path

import click

from splitbrain.checkers.checker import Budget, stages
from splitbrain.checkers.linearizability import linearizable
from splitbrain.histories.history import History

sys.path.append(str(Path(__file__).parents[2] / "tests" / "helpers"))
from samples.busy_clients import KINDS, broken, made


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("models", nargs="*", help="of which models; all, if none is named")
    parser.add_argument("--operations", type=int, default=1_000)
    told = parser.parse_args()
    click.echo(f"{'':22}  valid  invalid  evidence  operations of it")
    for kind in KINDS:
        if told.models and kind.name not in told.models:
            continue
        good = made(kind, told.operations)
        row = []
        for operations in (good, broken(kind, good)):
            judged = stages(linearizable(kind.model), History(tuple(operations)), Budget())
            begun = time.process_time()
            verdict = next(judged)
            row.append(time.process_time() - begun)
        begun = time.process_time()
        verdict = [verdict, *judged][-1]
        row.append(time.process_time() - begun)
        shown = f"{len(verdict.evidence[0].operations)}, {verdict.evidence[0].anomaly}" if verdict.evidence else "none"
        click.echo(f"{kind.name:22}  {row[0]:5.2f}  {row[1]:7.2f}  {row[2]:8.2f}  {shown}")


if __name__ == "__main__":
    main()
