"""Renders a campaign as Markdown, for a CI job summary or a comment."""

import re
from collections.abc import Sequence
from typing import Final

from splitbrain.reports.formatting.labels import status_name
from splitbrain.reports.formatting.text import printable, sanitize_text
from splitbrain.reports.model.assertions import shares_sentence

from ..grouping.failure_groups import FailureGroup
from ..tracking.triage import Triage
from .search_coverage import coverage_sentences
from .terminal import (
    absence_sentences,
    counted_name,
    group_status_label,
    labelled_faults,
    listed_groups,
    rerun_sentence,
    table,
    tested_sentence,
    warning_sentences,
)

LINKED: Final = r"(?:[\w.+-]*@[\w./-]+|#\d+|(?:\w+://|www\.)[^\s`|]+|[\w./-]*:[\w+-]+:)+"
"""Mentions, issue numbers, URLs and emojis. GitHub expands them even after a backslash, but not in a code span."""
MARKUP: Final = r"[\\`*_|<>\[\]#~&$]"


def markdown(name: str, triage: Triage) -> str:
    """Return the summary table, and each failure group with its reproduction command."""
    tally = triage.tally
    head, *rows = table(tally)
    alignment = ["---"] * len(tally.headings) + ["---:"] * len(tally.columns)  # Counts are right-aligned.
    # Such as "1 new failure group; interrupted after 5 of 10 runs". Without a group, it starts with the run counts.
    heading = "; ".join(filter(None, (triage.headline or tally.outcome, _escaped(triage.caveat))))
    outcome = [f"{tally.outcome}.", ""] if triage.headline else []
    lines = [f"## {_cell(name)}: {heading}", "", *outcome, _row(head), _row(alignment)]
    lines += [_row(row) for row in rows]
    for system, tested in sorted(tally.by_system.items()):
        lines += ["", _cell(tally.name_of(system)) + ": " + _escaped(printable(tested_sentence(tested)))]
    remarks = (*tally.caveat_sentences, *tally.recovery_sentences)
    for sentence in (*coverage_sentences(tally), *warning_sentences(tally), *remarks):
        lines += ["", _escaped(printable(sentence))]
    for system, shares in tally.assertions.items():  # A share says how many runs met an assertion.
        lines += ["", f"Assertions in {_cell(tally.name_of(system))}: {shares_sentence(shares)}", ""]
        lines += [f"- {share.words}: {share.kind} {_cell(share.message)}" for share in shares]
    for system, branches in tally.coverage.items():
        lines += ["", f"Coverage of {_cell(tally.name_of(system))}: {branches.sentence}"]
    for group in listed_groups(triage):
        lines += _group_lines(triage, group)
    for unseen in triage.absent:  # failures of earlier campaign runs that did not recur
        options = f" (with {_cell(unseen.tracked.options)})" if unseen.tracked.options else ""
        evidence = _escaped(printable(" ".join(absence_sentences(unseen))))
        lines += ["", f"**{_cell(unseen.tracked.full_name)}**{options}, {status_name(unseen.status)}", "", evidence]
    return "\n".join(lines) + "\n\n"  # The blank line separates it from text that is appended later.


def _group_lines(triage: Triage, group: FailureGroup) -> list[str]:
    example = group.explanation
    options = f" (with {_cell(group.options)})" if group.options else ""
    title = ", ".join(filter(None, (f"**{_cell(counted_name(group))}**{options}", group_status_label(triage, group))))
    lines = ["", title, "", _cell(example.sentence)]
    if group.rerun_count:
        lines += ["", f"{rerun_sentence(group)}."]
    if label_and_faults := labelled_faults(group):
        lines += ["", _escaped(": ".join(label_and_faults))]
    lines += ["", f"    {printable(example.original_command)}"]
    return lines


def _row(cells: Sequence[str]) -> str:
    return f"| {' | '.join(map(_cell, cells))} |"


def _cell(text: str) -> str:
    """Sanitize, truncate and escape text that comes from a user or a system."""
    return _escaped(sanitize_text(text))


def _escaped(text: str) -> str:
    """Escape Markdown syntax and GitHub autolinks."""
    return re.sub(f"({LINKED})|{MARKUP}", lambda match: f"`{match[1]}`" if match[1] else f"\\{match[0]}", text)
