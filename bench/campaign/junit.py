"""A campaign as JUnit's XML, which servers for continuous integration show: a test case for each kind and cause."""

from collections import Counter
from collections.abc import Iterator, Sequence
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from splitbrain.reports.summary import violation_lines
from splitbrain.reports.words import plain, printable

from .causes import Cause, PlaceOf, causes_of
from .tally import Kind, Tally


def junit(name: str, tally: Tally, place_of: PlaceOf = lambda _: None, *, interrupted: bool = False) -> str:
    """The file. A case is green only if all of its runs passed, and skipped if all other runs have known causes."""
    causes = causes_of(tally, place_of)
    cases = [_of_kind(kind, grades, causes) for kind, grades in sorted(tally.kinds.items())]
    cases += _of_causes(causes)
    if interrupted:
        cases.append(case := Element("testcase", classname=plain(name), name="all tests have run"))
        SubElement(case, "failure", message=f"interrupted after {tally.count:,} of the tests")
    outcomes = Counter(outcome.tag for case in cases for outcome in case)
    size = {"tests": str(len(cases)), "failures": str(outcomes["failure"]), "time": f"{tally.ended:.3f}"}
    suites = Element("testsuites", {"name": plain(name), **size})
    SubElement(suites, "testsuite", {"name": plain(name), "skipped": str(outcomes["skipped"]), **size}).extend(cases)
    indent(suites)
    return tostring(suites, encoding="unicode") + "\n"


def _of_kind(kind: Kind, grades: Counter[str], causes: Sequence[Cause]) -> Element:
    case = Element("testcase", classname=plain(kind.system), name=plain(", ".join(filter(None, kind[1:]))))
    if own := [(cause, cause.kinds[kind]) for cause in causes if kind in cause.kinds]:
        _add_failure(case, own)
    SubElement(case, "system-out").text = ", ".join(f"{count} {grade}" for grade, count in sorted(grades.items()))
    return case


def _of_causes(causes: Sequence[Cause]) -> Iterator[Element]:
    """A case for each cause. Equal names get numbers, because CI servers show only one case of a name."""
    taken: Counter[tuple[str, str]] = Counter()
    for cause in causes:
        name = plain(f"{cause.name}, bug {cause.bug}" if cause.bug else cause.name)
        taken[cause.system, name] += 1
        number = taken[cause.system, name]
        case = Element("testcase", classname=plain(cause.system), name=name if number == 1 else f"{name} ({number})")
        _add_failure(case, [(cause, cause.count)])
        yield case


def _add_failure(case: Element, causes: Sequence[tuple[Cause, int]]) -> None:
    """Add the causes, each with its number of runs. Unknown causes come first."""
    first, count = causes[0]
    message = f"{count} × {first.explanation.row.grade}: {plain(first.explanation.sentence)}"
    failure = SubElement(case, "skipped" if first.known else "failure", message=message)
    lines = (line for cause, count in causes for line in (f"{count} × {cause.full_name}", *_example(cause)))
    failure.text = "\n".join(map(printable, lines))


def _example(cause: Cause) -> Iterator[str]:
    """The evidence, the story, the command and the report of the run that is shown for the cause."""
    shown = cause.explanation
    if shown.results is not None and shown.results.violation is not None:
        yield from (line.text for line in violation_lines(shown.results.violation))
    if shown.story is not None:
        yield from shown.story.lines()
    yield shown.first_command + (" # before shrinking" if shown.is_shrunk else "")
    if shown.report is not None:
        yield f"Report: {shown.report}"
