"""Measures the cases of the labs on the bundled systems, without their monitors.

python benchmarks/labs.py reference [--seeds 50] [LAB[:CASE] …]     every case must pass
python benchmarks/labs.py bugs [LAB[:BUG] …]                        every bug must fail a case on a public seed
"""

import json
import sys
from pathlib import Path
from time import process_time

import click

from splitbrain import run
from splitbrain.bench.definition import catalogue
from splitbrain.bench.labs.grading import failure
from splitbrain.bench.labs.lab import LABS, PUBLIC_SEEDS, Case, cases_of

TESTS = Path(__file__).resolve().parents[1] / "tests"
CAUGHT = TESTS / "systems" / "caught_by_cases.json"


def reason(case: Case, seed: int, bug: str | None = None) -> str:
    """The reason for which the reference fails the case, or ""."""
    return failure(run(case.test(f"lab_references:{case.part.name}", seed, bug)))


@click.group(help=__doc__)
def main() -> None:
    sys.path.append(str(TESTS / "helpers"))


@main.command()
@click.argument("names", nargs=-1)
@click.option("--seeds", default=50)
def reference(names: tuple[str, ...], seeds: int) -> None:
    """Run the cases on the correct systems."""
    for lab, _, only in (each.partition(":") for each in names or LABS):
        for case in (each for each in cases_of(lab) if only in ("", each.name)):
            begun = process_time()
            failed = [f"seed {seed}: {text}" for seed in range(1, seeds + 1) if (text := reason(case, seed))]
            each = (process_time() - begun) / seeds
            click.echo(f"{f'{lab}:{case.name}':52} {seeds - len(failed)} of {seeds}, {each:.2f} s each", nl=False)
            click.echo("".join(f"  FAILED {text}" for text in failed[:1]))


@main.command()
@click.argument("names", nargs=-1)
def bugs(names: tuple[str, ...]) -> None:
    """Find a case and a public seed for each planted bug, and record them for the tests."""
    caught = json.loads(CAUGHT.read_text())
    for lab, _, only in (each.partition(":") for each in names or LABS):
        for bug in [only] if only else catalogue.system(lab).bugs:
            known = caught.pop(f"{lab}:{bug}", None)
            tries = {f"{case.name}:{seed}": (case, seed) for seed in PUBLIC_SEEDS for case in cases_of(lab)}
            for name in sorted(tries, key=lambda name: name != known):
                if text := reason(*tries[name], bug):
                    caught[f"{lab}:{bug}"] = name
                    break
            click.echo(f"{lab}:{bug}  {caught.get(f'{lab}:{bug}', 'MISSED')}  {text:.200}")
    CAUGHT.write_text(json.dumps(caught, indent=0, sort_keys=True) + "\n")


if __name__ == "__main__":
    main()
