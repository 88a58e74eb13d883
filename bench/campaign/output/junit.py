"""Renders a campaign as JUnit XML for CI servers, with one test case per failure group."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import Final
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from splitbrain.reports.formatting.labels import status_name, verdict_name
from splitbrain.reports.formatting.text import pluralize, printable, sanitize_text
from splitbrain.reports.terminal.event_table import summary_text
from splitbrain.reports.terminal.verbose import violation_lines

from ..grouping.failure_groups import FailureGroup
from ..grouping.statuses import Status
from ..grouping.tally import ConfigurationKey
from ..tracking.failure_db import TrackedFailure
from ..tracking.triage import Triage
from .terminal import absence_sentences, counted_name, group_status_label, is_tolerated, rerun_sentence

TAGS: Final[Mapping[Status, str]] = {"known": "skipped", "not tested": "skipped", "gone": "system-out"}
"""The XML element for each group status. Any other status is a `failure`."""


def junit(name: str, triage: Triage, *, interrupted: bool = False, seconds: float = 0.0) -> str:
    """Return the XML. Each configuration without a failure also gets a passing test case."""
    tally = triage.tally
    failed_configurations = {
        configuration
        for group in triage.failure_groups
        if not is_tolerated(triage, group)  # A few inconclusive runs are tolerated.
        for configuration in group.configurations
    }
    cases = [
        _passing_case(configuration, tally.name_of(configuration.system), grades["valid"])
        for configuration, grades in sorted(tally.configurations.items())
        if configuration not in failed_configurations
    ]
    cases += _failure_group_cases(triage)
    if interrupted:
        cases.append(_failing_case(name, "all tests have run", f"interrupted after {pluralize(tally.count, 'run')}"))
    if triage.inconclusive_reason and all(case.find("failure") is None for case in cases):
        cases.append(_failing_case(name, "enough was tested", triage.inconclusive_reason))

    outcomes = Counter(outcome.tag for case in cases for outcome in case)
    size = {
        "tests": str(len(cases)),
        "failures": str(outcomes["failure"]),
        "errors": "0",
        "time": f"{seconds or tally.elapsed_seconds:.3f}",
    }
    suites = Element("testsuites", {"name": sanitize_text(name), **size})
    suite = SubElement(suites, "testsuite", {"name": sanitize_text(name), "skipped": str(outcomes["skipped"]), **size})
    suite.extend(cases)
    headline = ": ".join(filter(None, (triage.headline, tally.outcome)))
    remarks = (*tally.caveat_sentences, *tally.recovery_sentences)
    SubElement(suite, "system-out").text = "\n".join((headline, *map(printable, remarks)))
    indent(suites)
    return tostring(suites, encoding="unicode") + "\n"


def _failing_case(campaign: str, name: str, message: str) -> Element:
    case = Element("testcase", classname=sanitize_text(campaign), name=name)
    SubElement(case, "failure", message=message)
    return case


def _passing_case(configuration: ConfigurationKey, system: str, runs: int) -> Element:
    case = Element(
        "testcase", classname=sanitize_text(system), name=sanitize_text(", ".join(filter(None, configuration[1:])))
    )
    SubElement(case, "system-out").text = f"{runs} valid"
    return case


def _failure_group_cases(triage: Triage) -> Iterator[Element]:
    """Yield a test case per group. Duplicate names are numbered, because CI servers would show only one of them."""
    name_counts: Counter[tuple[str, str]] = Counter()

    def case(group: FailureGroup | TrackedFailure, tag: str, message: str, lines: Iterable[str]) -> Element:
        name = sanitize_text(f"{group.name}, bug {group.bug}" if group.bug else group.name)
        name_counts[group.system_name, name] += 1
        number = name_counts[group.system_name, name]
        if number > 1:
            name += f" ({number})"
        element = Element("testcase", classname=sanitize_text(group.system_name), name=name)
        outcome = SubElement(element, tag, {} if tag == "system-out" else {"message": message})
        outcome.text = "\n".join(map(printable, filter(None, lines)))
        return element

    for group in triage.failure_groups:
        example = group.explanation
        count = f"{group.count} × " if group.count else ""
        message = f"{count}{verdict_name(example.row.grade)}: {sanitize_text(example.sentence)}"
        title = ", ".join(filter(None, (counted_name(group), group_status_label(triage, group))))
        options = group.options and f"with {group.options}"
        tag = "skipped" if is_tolerated(triage, group) else TAGS.get(triage.status(group), "failure")
        yield case(group, tag, message, (title, options, rerun_sentence(group), *_example(group)))
    for unseen in triage.absent:  # failures of earlier campaign runs that did not recur
        status = status_name(unseen.status)
        message = f"{status}: {sanitize_text(unseen.tracked.examples[0].sentence)}"
        tag = TAGS.get(unseen.status, "failure")
        yield case(unseen.tracked, tag, message, (f"{status}: {unseen.tracked.full_name}", *absence_sentences(unseen)))


def _example(group: FailureGroup) -> Iterator[str]:
    """Yield the counterexample, trace, reproduction command and report path of the group's example."""
    example = group.explanation
    if example.results is not None and example.results.violation is not None:
        yield from (line.text for line in violation_lines(example.results.violation))
    if example.results is not None and example.trace_summary is not None:
        yield from summary_text(example.trace_summary, example.results.record.started_at)
    yield example.original_command + (" # before shrinking" if example.is_shrunk else "")
    if example.report is not None:
        yield f"Report: {example.report}"
