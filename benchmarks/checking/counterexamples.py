"""Measures how long the counterexample takes after the verdict.

    python benchmarks/checking/counterexamples.py [--operations N] [MODEL...]

Each bundled model gets a valid history, and a copy with one wrong result near the end. The table has the CPU seconds of
both verdicts and of the counterexample, and the counterexample's size in operations.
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
from samples.busy_clients import KINDS, linearizable_operations, with_wrong_response


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("models", nargs="*", help="default: all models")
    parser.add_argument("--operations", type=int, default=1_000)
    arguments = parser.parse_args()
    click.echo(f"{'':22}  valid  invalid  counterexample  size")
    for kind in KINDS:
        if arguments.models and kind.name not in arguments.models:
            continue
        valid = linearizable_operations(kind, arguments.operations)
        seconds = []
        for operations in (valid, with_wrong_response(kind, valid)):
            verdicts = stages(linearizable(kind.model), History(tuple(operations)), Budget())
            start = time.process_time()
            verdict = next(verdicts)
            seconds.append(time.process_time() - start)
        start = time.process_time()
        verdict = [verdict, *verdicts][-1]
        seconds.append(time.process_time() - start)
        size = f"{len(verdict.evidence[0].operations)}, {verdict.evidence[0].anomaly}" if verdict.evidence else "none"
        click.echo(f"{kind.name:22}  {seconds[0]:5.2f}  {seconds[1]:7.2f}  {seconds[2]:14.2f}  {size}")


if __name__ == "__main__":
    main()
