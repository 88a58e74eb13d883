"""The default terminal output of one run: its key events, one verdict, and the labelled facts below that verdict."""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.anomaly_names import anomaly_name

from ..events.rows import Cells
from ..formatting.labels import verdict_label
from ..formatting.text import pluralize, sanitize_text
from ..model.record import COMMAND_LABELS, RunRecord, Size, short_command_label
from ..model.run_counts import after_warm_up
from ..model.trace_summary import TableRow, TraceSummary
from ..model.violation import Violation
from .event_table import conclusion_lines, state_lines, stuck_lines, table_lines
from .line import TONES, Line
from .verbose import evidence_lines, finding_lines, headline, location_lines, raw_response_lines

MAX_EVIDENCE_LINES: Final = 12
LABEL_WIDTH: Final = len("Reproduce:  ")


def verdict_line(record: RunRecord, violation: Violation | None) -> Line:
    """Return the verdict with its reason, such as `INVALID  stale read on x: expected 1, got null`."""
    if violation is None:
        return headline(record)
    reason = violation.mismatch or sanitize_text(violation.title, 1_000)
    text = reason if violation.kind == "crash" else f"{violation.label}: {reason}"
    return Line(f"{verdict_label(record.grade)}  {text}", TONES[record.grade], verdict=True)


def failure_name(violation: Violation) -> str:
    """Return the name under which campaigns list the failure, or "" if the verdict already has it."""
    name = anomaly_name(violation.name)
    return "" if name in violation.label else name


def pass_lines(record: RunRecord, operations: int) -> list[Line]:
    """Return the verdict of a valid run, what it tested, and its caveats."""
    if not record.summary or record.tested is None:
        return [headline(record)]
    facts = [record.tested.summary]
    if unsuccessful := after_warm_up(operations, record.tested) - record.tested.succeeded_after_warm_up:
        facts.append(f"{pluralize(unsuccessful, 'operation')} failed or timed out")
    if record.tested.warm_up_succeeded < record.tested.warm_up_operations:  # The verdict's count is then surprising.
        facts.append(record.warm_up_note)
    return [
        Line(f"{verdict_label(record.grade)}  {record.summary}", "good", verdict=True),
        *(Line(f"  {text}") for text in (*facts, *record.notes)),
        *(Line(f"  caveat: {caveat.text}", "unsure") for caveat in record.caveats),
    ]


def quiet_pass_line(record: RunRecord) -> Line:
    """Return the verdict of a valid run in one line: without its counts, but with everything that limits it."""
    if not record.summary:
        return headline(record)
    text = "; ".join((record.summary, *record.notes, *(caveat.text for caveat in record.caveats)))
    return Line(f"{verdict_label(record.grade)}  {text}", "good", verdict=True)


def failure_facts(record: RunRecord, violation: Violation) -> list[Line]:
    """Return the indented lines below the verdict of a failure, such as its required faults."""
    lines = [Line(sanitize_text(note, 1_000)) for note in record.liveness.notes] if violation.kind == "liveness" else []
    if violation.kind != "crash" and (name := failure_name(violation)):
        lines.append(Line(f"Failure name: {name}"))
    lines += conclusion_lines(record.story) if record.story else []
    lines += location_lines(record)
    return [replace(line, text=f"  {line.text}") for line in lines]


def shrinking_line(small: Size, original: Size, violation: Violation, original_violation: Violation | None) -> Line:
    counts = {"operation": (original.operations, small.operations), "fault": (original.faults, small.faults)}
    changes = [f" from {pluralize(old, noun)} to {new:,}" for noun, (old, new) in counts.items() if old != new]
    text = "  Shrunk" + ", and".join(changes)
    if small.servers < original.servers:
        text += f"; {pluralize(original.servers - small.servers, 'server')} removed"
    original_key = original_violation.key if original_violation else None
    if None not in (original_key, violation.key) and original_key != violation.key:
        text += f"; the original run failed on key {original_key}"
    return Line(text, "dim")


def subject(record: RunRecord) -> str:
    """Format a run's system, planted bug and seed."""
    facts = dict(record.facts)
    return ", ".join(
        facts[name] if name == "system" else f"{name} {facts[name]}"
        for name in ("system", "bug", "seed")
        if name in facts
    )


def command_line(label: str, command: str) -> Line:
    """Return a command or a path after its label. Such lines are aligned, and never wrapped."""
    return Line(f"{label}: ".ljust(LABEL_WIDTH) + command, "command")


def reproduce_lines(record: RunRecord) -> list[Line]:
    """Return the command that reruns the run."""
    if not record.command:
        return []
    if record.grade == "valid":
        return [command_line(short_command_label(record), record.command)]
    # `again` says how faithfully the command reproduces the run. Its other values are too long for a label.
    if record.again in COMMAND_LABELS:
        return [command_line(record.command_label, record.command)]
    return [Line(f"{record.command_label}:", "dim"), Line(f"  {record.command}", "command")]


def counterexample(record: RunRecord, violation: Violation, width: int) -> list[Line]:
    """Return the lines above the verdict: the key events, and a traceback or proof if they do not replace it."""
    summary = record.story or TraceSummary(sentences=())
    rows = [_without_message(row, violation) for row in summary.main_rows]
    lines = [*stuck_lines(summary), *table_lines(rows, record.started_at, width), *state_lines(summary, width)]
    lines += _unlisted_finding(record, violation, rows)
    if violation.kind != "crash":
        lines += raw_response_lines(record, is_brief=bool(rows))
    # The table already shows such a violation. Others, such as a transaction cycle, also need their proof.
    is_about_one_value = bool(violation.allowed) or violation.key is not None
    if is_about_one_value and any(row.is_failure for row in rows):
        return lines
    evidence = _shortened(list(evidence_lines(violation)), violation.crux)
    return [*lines, Line(""), *evidence] if lines and evidence else lines + evidence


def _without_message(row: TableRow, violation: Violation) -> TableRow:
    """The verdict has the message of a crash or a violation, so its row only marks when it happened."""
    if row.is_failure and row.kind == "crash":
        return replace(row, cells=replace(row.cells, payload=""))
    if row.is_failure and row.kind == "violation":
        return replace(row, cells=Cells(row.cells.place, violation.label, code=row.cells.code))
    return row


def _unlisted_finding(record: RunRecord, violation: Violation, rows: Sequence[TableRow]) -> Iterator[Line]:
    """Yield the first broken invariant besides that of the verdict, unless the table shows it."""
    for finding, line in zip(record.findings, finding_lines(record), strict=True):
        is_listed = any(row.kind == "violation" and row.time == finding.time and not row.is_failure for row in rows)
        if finding.monitor != violation.found_by:
            if not is_listed:
                yield line
            return


def _shortened(evidence: list[Line], crux: Sequence[int]) -> list[Line]:
    """Drop the first lines of a long counterexample, but keep the two conflicting operations in `crux`."""
    excess = len(evidence) - MAX_EVIDENCE_LINES
    if excess <= 1:  # The note about omitted lines takes a line itself.
        return evidence
    cut = [position for position in range(len(evidence)) if position not in crux][:excess]
    remaining = [line for position, line in enumerate(evidence) if position not in cut]
    return [Line(f"  … {pluralize(len(cut), 'more line')} in the report", "dim"), *remaining]
