"""Runs a lab's cases on a solution and awards points. Scoring happens outside the student's processes."""

import os
import shlex
from collections.abc import Iterable
from pathlib import Path

import msgspec

from splitbrain.errors import BenchError, ContractError, RunDirectoryError, UsageError
from splitbrain.reports.formatting.text import encodable
from splitbrain.reports.model.violation import violation_of

from ..definition.test import Test
from ..pipeline.run import Recording, RunResult, run
from ..runtimes.crashes.crash import message_with_line
from ..storage.run_directory import REPORT, run_path
from .exam import Exam
from .solutions import system_name


class CaseResult(msgspec.Struct, frozen=True):
    """The result of a case. A failure has a reason, a seed, a command to reproduce it, and usually a report `page`."""

    number: int
    case: str
    points: int
    possible: int
    reason: str = ""
    seed: int | None = None
    command: str = ""
    page: str = ""


class Grade(msgspec.Struct, frozen=True):
    """The result of a submission. `reason` says why it has no points at all."""

    submission: str
    points: int
    possible: int
    cases: tuple[CaseResult, ...]
    reason: str = ""


def score_case(exam: Exam, number: int, folder: Path) -> CaseResult:
    """Run a case (numbered from 1) on each seed until one fails. No run is saved."""
    case = exam.cases[number - 1]
    for seed in exam.seeds:
        if reason := _attempt(_test(exam, number, folder, seed)):
            command = _command(exam, number, folder, seed)
            return CaseResult(number, case.name, 0, case.points, encodable(reason), seed, command)
    return CaseResult(number, case.name, case.points, case.points)


def with_report(exam: Exam, result: CaseResult, folder: Path, runs: Path) -> CaseResult:
    """Rerun a failed case, and save it with a report under `runs`. There is no report if the nodes fail to start."""
    if result.seed is None:  # The case passed, or never ran.
        return result
    test = _test(exam, result.number, folder, result.seed)
    try:
        # The recording only sets the report's command. `trials=False` skips the search for required faults.
        saved = run(test, run_path(runs, "labs", test), recording=Recording(None, result.command), trials=False)
    except RunDirectoryError:
        raise
    except Exception:  # The score is still valid without a report.
        return result
    if saved.interrupted:
        raise KeyboardInterrupt
    return msgspec.structs.replace(result, page=encodable(str(saved.directory / REPORT)) if saved.directory else "")


def score_case_with_report(exam: Exam, number: int, folder: Path, runs: Path) -> CaseResult:
    """Run a case, and save a report if it fails."""
    return with_report(exam, score_case(exam, number, folder), folder, runs)


def grade(name: str, results: Iterable[CaseResult]) -> Grade:
    """Sum the case results of a submission."""
    cases = tuple(results)
    points = sum(case.points for case in cases)
    possible = sum(case.possible for case in cases)
    first_reason = next((case.reason for case in cases if case.reason), "")
    return Grade(name, points, possible, cases, "" if points else first_reason)


def zero_grade(exam: Exam, name: str, reason: str) -> Grade:
    """The grade of a submission that has nothing to run."""
    return grade(
        name, (CaseResult(number, case.name, 0, case.points, reason) for number, case in enumerate(exam.cases, 1))
    )


def failure_reason(result: RunResult) -> str:
    """The sentence that says why the run of a case has failed, or "" if it has passed."""
    record = result.record
    if result.was_stopped:
        raise KeyboardInterrupt
    if violation := violation_of(result):
        return violation.sentence
    return f"the history could not be checked: {record.sentence}" if record.grade == "unknown" else ""


def _test(exam: Exam, number: int, folder: Path, seed: int) -> Test:
    case = exam.cases[number - 1]
    return case.test(system_name(exam.lab, case.part, folder, "trusted" if exam.trusted else ""), seed)


def _attempt(test: Test) -> str:
    """Run a case on one seed. Return why it failed, or "" if it passed."""
    try:
        return failure_reason(run(test))
    except (ContractError, UsageError) as error:
        if isinstance(error.__cause__, BenchError):
            raise error.__cause__ from None  # The machine is at fault, not the solution.
        return str(error)
    except Exception as error:  # One solution's malformed data must not abort grading for the whole class.
        return f"the case could not be checked: {type(error).__name__}: {message_with_line(error)}"


def _command(exam: Exam, number: int, folder: Path, seed: int) -> str:
    words = ["splitbrain", "lab", "check", str(folder), "--case", str(number), "--seed", str(seed)]
    if exam.lab.is_custom:
        words += ["--lab", str(exam.lab.folder)]
    if exam.trusted:
        words.append("--trusted")
    if exam.secret:
        words += ["--secret", str(exam.secret)]
    return " ".join(map(_quoted, words))


def _quoted(word: str) -> str:
    """Quote a word for the shell, with hex escapes for control characters and non-UTF-8 bytes."""
    if word.isprintable():
        return shlex.quote(word)
    letters = (chr(byte) if 32 <= byte < 127 and byte not in b"\\'" else f"\\x{byte:02x}" for byte in os.fsencode(word))
    return f"$'{''.join(letters)}'"
