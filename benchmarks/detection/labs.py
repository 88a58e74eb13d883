"""Evaluates the labs' test cases on the bundled systems, without their monitors.

    python benchmarks/detection/labs.py reference [--seeds 50] [LAB[:CASE]...]
    python benchmarks/detection/labs.py bugs [LAB[:BUG]...]
    python benchmarks/detection/labs.py mutants [--count 100] [NUMBER...]

The reference solution must pass every case, and every planted bug must fail a case on a public seed. `mutants` shows
which random bugs still get full points.
"""

import json
import sys
from functools import partial
from pathlib import Path
from time import process_time

import click
from mutants import HANG_SECONDS, hunt, sample, warm_up, with_mutant

from splitbrain import ContractError, run
from splitbrain.bench.definition import catalogue
from splitbrain.bench.labs.grading import failure_reason
from splitbrain.bench.labs.lab import LABS, PUBLIC_SEEDS, Case, cases_of

TESTS = Path(__file__).resolve().parents[2] / "tests"
CAUGHT = TESTS / "systems" / "caught_by_cases.json"


def reason(case: Case, seed: int, bug: str | None = None) -> str:
    """Why the reference solution fails the case, or "" if it passes."""
    return failure_reason(run(case.test(f"lab_references:{case.part.name}", seed, bug)))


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


@main.command()
@click.argument("numbers", nargs=-1, type=int)
@click.option("--seed", default=1)
@click.option("--count", default=100)
@click.option("--limit", default=1.0, help="CPU seconds in which random faults must show that a mutant is a bug.")
def mutants(numbers: tuple[int, ...], seed: int, count: int, limit: float) -> None:
    """Run the cases on the mutants NUMBERS, or on every mutant that fails under random faults with invariants on."""
    warm_up()
    results = []
    for number, mutant in enumerate(sample(seed, count)):
        if numbers and number not in numbers:
            continue
        lab = mutant.system
        randomly = partial(hunt, [lab], limit, ["kv"] * (lab != "sharded"))
        if numbers or with_mutant(mutant, limit + HANG_SECONDS, randomly)[0]:
            caught, where = with_mutant(mutant, 60, partial(first_failure, lab))
            results.append(caught)
            click.echo(f"{number:3} {where}: {mutant}")
    click.echo(f"{sum(results)} of {len(results)} bugs lose points")


def first_failure(lab: str) -> tuple[bool, str]:
    """Whether the reference fails a case on a public seed, and the first such case."""
    for seed in PUBLIC_SEEDS:
        for case in cases_of(lab):
            try:
                if reason(case, seed):
                    return True, f"{case.name}:{seed}"
            except ContractError:
                return True, "does not start"
    return False, "FULL POINTS"


if __name__ == "__main__":
    main()
