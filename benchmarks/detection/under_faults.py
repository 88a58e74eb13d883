"""How faults fill default runs, and what clients get done meanwhile.

    python benchmarks/detection/under_faults.py [--mode real] [--operations 10000] [--seeds 20] [SYSTEM...]

For each system, of all its seeds: how many were valid; for which part of the time until heal a fault was in force (the
median and the least), and the longest stretch without one (the median and the longest, as parts of that time); in which
part of the time under faults clients were served (the median and the least). Below it is said why runs were not valid.
Databases that are not installed are left out. It exits with 1 if a run of a bundled system was invalid, or a system did
not start.
"""

import statistics
import sys
from collections.abc import Sequence
from dataclasses import dataclass

import click

from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.test import Test
from splitbrain.bench.run import run
from splitbrain.errors import SplitbrainError, UsageError
from splitbrain.reports.metrics.fault_phase import SLICE_COUNT, count_by_slice, fault_activity, fault_phase_end
from splitbrain.reports.model.record import Grade
from splitbrain.support.units import SECOND

FOR_EVER = 1_000_000 * SECOND


@dataclass(frozen=True)
class Measured:
    """A run's grade, and the parts of the time in which faults were in force, none was for the longest, and clients
    were served. Of a long run that takes less memory than the run itself."""

    grade: Grade
    sentence: str
    active: float
    calm: float
    answered: float


def measured(test: Test) -> Measured:
    """Carry out the test."""
    result = run(test)
    record = result.record
    healed = record.healed_at or record.ended_at or 1
    end = fault_phase_end(result.history, healed)
    active, longest = fault_activity(record.effects, end, record.started_at)
    length = end - record.started_at
    found = count_by_slice(result.history, record.effects, healed)
    answered = found.served_slices / SLICE_COUNT if found else 1.0
    return Measured(record.grade, record.sentence, active / length, longest / length, answered)


def row(name: str, runs: Sequence[Measured]) -> str:
    """One line of the table."""
    valid = sum(each.grade == "valid" for each in runs)
    columns = (
        ([each.active for each in runs], min),
        ([each.calm for each in runs], max),
        ([each.answered for each in runs], min),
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
    head = f"{'in force':>9}{'least':>7}{'without':>9}{'most':>7}{'served':>9}{'least':>7}"
    click.echo(f"{'system':20}{'valid':>6}   {head}")
    failed = False
    more = {} if operations is None else {"operations": operations, "time": FOR_EVER}
    for name in names or catalogue.SYSTEMS:
        chosen = {**more, **({} if mode is None else {"mode": mode})}
        bundled = catalogue.system(name).database is None
        try:
            runs = [measured(Test(system=name, seed=seed, **chosen)) for seed in range(seeds)]  # type: ignore[arg-type]
        except SplitbrainError as error:
            click.echo(f"{name:20}{error}")
            failed |= bundled or not isinstance(error, UsageError)
            continue
        click.echo(row(name, runs))
        for seed, each in enumerate(runs):
            if each.grade != "valid":
                click.echo(f"  seed {seed}: {each.grade}: {each.sentence}")
        wrong = any(each.grade in ("invalid", "crashed") for each in runs)
        failed |= wrong and bundled
    sys.exit(failed)


if __name__ == "__main__":
    main()
