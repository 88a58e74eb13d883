"""Runs the cases of a lab on a solution, and gives points. The student's processes have no say in the result."""

import csv
import io
import os
import shlex
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType
from typing import Final

import msgspec

from ...errors import ContractError, RunDirectoryError, UsageError, WorldError
from ...reports.violation import violation_of
from ...reports.words import encodable, printable
from ...support.tracebacks import line_of
from ..definition.test import Test
from ..directories.directory import REPORT, place
from ..run import Recording, RunResult, run
from ..worlds.crash import sentence_of
from .lab import PUBLIC_SEEDS, Case, cases_in, cases_of

FORMAT: Final = 1
"""The version of grades.json."""


@dataclass(frozen=True)
class Exam:
    """The cases of a lab, and the seeds on which each must pass. `secret` is the file that they came from."""

    lab: str
    cases: tuple[Case, ...]
    seeds: Sequence[int] = PUBLIC_SEEDS
    secret: Path | None = None


class Mark(msgspec.Struct, frozen=True):
    """The result of a case. A failed case has a reason, the seed, the command that repeats it, and mostly a page."""

    number: int
    case: str
    points: int
    possible: int
    reason: str = ""
    seed: int | None = None
    command: str = ""
    page: str = ""


class Grade(msgspec.Struct, frozen=True):
    """The result of a submission."""

    submission: str
    points: int
    possible: int
    cases: tuple[Mark, ...]


def read_secret(file: Path) -> Exam:
    """Run the teacher's Python file, which sets LAB and SEEDS and may define more cases. Raises UsageError."""
    module = sys.modules["secret_cases"] = ModuleType("secret_cases")
    source = file.read_bytes()
    try:
        exec(compile(source, str(file), "exec"), vars(module))
    except Exception as error:
        raise UsageError(f"{line_of(error) or file}: {type(error).__name__}: {error}") from error
    lab, seeds = getattr(module, "LAB", None), getattr(module, "SEEDS", None)
    numbers = isinstance(seeds, list | tuple | range) and all(type(seed) is int and 0 <= seed < 2**63 for seed in seeds)
    if not isinstance(lab, str) or not numbers or not seeds:
        raise UsageError(f'{file} must set LAB and SEEDS, as in LAB = "raft" and SEEDS = [5839201746, 9120384757]')
    public, hidden = cases_of(lab), cases_in(module)
    for each in hidden:
        if all(each.part is not known.part for known in public):
            raise UsageError(f"{file}: the case {each.name} is for {each.part.name}, which is not a part of {lab}")
    return Exam(lab, (*public, *hidden), seeds, file)


def mark(exam: Exam, number: int, folder: Path, runs: Path) -> Mark:
    """Run a case (numbered from 1) on each seed, up to the first that fails. That run is kept below `runs`."""
    case = exam.cases[number - 1]
    for seed in exam.seeds:
        words = ["splitbrain", "lab", "check", str(folder), "--case", str(number), "--seed", str(seed)]
        command = " ".join(map(_quoted, words + (["--secret", str(exam.secret)] if exam.secret else [])))
        reason, page = _attempt(case.test(encodable(f"{case.part.name}@{folder}"), seed), command, runs)
        if reason:
            return Mark(number, case.name, 0, case.points, encodable(reason), seed, command, encodable(page))
    return Mark(number, case.name, case.points, case.points)


def _quoted(word: str) -> str:
    """A word for the shell. Control characters, and bytes that are no UTF-8, are written as numbers."""
    if word.isprintable():
        return shlex.quote(word)
    letters = (chr(byte) if 32 <= byte < 127 and byte not in b"\\'" else f"\\x{byte:02x}" for byte in os.fsencode(word))
    return f"$'{''.join(letters)}'"


def _attempt(test: Test, command: str, runs: Path) -> tuple[str, str]:
    """The reason of a failure and its page. A run is repeated to be kept, so that passing runs cost less."""
    reason = ""
    try:
        reason = failure(run(test))
        kept = run(test, place(runs, "labs", test), recording=Recording((), command)).directory if reason else None
    except (ContractError, UsageError) as error:
        if isinstance(error.__cause__, WorldError):
            raise error.__cause__ from None  # The machine is at fault, not the solution.
        return reason or str(error), ""
    except RunDirectoryError:
        raise
    except Exception as error:  # Odd data of one solution must not end the grading of a class.
        return reason or f"the case could not be judged: {type(error).__name__}: {sentence_of(error)}", ""
    return reason, "" if kept is None else str(kept / REPORT)


def failure(result: RunResult) -> str:
    """The sentence that says why the run of a case has failed, or "" if it has passed."""
    record = result.record
    if record.grade == "interrupted" or result.interrupted:
        raise KeyboardInterrupt
    if violation := violation_of(record, result.history, result.verdicts):
        return violation.sentence
    return f"the answers could not be judged: {record.sentence}" if record.grade == "unknown" else ""


def name_of(entry: Path) -> str:
    """The name of a submission. Bytes that are no UTF-8, as old zip files leave them, are written as numbers."""
    return os.fsencode(entry.name).decode(errors="backslashreplace")


def left_out(entry: Path) -> str:
    """Why an entry among the submissions is not graded; "" if it is."""
    if not os.path.isdir(entry):
        return "it is not a folder"
    if entry.name.startswith((".", "__")) and not os.path.exists(entry / "solution.py"):  # as .git and __MACOSX
        return "it is a hidden folder without solution.py"
    return ""


def grade(secret: Path, runs: Path, folder: Path) -> Grade:
    """Run all cases on a submission."""
    exam = read_secret(secret)
    marks = tuple(mark(exam, number, folder, runs) for number in range(1, len(exam.cases) + 1))
    return Grade(name_of(folder), sum(each.points for each in marks), sum(each.possible for each in marks), marks)


def as_json(exam: Exam, grades: Sequence[Grade]) -> bytes:
    """The content of grades.json."""
    return msgspec.json.format(msgspec.json.encode({"format": FORMAT, "lab": exam.lab, "submissions": grades})) + b"\n"


def as_csv(exam: Exam, grades: Sequence[Grade]) -> bytes:
    """The content of grades.csv: a row for each submission, and a column for each case."""
    text = io.StringIO()
    writer = csv.writer(text)
    writer.writerow(["submission", "points", "possible", *(each.name for each in exam.cases)])
    for each in grades:
        name = printable(each.submission)
        name = "'" * name.lstrip().startswith(tuple("=+-@")) + name  # A spreadsheet would run a formula.
        writer.writerow([name, each.points, each.possible, *(case.points for case in each.cases)])
    return text.getvalue().encode()
