"""Fills in the fields that earlier releases stored only as text. Only the readers of stored files use this module.

Each function leaves current data unchanged. The patterns describe released files, so they never follow a rewording.
"""

import re
from collections.abc import Sequence
from typing import Any, Final

from msgspec.structs import replace

from ..events.rows import Cells
from .causes import finder_of, operation_of, origin_of
from .origin import CRASH
from .record import Doubt, RunRecord
from .trace_summary import MAX_MAIN_ROWS, TableRow, TraceSummary
from .violation import Violation
lazy from .failure import MAX_TERM_WORDS

_DOUBTS_IN_SENTENCES: Final[dict[Doubt, str]] = {
    "risky-move": "it fails only with ",
    "overloaded": "overloaded: ",
    "unchecked": "the check was interrupted; ",
    "lost-assertions": "assertions may have been lost",
}
_DOUBTS_IN_WARNINGS: Final[dict[Doubt, str]] = {
    "control-pending": "the search had skipped time or chosen larger sizes",
    "partial-workload": "this trial has only some of the requests",
}
_AT: Final = r"at (?:[\d.]+ s\b|(?:time|event) -?\d+(?:\.\d+)?|\d\d:[\d:]+\.\d+)"
_TIMES: Final = re.compile(rf'("(?:[^"\\]|\\.)*")| \({_AT}, {_AT}\)| {_AT}')


def migrated_record(record: RunRecord) -> RunRecord:
    facts = dict(record.facts)
    servers = re.search(r"(\d+) servers?$", facts.get("world", ""))
    return replace(
        record,
        **outcome_fields(record, record.warnings),
        facts=tuple(
            ("mode", value.replace("local", "real", 1)) if name == "world" else (name, value)
            for name, value in record.facts
        ),
        server_count=record.server_count or (int(servers[1]) if servers else 0),
        story=record.story and _migrated_summary(record.story),
    )


def migrated_violation(violation: Violation, cause: str) -> Violation:
    """Up to 0.7, a violation had no `name`, and up to 0.8 no `summary`."""
    sentence = violation.sentence
    if re.match(r"T\d+ comes before", sentence):
        title = f"the transactions form a cycle: {sentence}"
    else:
        title = _TIMES.sub(lambda match: match[1] or "", sentence)
    return replace(violation, name=violation.name or failure_name(cause), summary=violation.summary or title)


def outcome_fields(run: Any, warnings: Sequence[str]) -> dict[str, Any]:
    """Return the `doubts`, `ignored` and `reason_code` of a record or a campaign's row."""
    doubts, ignored = run.doubts, run.ignored
    if not (doubts or ignored):
        doubts = (
            *(doubt for doubt, start in _DOUBTS_IN_SENTENCES.items() if run.sentence.startswith(start)),
            *(doubt for doubt, start in _DOUBTS_IN_WARNINGS.items() for text in warnings if text.startswith(start)),
        )
        ignored = tuple(text for text in warnings if text.startswith("excused: "))
    # A run without a code gets one that is tolerated as that run was.
    code = ""
    if run.grade in ("vacuous", "inert"):
        code = "few-successes"
    elif run.grade == "unknown" and "overloaded" in doubts:
        code = "overloaded"
    return {"doubts": doubts, "ignored": ignored, "reason_code": run.reason_code or code}


def failure_name(cause: str, found_by: Sequence[str] = ()) -> str:
    """Return the name of a failure that was stored only as a cause: its invariant, anomaly or exception.

    >>> failure_name("one-vote: … has voted for … in term …")
    'one-vote'
    >>> failure_name("crash: … Server.on_Ask: KeyError: …")
    'crash: Server.on_Ask: KeyError'
    """
    finder = finder_of(cause, found_by)
    reason = origin_of(cause, found_by=found_by).reason
    if finder == CRASH:
        return f"{CRASH}: {reason}"
    if operation_of(cause):
        return reason
    return cause if "…" not in reason and len(reason.split()) <= MAX_TERM_WORDS else finder


def _migrated_summary(summary: TraceSummary) -> TraceSummary:
    """Up to 0.8, a summary had no `table`."""
    if summary.table:
        return summary
    best_first = sorted(summary.sentences, key=lambda step: (not step.is_failure, step.rank, -step.time))
    table = []
    for step in summary.sentences:
        nodes, label, detail, effect = step.as_row
        cells = Cells(nodes, label, note=detail, effects=(effect,) if effect else ())
        is_minor = step in best_first[MAX_MAIN_ROWS:]
        table.append(TableRow(time=step.time, cells=cells, is_failure=step.is_failure, is_minor=is_minor))
    return replace(summary, table=tuple(table))
