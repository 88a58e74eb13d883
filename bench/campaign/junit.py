"""A campaign as JUnit's XML, which servers for continuous integration show: a test case for each kind and cause."""

from xml.etree.ElementTree import Element, SubElement, indent, tostring

from splitbrain.reports.words import plain, printable

from .tally import Tally


def junit(name: str, tally: Tally) -> str:
    """The file. A cause is a failure of its kind of test, unless it is known; then it is skipped."""
    groups = list(tally.sorted())
    failures = sum(not group.known for group in groups)
    size = {"tests": str(len(tally.kinds) + len(groups)), "failures": str(failures), "time": f"{tally.ended:.3f}"}
    suites = Element("testsuites", {"name": plain(name), **size})
    suite = SubElement(suites, "testsuite", {"name": plain(name), "skipped": str(len(groups) - failures), **size})
    for kind, grades in sorted(tally.kinds.items()):
        case = SubElement(
            suite, "testcase", classname=plain(kind.system), name=plain(", ".join(filter(None, kind[1:])))
        )
        counts = ", ".join(f"{count} {grade}" for grade, count in sorted(grades.items()))
        SubElement(case, "system-out").text = counts
    for group in groups:
        example = group.examples[0]
        case = SubElement(suite, "testcase", classname=plain(group.system), name=plain(group.cause))
        message = f"{group.count} × {example.grade}: {plain(example.sentence)}"
        failed = SubElement(case, "skipped" if group.known else "failure", message=message)
        failed.text = printable(example.command)
    indent(suites)
    return tostring(suites, encoding="unicode") + "\n"
