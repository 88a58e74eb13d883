"""Renders a campaign as JUnit XML for CI servers, with one test case per failure group."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import Final
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from splitbrain.reports.formatting.labels import status_name, verdict_name
from splitbrain.reports.formatting.text import pluralize, printable, sanitize_text
from splitbrain.reports.terminal.event_table import story_text
from splitbrain.reports.terminal.verbose import violation_lines

from ..grouping.failure_groups import FailureGroup
from ..grouping.statuses import Status
from ..grouping.tally import ConfigurationKey
from ..tracking.failure_db import TrackedFailure
from ..tracking.triage import Triage
from .terminal import absence, counted_name, is_tolerated, mark, repeated

TAGS: Final[Mapping[Status, str]] = {"known": "skipped", "not tested": "skipped", "gone": "system-out"}
"""The XML element for each group status. Any other status is a `failure`."""


def junit(name: str, triage: Triage, *, interrupted: bool = False, seconds: float = 0.0) -> str:
    """Return the XML. Each configuration without a failure also gets a passing test case."""
    tally = triage.tally
    with_cause = {kind for cause in triage.causes if not is_tolerated(triage, cause) for kind in cause.kinds}
    cases = [
        _of_kind(kind, tally.name_of(kind.system), grades["valid"])
        for kind, grades in sorted(tally.kinds.items())
        if kind not in with_cause
    ]
    cases += _of_causes(triage)
    if interrupted:
        cases.append(case := Element("testcase", classname=sanitize_text(name), name="all tests have run"))
        SubElement(case, "failure", message=f"interrupted after {pluralize(tally.count, 'run')}")
    if triage.objection and all(case.find("failure") is None for case in cases):
        cases.append(case := Element("testcase", classname=sanitize_text(name), name="enough was tested"))
        SubElement(case, "failure", message=triage.objection)
    outcomes = Counter(outcome.tag for case in cases for outcome in case)
    size = {"tests": str(len(cases)), "failures": str(outcomes["failure"]), "time": f"{seconds or tally.ended:.3f}"}
    suites = Element("testsuites", {"name": sanitize_text(name), **size})
    suite = SubElement(suites, "testsuite", {"name": sanitize_text(name), "skipped": str(outcomes["skipped"]), **size})
    suite.extend(cases)
    headline = ": ".join(filter(None, (triage.headline, tally.outcome)))
    SubElement(suite, "system-out").text = "\n".join((headline, *map(printable, tally.caveat_sentences)))
    indent(suites)
    return tostring(suites, encoding="unicode") + "\n"


def _of_kind(kind: ConfigurationKey, system: str, runs: int) -> Element:
    case = Element("testcase", classname=sanitize_text(system), name=sanitize_text(", ".join(filter(None, kind[1:]))))
    SubElement(case, "system-out").text = f"{runs} valid"
    return case


def _of_causes(triage: Triage) -> Iterator[Element]:
    """Yield a test case per group. Duplicate names are numbered, because CI servers would show only one of them."""
    name_counts: Counter[tuple[str, str]] = Counter()

    def case(cause: FailureGroup | TrackedFailure, tag: str, message: str, lines: Iterable[str]) -> Element:
        name = sanitize_text(f"{cause.name}, bug {cause.bug}" if cause.bug else cause.name)
        name_counts[cause.system_name, name] += 1
        number = name_counts[cause.system_name, name]
        element = Element(
            "testcase", classname=sanitize_text(cause.system_name), name=name + f" ({number})" * (number > 1)
        )
        outcome = SubElement(element, tag, {} if tag == "system-out" else {"message": message})
        outcome.text = "\n".join(map(printable, filter(None, lines)))
        return element

    for cause in triage.causes:
        example = cause.explanation
        message = (
            f"{f'{cause.count} × ' if cause.count else ''}{verdict_name(example.row.grade)}: "
            f"{sanitize_text(example.sentence)}"
        )
        title = ", ".join(filter(None, (counted_name(cause), mark(triage, cause))))
        tests = cause.options and f"with {cause.options}"
        tag = "skipped" if is_tolerated(triage, cause) else TAGS.get(triage.status(cause), "failure")
        yield case(cause, tag, message, (title, tests, repeated(cause), *_example(cause)))
    for each in triage.absent:
        status = status_name(each.status)
        message = f"{status}: {sanitize_text(each.cause.examples[0].sentence)}"
        tag = TAGS.get(each.status, "failure")
        yield case(each.cause, tag, message, (f"{status}: {each.cause.full_name}", *absence(each)))


def _example(cause: FailureGroup) -> Iterator[str]:
    """Yield the counterexample, trace, reproduction command and report path of the group's example."""
    example = cause.explanation
    if example.results is not None and example.results.violation is not None:
        yield from (line.text for line in violation_lines(example.results.violation))
    if example.results is not None and example.story is not None:
        yield from story_text(example.story, example.results.record.started_at)
    yield example.first_command + (" # before shrinking" if example.is_shrunk else "")
    if example.report is not None:
        yield f"Report: {example.report}"
