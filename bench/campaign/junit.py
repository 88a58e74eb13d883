"""A campaign as JUnit's XML, which servers for continuous integration show: a test case for each kind and cause."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from splitbrain.reports.summary import violation_lines
from splitbrain.reports.words import plain, printable

from ..directories.directory import read_results
from ..directories.names import REPORT
from .row import Row
from .tally import Group, Kind, Tally

PlaceOf = Callable[[Row], Path | None]
"""Finds the directory in which a test is kept."""


def junit(name: str, tally: Tally, place_of: PlaceOf = lambda _: None, *, interrupted: bool = False) -> str:
    """The file. A case is green only if all of its runs passed, and skipped if all other runs have known causes."""
    groups = list(tally.sorted())
    cases = [_of_kind(kind, grades, groups, place_of) for kind, grades in sorted(tally.kinds.items())]
    for group in groups:
        cases.append(case := Element("testcase", classname=plain(group.system), name=plain(group.cause)))
        _add_failure(case, [(group, group.count)], place_of)
    if interrupted:
        cases.append(case := Element("testcase", classname=plain(name), name="all tests have run"))
        SubElement(case, "failure", message=f"interrupted after {tally.count:,} of the tests")
    outcomes = Counter(outcome.tag for case in cases for outcome in case)
    size = {"tests": str(len(cases)), "failures": str(outcomes["failure"]), "time": f"{tally.ended:.3f}"}
    suites = Element("testsuites", {"name": plain(name), **size})
    SubElement(suites, "testsuite", {"name": plain(name), "skipped": str(outcomes["skipped"]), **size}).extend(cases)
    indent(suites)
    return tostring(suites, encoding="unicode") + "\n"


def _of_kind(kind: Kind, grades: Counter[str], groups: Sequence[Group], place_of: PlaceOf) -> Element:
    case = Element("testcase", classname=plain(kind.system), name=plain(", ".join(filter(None, kind[1:]))))
    if causes := [(group, group.kinds[kind]) for group in groups if kind in group.kinds]:
        _add_failure(case, causes, place_of)
    SubElement(case, "system-out").text = ", ".join(f"{count} {grade}" for grade, count in sorted(grades.items()))
    return case


def _add_failure(case: Element, causes: Sequence[tuple[Group, int]], place_of: PlaceOf) -> None:
    """Add the causes, each with its number of runs. Unknown causes come first."""
    first, count = causes[0]
    message = f"{count} × {first.examples[0].grade}: {plain(first.examples[0].sentence)}"
    failure = SubElement(case, "skipped" if first.known else "failure", message=message)
    lines = (line for group, count in causes for line in (f"{count} × {group.name}", *_example(group, place_of)))
    failure.text = "\n".join(map(printable, lines))


def _example(group: Group, place_of: PlaceOf) -> Iterator[str]:
    """The evidence, the command and the report of the simplest run with this cause."""
    row = group.examples[0]
    directory = place_of(row)
    results = None if directory is None else read_results(directory)
    if results is not None and results.violation is not None:
        yield from (line.text for line in violation_lines(results.violation))
    yield row.command
    if directory is not None and (directory / REPORT).exists():
        yield f"Report: {directory / REPORT}"
