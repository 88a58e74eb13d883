"""`splitbrain lab`"""

import os
import shlex
from collections.abc import Iterator
from concurrent.futures import BrokenExecutor, ProcessPoolExecutor
from dataclasses import replace
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from typing import Any, Final

import click

from ...errors import UsageError, WorldError
from ...reports.summary import Line
from ...support import output_file
from ..campaign.pool import cores
from ..definition.test import Test
from ..directories.directory import link_latest
from ..exits import INVALID, VALID
from ..labs import grading, handouts
from ..labs.grading import Exam, Mark
from ..labs.lab import LABS, cases_of
from ..labs.sources import read_sources
from ..worlds.machine.workspace import die_with
from .common_options import runs_dir
from .explore import explore_and_show, search_options
from .option_types import number
from .terminal import show

FOLDER: Final = click.Path(exists=True, file_okay=False, path_type=Path)
NEW_FOLDER: Final = click.Path(file_okay=False, path_type=Path)
FILE: Final = click.Path(exists=True, dir_okay=False, path_type=Path)
SECRET: Final = "Python file with the seeds and cases that students do not see."


@click.group(epilog=f"Labs: {', '.join(LABS)}.")
def command() -> None:
    """Start, check and grade the labs of a course on distributed systems."""


@command.command(epilog=f"Labs: {', '.join(LABS)}.")
@click.argument("lab")
@click.argument("folder", type=NEW_FOLDER)
def start(lab: str, folder: Path) -> None:
    """Write the handout and the skeleton of LAB to FOLDER."""
    names = handouts.start(lab.replace("-", "_"), folder)
    show([Line(f"Wrote {', '.join(names)} to {folder}. Read the handout, complete solution.py, and run:")])
    show([Line(f"  splitbrain lab check {shlex.quote(str(folder))}", "command")])


@command.command()
@click.argument("folder", type=FOLDER)
@click.option("--case", "chosen", multiple=True, metavar="N|NAME", help="Run only this case; repeatable.")
@number("--seed", low=0, help="First seed to use in place of the public seeds.")
@number("--seeds", help="Number of seeds, from --seed or from 1.")
@click.option("--secret", type=FILE, help=SECRET)
@runs_dir
def check(
    folder: Path, chosen: tuple[str, ...], seed: int | None, seeds: int | None, secret: Path | None, runs_dir: Path
) -> int:
    """Run the cases on the solution in FOLDER, and show the points."""
    exam = grading.read_secret(secret) if secret else Exam(lab := handouts.lab_of(folder), cases_of(lab))
    read_sources(folder, exam.lab)
    if seed is not None or seeds is not None:
        first = 1 if seed is None else seed
        exam = replace(exam, seeds=range(first, first + (seeds or 1)))
    numbers = {name: number for number, each in enumerate(exam.cases, 1) for name in (str(number), each.name)}
    if unknown := [name for name in chosen if name not in numbers]:
        raise UsageError(f"{exam.lab} has no case {unknown[0]}: give a name or a number from 1 to {len(exam.cases)}")
    marks = []
    for each in sorted({numbers[name] for name in chosen or numbers}):
        marks.append(grading.mark(exam, each, folder, runs_dir))
        show(list(_lines(marks[-1])))
        if marks[-1].page:
            link_latest(runs_dir, Path(marks[-1].page).parent)
    show([Line(f"{sum(each.points for each in marks)} of {sum(each.possible for each in marks)} points", "strong")])
    return INVALID if any(each.reason for each in marks) else VALID


@command.command()
@click.argument("folder", type=FOLDER)
@search_options
def search(folder: Path, **options: Any) -> int:
    """Search for a shortest trace on which the solution in FOLDER fails.

    The solution runs outside the sandbox, so use this command only on your own code.
    """
    return explore_and_show(
        Test(system=f"unconfined:{handouts.lab_of(folder)}@{folder}", seed=options["seed"]), options
    )


@command.command()
@click.argument("submissions", type=FOLDER)
@click.option("--secret", type=FILE, required=True, help=SECRET)
@click.option("--out", type=NEW_FOLDER, default=Path("grades"), show_default=True, help="Folder for the results.")
@number("--workers", help="Number of submissions to grade at the same time. [default: one for each core]")
def grade(submissions: Path, secret: Path, out: Path, workers: int | None) -> None:
    """Grade each folder in SUBMISSIONS, and write grades.json and grades.csv."""
    from ..labs.sandbox import confinement  # which Windows cannot import

    if not confinement.AVAILABLE:
        raise UsageError("grading needs the sandbox: use Linux on x86-64 or ARM64")
    exam = grading.read_secret(secret)
    entries = [each for each in sorted(submissions.iterdir()) if os.path.realpath(each) != os.path.realpath(out)]
    folders = [each for each in entries if not grading.left_out(each)]
    if not folders or (submissions / "solution.py").exists():
        raise UsageError(f"{submissions} must hold one folder for each submission")
    if any(secret.resolve().parent == each.resolve() for each in folders):
        raise UsageError(f"{secret} lies in a submission, which could import it: move it")
    out.mkdir(parents=True, exist_ok=True)
    reasons = ((grading.name_of(each), grading.left_out(each)) for each in entries)
    show([Line(f"warning: {name} is not graded: {reason}", "unsure") for name, reason in reasons if reason])
    grades = []
    pool = ProcessPoolExecutor(min(workers or cores(), len(folders)), get_context("spawn"), die_with, (os.getpid(),))
    try:
        for result in pool.map(partial(grading.grade, secret, out), folders):
            grades.append(result)
            output_file.write(out / "grades.json", [grading.as_json(exam, grades)])
            output_file.write(out / "grades.csv", [grading.as_csv(exam, grades)])
            show([Line(f"{result.points:4} of {result.possible}  {result.submission}")])
    except BrokenExecutor:
        raise WorldError(
            f"a process that grades was killed after {len(grades)} of {len(folders)} submissions: "
            "grade again, with fewer --workers if memory is short"
        ) from None
    finally:
        pool.shutdown(cancel_futures=True)
    show([Line(f"Grades: {out / 'grades.json'} and {out / 'grades.csv'}", "dim")])


def _lines(mark: Mark) -> Iterator[Line]:
    head = f"{mark.number:2}  {mark.case:36}{mark.points:3} of {mark.possible}"
    if not mark.reason:
        yield Line(f"PASS  {head}", "good")
        return
    yield Line(f"FAIL  {head}, seed {mark.seed}", "bad")
    yield Line(f"          {mark.reason}")
    yield Line(f"          {mark.command}", "command")
    if mark.page:
        yield Line(f"          Report: {mark.page}", "dim")
