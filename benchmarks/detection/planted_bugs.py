"""How soon the default faults find bugs in services whose timers take seconds.

    python benchmarks/detection/planted_bugs.py [--limit 20] [--first 0] [--operations N] [SERVICE|BUG...]

`planted_bugs.toml` has the bugs, as small edits of the services of `false_alarms.py`. Most need two faults together.
Each bug runs with one seed after the other, until a run fails or its CPU seconds are used up.
"""

import tempfile
import tomllib
from dataclasses import dataclass
from itertools import count
from pathlib import Path

import click

from splitbrain import Test
from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.loop import run_until
from splitbrain.bench.campaign.execution.pool import Pool
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.support.cores import cores

HERE = Path(__file__).resolve().parent


@dataclass(frozen=True)
class PlantedBug:
    """An entry of `planted_bugs.toml`. `faults` is the number of faults in its `schedule`."""

    service: str
    name: str
    faults: int
    kind: str
    schedule: str
    edits: list[dict[str, str]]

    def plant(self, folder: Path) -> Path:
        """Write the service with this bug into the folder. Raises ValueError if an edit does not fit."""
        source = (HERE / "correct_services" / f"{self.service}.py").read_text()
        for edit in self.edits:
            if source.count(edit["old"]) != 1:
                raise ValueError(f"{self.name}: {self.service}.py must have this text once: {edit['old']!r}")
            source = source.replace(edit["old"], edit["new"])
        path = folder / f"{self.name.replace('-', '_')}.py"
        path.write_text(source)
        return path


def planted_bugs() -> list[PlantedBug]:
    return [PlantedBug(**entry) for entry in tomllib.loads((HERE / "planted_bugs.toml").read_text())["bug"]]


def fails(row: ResultRow) -> bool:
    return row.grade in ("invalid", "crashed")


@click.command(help=__doc__)
@click.option("--limit", default=20.0, help="CPU seconds for each bug.")
@click.option("--first", default=0, help="The first seed.")
@click.option("--operations", type=int, help="Operations in each run, instead of the default.")
@click.option("--processes", default=cores(), help="Number of runs at a time.")
@click.argument("names", nargs=-1)
def main(limit: float, first: int, operations: int | None, processes: int, names: tuple[str, ...]) -> None:
    bugs = [bug for bug in planted_bugs() if not names or bug.service in names or bug.name in names]
    found = 0
    click.echo("| service | bug | faults | runs | CPU seconds | found by |\n|---|---|---|---|---|---|")
    with tempfile.TemporaryDirectory() as folder, Pool(processes) as pool:
        for bug in bugs:
            system = str(bug.plant(Path(folder)))
            tests = (Test(system, seed=seed, operations=operations) for seed in count(first))
            jobs = (Job(number=number, test=test) for number, test in enumerate(tests))
            rows, failed = run_until(jobs, pool, fails, limit)
            cpu = sum(row.cpu for row in rows)
            is_found = failed and cpu <= limit
            found += is_found
            finder = (", ".join(rows[-1].found_by) or rows[-1].grade) if is_found else "**not found**"
            click.echo(f"| `{bug.service}` | `{bug.name}` | {bug.faults} | {len(rows)} | {cpu:.1f} | {finder} |")
    click.echo(f"\n{found} of {len(bugs)} were found within {limit:g} CPU seconds each")


if __name__ == "__main__":
    main()
