"""The few lines that the terminal shows of one run by default: one counterexample, its key events, and the verdict."""

from collections.abc import Callable, Sequence, Set
from typing import Final

from splitbrain.checkers.anomaly_names import anomaly_name

from .crash_text import with_fatal_line
from .names import verdict_label
from .record import COMMAND_LABELS, EXACT_REPLAY, SAME_SEED, Finding, RunRecord
from .story import Story
from .summary import TONES, Line, finding_lines, headline, place_lines, violation_lines
from .trace.table import conclusion_lines, state_lines, table_lines
from .violation import HANDOUT, Violation
from .words import clipped, counted, either, plain

PASS_ROWS: Final = 5
FAILURE_ROWS: Final = 24
"""The rows of the screen for a run that passed, and for any other run. One more row says that it is running."""
SHORT: Final = 5
"""Evidence of so few lines is never cut."""

Rows = Callable[[Line], int]
"""The number of rows that a line takes on the screen."""


def verdict_line(record: RunRecord, violation: Violation | None) -> Line:
    """The grade of a run, with the kind of its violation or else the reason for the grade."""
    if violation is None:
        return headline(record)
    if violation.kind == "invariant":
        reason = violation.heading + ("" if violation.found_by == HANDOUT else " broken")
    elif violation.kind == "check":
        reason = f"{violation.heading} failed"
    elif violation.kind in ("crash", "checker", "liveness"):
        title = with_fatal_line(violation.title) if violation.kind == "crash" else violation.title
        reason = clipped(plain(title.partition("; ")[0], 1_000), 160)
    else:
        reason = violation.heading + ("" if violation.key is None else f" on key {violation.key}")
        is_named = violation.found_by == "linearizable" and violation.kind != "not linearizable"
        reason = f"not linearizable: {reason}" if is_named else reason
    name = anomaly_name(violation.name)
    if name not in reason:  # Campaigns and reports know the failure by this name.
        reason += f" [{name}]"
    return Line(f"{verdict_label(record.grade)}  {reason}", TONES[record.grade], verdict=True)


def pass_lines(record: RunRecord) -> list[Line]:
    """The verdict of a valid run, with what the run has tested on a line of its own."""
    verdict, _, tested = headline(record).text.partition("; ")
    first = Line(verdict, "good", verdict=True)
    return [first, Line(f"  {tested}")] if tested else [first]


def key_change(original: Violation | None, shrunk: Violation) -> str:
    """A remark if the shrunk run fails on a different key than the run whose verdict was already printed."""
    if original is None or None in (original.key, shrunk.key) or original.key == shrunk.key:
        return ""
    return f" (now on key {shrunk.key}, originally {original.key})"


def subject(record: RunRecord) -> str:
    """The system, the planted bug and the seed of a run."""
    facts = dict(record.facts)
    return ", ".join(
        facts[name] if name == "system" else f"{name} {facts[name]}"
        for name in ("system", "bug", "seed")
        if name in facts
    )


def again_lines(record: RunRecord, original: RunRecord | None = None) -> list[Line]:
    """The command that reruns the displayed run, and that of the `original` run from which it was shrunk."""
    if not record.command:
        return []
    if record.grade == "valid":
        label = "Reproduce" if record.again in (EXACT_REPLAY, SAME_SEED) else "Run again"
        return [Line(f"{label}: {record.command}", "command")]
    before = [] if original is None else [Line(f"Original: {original.command}", "command")]
    if record.again in COMMAND_LABELS:
        return [Line(f"{record.command_label}: {record.command}", "command"), *before]
    return [Line(f"{record.command_label}:", "dim"), Line(f"  {record.command}", "command"), *before]


def warning_lines(warnings: Sequence[str], room: int, rows: Rows) -> list[Line]:
    """As many warnings as fit into `room` rows, and the number of the others."""
    lines = [Line(f"warning: {plain(text, 1_000)}", "unsure") for text in warnings]
    for kept in range(len(lines), 0, -1):
        shown = [*lines[:kept], *_more_warnings(len(lines) - kept, "more warning")]
        if sum(map(rows, shown)) <= room:
            return shown
    return _more_warnings(len(lines), "warning")


def counterexample(record: RunRecord, violation: Violation, room: int, rows: Rows, width: int) -> list[Line]:
    """A violation, the table of its key events and the conclusions, in `room` rows if that is possible.

    The table replaces the evidence of a wrong response on one key. Other evidence is cut from its
    start, but the wrong response and the operation that it contradicts always stay.
    """
    story = record.story or Story(sentences=())
    first, *evidence = violation_lines(violation)
    if (violation.allowed or violation.key is not None) and any(step.is_failure for step in story.sentences):
        evidence = []
        if set(violation.allowed) - {"true", "false"}:  # The result of a conditional write says little by itself.
            first = Line(_expected_and_actual(violation), "bad")
    described = zip(record.findings, finding_lines(record), strict=True)
    others = [(finding, line) for finding, line in described if violation.sentence not in line.text][:1]
    findings = [line for _, line in others]
    conclusions = [*place_lines(record), *conclusion_lines(story)]
    table = [*table_lines(story.main_rows, record.started_at, width), *state_lines(story, width)]
    evidence = _shortened(
        evidence, violation.crux, room - sum(map(rows, (first, *findings, *conclusions, *table))), rows
    )
    unlisted = (line for finding, line in others if not _is_listed(finding, table))
    return [first, *evidence, *table, *unlisted, *conclusions]


def _is_listed(finding: Finding, table: Sequence[Line]) -> bool:
    """Whether a row shows the finding in full. A narrow table cuts it off."""
    return any(finding.title in row.text and finding.sentence in row.text for row in table)


def _expected_and_actual(violation: Violation) -> str:
    """For example `Stale read on x: expected 1, got null`."""
    anomaly = violation.heading[:1].upper() + violation.heading[1:]
    where = "" if violation.key is None else f" on {violation.key}"
    return f"{anomaly}{where}: expected {either(violation.allowed)}, got {violation.response}"


def _shortened(evidence: list[Line], crux: Sequence[int], room: int, rows: Rows) -> list[Line]:
    spare = [place for place in range(len(evidence)) if place not in crux] if len(evidence) > SHORT else []
    for cut in range(max(0, len(spare) - room), len(spare)):
        if sum(map(rows, lines := _without(evidence, set(spare[:cut])))) <= room:
            return lines
    return _without(evidence, set(spare))


def _without(lines: Sequence[Line], cut: Set[int]) -> list[Line]:
    """The lines that are not cut, after one that counts the others."""
    kept = [line for place, line in enumerate(lines) if place not in cut]
    return [Line(f"  … {counted(len(cut), 'more line')} in the report", "dim"), *kept] if cut else kept


def _more_warnings(count: int, noun: str) -> list[Line]:
    return [Line(f"{counted(count, noun)}: see the report, or run with -v", "unsure")] if count else []
