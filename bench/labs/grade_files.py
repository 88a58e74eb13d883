"""Formats grades as tables for the teacher, and as student feedback that does not reveal the seeds."""

import csv
import io
from collections.abc import Sequence
from typing import Final
from xml.etree.ElementTree import Element, SubElement, indent, tostring

import msgspec

from splitbrain.reports.formatting.text import printable

from .exam import Exam
from .grading import CaseResult, Grade

FORMAT: Final = 1
"""The version of grades.json."""


def tables(exam: Exam, grades: Sequence[Grade], stem: str) -> dict[str, bytes]:
    """The two tables of all grades, by their names."""
    whole = {"format": FORMAT, "lab": exam.lab.name, "submissions": grades}
    return {f"{stem}.json": _json(whole), f"{stem}.csv": _csv(exam, grades)}


def feedback(exam: Exam, grade: Grade) -> dict[str, bytes]:
    """The files for one student, by their names."""
    return {
        "feedback.txt": _text(exam, grade),
        "results.json": _gradescope(exam, grade),
        "junit.xml": _junit(exam, grade),
    }


def heading(result: CaseResult) -> str:
    """The verdict and the points of a case in a line."""
    verdict = "FAIL" if result.reason else "PASS"
    return f"{verdict}  {result.number:2}  {result.case:36}{result.points:3} of {result.possible}"


def _csv(exam: Exam, grades: Sequence[Grade]) -> bytes:
    text = io.StringIO()
    writer = csv.writer(text)
    writer.writerow(["submission", "points", "possible", *(case.name for case in exam.cases), "reason"])
    for row in grades:
        points = (case.points for case in row.cases)
        writer.writerow([_cell(row.submission), row.points, row.possible, *points, _cell(row.reason)])
    return text.getvalue().encode()


def _cell(text: str) -> str:
    text = printable(text)
    is_formula = text.lstrip().startswith(tuple("=+-@"))
    return f"'{text}" if is_formula else text  # A spreadsheet would run a formula.


def _text(exam: Exam, grade: Grade) -> bytes:
    lines = [f"{printable(grade.submission)}: {grade.points} of {grade.possible} points in the lab {exam.lab.name}", ""]
    for result in grade.cases:
        lines += [heading(result), *(f"          {line}" for line in _failure_lines(exam, result))]
    return "\n".join((*lines, "")).encode()


def _gradescope(exam: Exam, grade: Grade) -> bytes:
    """The results.json of an autograder. The output of `grade` itself may reveal paths, so it is hidden."""
    tests = [
        {
            "number": str(result.number),
            "name": result.case,
            "score": result.points,
            "max_score": result.possible,
            "status": "failed" if result.reason else "passed",
            "output": "\n".join(_failure_lines(exam, result)),
            "output_format": "text",
        }
        for result in grade.cases
    ]
    summary = {"score": grade.points, "output": printable(grade.reason), "output_format": "text"}
    return _json({**summary, "stdout_visibility": "hidden", "tests": tests})


def _junit(exam: Exam, grade: Grade) -> bytes:
    counts = {"tests": str(len(grade.cases)), "failures": str(sum(bool(result.reason) for result in grade.cases))}
    root = Element("testsuites")
    suite = SubElement(root, "testsuite", counts, name=printable(grade.submission), errors="0", skipped="0")
    for result in grade.cases:
        case = SubElement(suite, "testcase", classname=printable(exam.lab.name), name=result.case)
        if result.reason:
            SubElement(case, "failure", message=printable(result.reason)).text = "\n".join(_failure_lines(exam, result))
    indent(root)
    return bytes(tostring(root, "utf-8", xml_declaration=True)) + b"\n"


def _failure_lines(exam: Exam, result: CaseResult) -> list[str]:
    """The lines for a student about a failed case."""
    if result.seed is None:  # The case passed, or the submission had nothing to run.
        return [printable(result.reason)] if result.reason else []
    lines = [f"Case: {exam.cases[result.number - 1].summary}", f"Failure: {result.reason}"]
    if result.number <= len(exam.lab.cases):  # Hidden cases come after the public ones, and students cannot run them.
        lines.append(f"To find a failing seed, run `splitbrain lab check` with --case {result.number} --seeds 100")
    return [printable(line) for line in lines]


def _json(data: object) -> bytes:
    return msgspec.json.format(msgspec.json.encode(data)) + b"\n"
