"""The few lines that the terminal shows of one run by default: one counterexample, its story, and the verdict."""

import re
from collections.abc import Callable, Sequence, Set
from typing import Final

from .record import RunRecord
from .summary import TONES, Line, finding_lines, headline, place_lines, violation_lines
from .violation import HANDOUT, Violation
from .words import clipped, counted, plain

PASS_ROWS: Final = 5
FAILURE_ROWS: Final = 29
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
        reason = clipped(plain(_without_trace(violation.title.partition("; ")[0]), 1_000), 160)
    else:
        reason = violation.kind + ("" if violation.key is None else f" on key {violation.key}")
        is_named = violation.found_by == "linearizable" and violation.kind != "not linearizable"
        reason = f"not linearizable: {reason}" if is_named else reason
    return Line(f"{record.grade.upper()}  {reason}", TONES[record.grade], verdict=True)


def subject(record: RunRecord) -> str:
    """The system, the planted bug and the seed of a run."""
    facts = dict(record.facts)
    return ", ".join(
        facts[name] if name == "system" else f"{name} {facts[name]}"
        for name in ("system", "bug", "seed")
        if name in facts
    )


def again_lines(record: RunRecord) -> list[Line]:
    """The command that repeats a run. For a failure it comes with what it promises."""
    if not record.command:
        return []
    if record.grade == "valid":
        return [Line(f"Again: {record.command}", "command")]
    return [Line(f"This {record.again}:", "dim"), Line(f"  {record.command}", "command")]


def warning_lines(warnings: Sequence[str], room: int, rows: Rows) -> list[Line]:
    """As many warnings as fit into `room` rows, and the number of the others."""
    lines = [Line(f"warning: {plain(text, 1_000)}", "unsure") for text in warnings]
    for kept in range(len(lines), 0, -1):
        shown = [*lines[:kept], *_more_warnings(len(lines) - kept, "more warning")]
        if sum(map(rows, shown)) <= room:
            return shown
    return _more_warnings(len(lines), "warning")


def counterexample(record: RunRecord, violation: Violation, room: int, rows: Rows) -> list[Line]:
    """A violation with its evidence and its story, in `room` rows if that is possible.

    The evidence is cut from its start, and then the notes of the story go. The wrong answer, the operation that it
    contradicts and the steps of the story always stay.
    """
    first, *evidence = violation_lines(violation)
    findings = [line for line in finding_lines(record) if violation.sentence not in line.text][:1]
    beside = [*findings, *place_lines(record)]
    story = [Line(f"  {text}") for text in record.story.lines()] if record.story else []
    steps = story[: len(record.story.sentences)] if record.story else []
    spare = [place for place in range(len(evidence)) if place not in violation.crux] if len(evidence) > SHORT else []
    for cut in range(max(0, len(spare) - room), len(spare) + 1):
        lines = [first, *_without(evidence, set(spare[:cut])), *beside, *_story(story)]
        if sum(map(rows, lines)) <= room:
            return lines
    return [first, *_without(evidence, set(spare)), *beside, *_story(steps)]


def _story(lines: Sequence[Line]) -> list[Line]:
    return [Line(""), Line("How it came about:", "strong"), *lines] if lines else []


def _without(lines: Sequence[Line], cut: Set[int]) -> list[Line]:
    """The lines that are not cut, after one that counts the others."""
    kept = [line for place, line in enumerate(lines) if place not in cut]
    return [Line(f"  … {counted(len(cut), 'more line')} in the report", "dim"), *kept] if cut else kept


def _more_warnings(count: int, noun: str) -> list[Line]:
    return [Line(f"{counted(count, noun)}: see the report, or run with -v", "unsure")] if count else []


def _without_trace(title: str) -> str:
    """Python names its exception after the trace, where a short line would cut it off.

    >>> _without_trace('n1 ended by itself, with code 1: File "a.py", line 7 | seek(n) | OSError: [Errno 22] Invalid')
    'n1 ended by itself, with code 1: OSError: [Errno 22] Invalid'
    """
    ending, _, log = title.partition(": ")
    last = log.rpartition(" | ")[2]
    return f"{ending}: {last}" if re.match(r"[\w.]*(Error|Exception)(:|$)", last) else title
