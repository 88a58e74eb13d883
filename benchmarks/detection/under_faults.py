"""Measures how much of a default run has active faults, and whether clients make progress meanwhile.

    python benchmarks/detection/under_faults.py [--mode real] [--operations 10000] [--seeds 20] [SYSTEM...]

Each row has the number of valid runs, then the median and the worst value of three shares of the fault phase:

    active   the time with an active fault
    gap      the longest period without one
    served   the time in which clients got responses

Runs that were not valid are listed with the reason. Databases that are not installed are skipped. Exits with 1 if a
bundled system failed, or if a system did not start.
"""

import statistics
import sys
from collections.abc import Sequence
from dataclasses import dataclass

import click

from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.run import run
from splitbrain.errors import SplitbrainError, UsageError
from splitbrain.reports.metrics.fault_phase import SLICE_COUNT, count_by_slice, fault_activity, fault_phase_end
from splitbrain.reports.model.record import Grade
from splitbrain.support.units import SECOND

UNLIMITED_NS = 1_000_000 * SECOND


@dataclass(frozen=True)
class Measurement:
    """A run's verdict and its three shares. Keeping only these saves memory on long runs."""

    grade: Grade
    sentence: str
    active: float
    longest_gap: float
    served: float


def measure(test: Test) -> Measurement:
    result = run(test)
    record = result.record
    healed = record.healed_at or record.ended_at or 1
    end = fault_phase_end(result.history, healed)
    active, longest = fault_activity(record.effects, end, record.started_at)
    length = end - record.started_at
    slices = count_by_slice(result.history, record.effects, healed)
    served = slices.served_slices / SLICE_COUNT if slices else 1.0
    return Measurement(record.grade, record.sentence, active / length, longest / length, served)


def row(name: str, runs: Sequence[Measurement]) -> str:
    """One line of the table."""
    valid = sum(each.grade == "valid" for each in runs)
    columns = (
        ([each.active for each in runs], min),
        ([each.longest_gap for each in runs], max),
        ([each.served for each in runs], min),
    )
    cells = "".join(f"{statistics.median(column):>9.0%}{worst(column):>7.0%}" for column, worst in columns)
    return f"{name:20}{valid:>4}/{len(runs):<4}{cells}"


@click.command()
@click.argument("names", nargs=-1, metavar="[SYSTEM...]")
@click.option("--mode", help="[default: the system's]")
@click.option("--operations", type=int, help="[default: the system's]")
@click.option("--seeds", default=20, show_default=True, help="How many runs of each system.")
def main(names: tuple[str, ...], mode: str | None, operations: int | None, seeds: int) -> None:
    """Print the table."""
    head = f"{'active':>9}{'min':>7}{'gap':>9}{'max':>7}{'served':>9}{'min':>7}"
    click.echo(f"{'system':20}{'valid':>6}   {head}")
    failed = False
    length = {} if operations is None else {"operations": operations, "time": UNLIMITED_NS}
    for name in names or catalogue.SYSTEMS:
        options = {**length, **({} if mode is None else {"mode": mode})}
        bundled = catalogue.system(name).database is None
        try:
            runs = [measure(Test(system=name, seed=seed, **options)) for seed in range(seeds)]  # type: ignore[arg-type]
        except SplitbrainError as error:
            click.echo(f"{name:20}{error}")
            failed |= bundled or not isinstance(error, UsageError)
            continue
        click.echo(row(name, runs))
        for seed, each in enumerate(runs):
            if each.grade != "valid":
                click.echo(f"  seed {seed}: {each.grade}: {each.sentence}")
        has_violation = any(each.grade in ("invalid", "crashed") for each in runs)
        failed |= has_violation and bundled
    sys.exit(failed)


if __name__ == "__main__":
    main()
