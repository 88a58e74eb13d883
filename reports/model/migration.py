"""Updates the fields and the wording that earlier releases stored. Only the readers of stored files use this module.

Each function leaves current data unchanged. The patterns describe released files, so they never follow a rewording.
"""

import dataclasses
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.checkers.models.stale_or_lost import VANISHED
from splitbrain.checkers.stats import timeout_error
from splitbrain.histories.history import History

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
_FAULT_PHRASES: Final = (
    (r"no more, since", "limited, since"),
    (r"the (memory|disk) of (\S+) cannot be spared now", r"the system cannot survive losing \2's \1 now"),
    (r"is (down|paused) already", r"is already \1"),
    (r"may be away", "may be unavailable"),
    (r"may stop for good", "may fail permanently"),
    (r"links keep the order of messages here", "the fault model has FIFO links"),
    (r"links lose and repeat nothing here", "the fault model has reliable links"),
    (r"every clock that may go wrong is wrong already", "all eligible clocks are already skewed"),
    (r"the operation before was not done", "the previous operation did not complete"),
    (r"not the links of", "excluding the links of"),
    (r"^(one|\d+% of the) answer", r"\1 response"),
    (r"\((?:mute|deaf|deaf-clients|deaf-fully)\)", "(one way)"),
)
_SIDES: Final = re.compile(r"^([\w/. -]+(?: \| [\w/. -]+?)+)(?: \((?!rejecting)[\w-]+\))?(?=[;,]| \(|$)")
"""The sides of a partition and its shape, as in `s1 | s2 s3 (isolate)`."""
_TIMEOUT: Final = re.compile(r"no answer within (\d+(?:\.\d+)?) s")


def migrated_history(history: History) -> History:
    """Reword the timeouts and fault details that releases up to 0.13 wrote into a run's history."""
    operations = [
        replace(op, error=timeout_error(float(match[1]))) if (match := _TIMEOUT.fullmatch(op.error or "")) else op
        for op in history.operations
    ]
    nemesis = [
        replace(event, detail=_fault_detail(event.detail)) if event.what == "start" and event.detail else event
        for event in history.nemesis
    ]
    return dataclasses.replace(history.with_operations(operations), nemesis=tuple(nemesis))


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
        effects=tuple(
            replace(effect, detail=_fault_detail(effect.detail), downgraded=_fault_detail(effect.downgraded))
            for effect in record.effects
        ),
        server_count=record.server_count or (int(servers[1]) if servers else 0),
        story=record.story and migrated_summary(record.story),
    )


def migrated_summary(summary: TraceSummary) -> TraceSummary:
    """Up to 0.8, a summary had no `table`. Up to 0.7, `look_at` began with the events that raised exceptions."""
    if summary.table:
        return summary
    best_first = sorted(summary.sentences, key=lambda step: (not step.is_failure, step.rank, -step.time))
    table = []
    for step in summary.sentences:
        nodes, label, detail, effect = step.as_row
        cells = Cells(nodes, label, note=detail, effects=(effect,) if effect else ())
        is_minor = step in best_first[MAX_MAIN_ROWS:]
        table.append(TableRow(time=step.time, cells=cells, is_failure=step.is_failure, is_minor=is_minor))
    look_at = sorted(summary.look_at, key=summary.raised.__contains__)
    return replace(summary, table=tuple(table), look_at=tuple(look_at))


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
    # A run without a code gets the most general one of its verdict.
    code = ""
    if run.grade in ("vacuous", "inert"):
        code = "few-successes"
    elif run.grade == "unknown" and "overloaded" in doubts:
        code = "overloaded"
    return {"doubts": doubts, "ignored": ignored, "reason_code": run.reason_code or code}


def vanished_write_fields(run: Mapping[str, Any]) -> dict[str, str]:
    """Return the `missed_as` of a campaign's row or example, which 0.13 and 0.14 stored as part of a second cause."""
    match run:
        case {"origin": {"reason": reason}, "formerly": str(cause)} if reason == VANISHED:
            return {"missed_as": origin_of(cause).reason}
    return {}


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


def _fault_detail(detail: str) -> str:
    """Reword a `detail` or `downgraded` text of a release up to 0.13.

    >>> _fault_detail("s1 | s2 vs (isolate)")
    '{s1} / {s2, vs}'
    """
    if match := _SIDES.match(detail):
        detail = " / ".join(f"{{{', '.join(side.split())}}}" for side in match[1].split(" | ")) + detail[match.end() :]
    for phrase, replacement in _FAULT_PHRASES:
        detail = re.sub(phrase, replacement, detail)
    return detail
