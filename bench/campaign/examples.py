"""Keeps the simplest runs of each cause. A simulated run is repeated to write its directory."""

import shutil
from collections.abc import Iterator
from pathlib import Path

from msgspec.structs import replace

from ..directories.directory import place
from ..directories.names import REPORT, TEST
from .job import Job
from .plan import Plan
from .row import Row
from .tally import Tally


def place_of(directory: Path, plan: Plan, row: Row) -> Path:
    """Where the run is kept, if it is."""
    if row.directory:
        return directory / row.directory
    return place(directory.parent, directory.name, plan.job(row.number).test)


def missing(directory: Path, plan: Plan, tally: Tally) -> Iterator[Job]:
    """The examples that are still to be kept, as tests that are run once more."""
    for group in tally.sorted():
        for row in group.examples:
            where, job = place_of(directory, plan, row), plan.job(row.number)
            if not job.alone and not (where / REPORT).exists():
                yield replace(job, directory=str(where))


def put_in_place(directory: Path, plan: Plan, row: Row) -> None:
    """Move an example to where it belongs: it was written beside one that was cut short there."""
    where = place_of(directory, plan, replace(row, directory=""))
    if row.directory and Path(row.directory) != where:
        shutil.rmtree(where, ignore_errors=True)
        Path(row.directory).rename(where)


def remove_others(directory: Path, plan: Plan, tally: Tally) -> None:
    """Remove runs that are no example any more: others of the same cause are easier to understand."""
    wanted = {place_of(directory, plan, row) for group in tally.groups.values() for row in group.examples}
    for path in [each.parent for each in directory.glob(f"*/{TEST}")]:
        if path not in wanted:
            shutil.rmtree(path, ignore_errors=True)
