"""A campaign as JUnit's XML, which servers for continuous integration show: a test case for each cause."""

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
"""The element in the case of a cause with this status. All other causes are failures."""


def junit(name: str, triage: Triage, *, interrupted: bool = False, seconds: float = 0.0) -> str:
    """The file. Besides the causes, it has a green case for each kind of test with passes and no failure."""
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
    """A case for each cause. Equal names get numbers, because CI servers show only one case of a name."""
    taken: Counter[tuple[str, str]] = Counter()

    def case(cause: FailureGroup | TrackedFailure, tag: str, message: str, lines: Iterable[str]) -> Element:
        name = sanitize_text(f"{cause.name}, bug {cause.bug}" if cause.bug else cause.name)
        taken[cause.system_name, name] += 1
        number = taken[cause.system_name, name]
        made = Element(
            "testcase", classname=sanitize_text(cause.system_name), name=name + f" ({number})" * (number > 1)
        )
        outcome = SubElement(made, tag, {} if tag == "system-out" else {"message": message})
        outcome.text = "\n".join(map(printable, filter(None, lines)))
        return made

    for cause in triage.causes:
        shown = cause.explanation
        message = (
            f"{f'{cause.count} × ' if cause.count else ''}{verdict_name(shown.row.grade)}: "
            f"{sanitize_text(shown.sentence)}"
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
    """The evidence, the story, the command and the report of the run that is shown for the cause."""
    shown = cause.explanation
    if shown.results is not None and shown.results.violation is not None:
        yield from (line.text for line in violation_lines(shown.results.violation))
    if shown.results is not None and shown.story is not None:
        yield from story_text(shown.story, shown.results.record.started_at)
    yield shown.first_command + (" # before shrinking" if shown.is_shrunk else "")
    if shown.report is not None:
        yield f"Report: {shown.report}"
