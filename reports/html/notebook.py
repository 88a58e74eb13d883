"""Renders histories, verdicts and runs for notebooks, as a short summary and a timeline.

Some notebook viewers do not run scripts, so the timeline is a static SVG with few operations. The full report is
`report.html` in the run directory.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from html import escape
from typing import Final

from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from ..counterexample.explain import around, explain
from ..formatting.clients import client_names
from ..formatting.fault_spans import Span, spans
from ..formatting.labels import verdict_label
from ..formatting.text import label
from ..formatting.times import format_of
from ..model.checked_run import CheckedRun
from ..model.record import RunRecord
from ..terminal.event_table import conclusion_lines, milliseconds
from .colours import FAULT, OUTCOMES
from .templating import render_template
from .timeline import Axis

MOST: Final = 60
"""The maximum number of operations in a timeline."""
WIDTH, ROW, LEFT = 860, 26, 90
"""The timeline's width, the row height, and the width of the process names, in pixels."""
COLOURS: Final = {"valid": "#2e8540", "invalid": "#c0392b", "crashed": "#c0392b"}


def history_html(history: History) -> str:
    """Render a history's summary and a timeline of its first operations."""
    operations = history.operations[:MOST]
    more = f"<p>The first {MOST} are shown.</p>" if len(history) > MOST else ""
    return f"<div><p>{escape(repr(history))}</p>{picture(operations, history, frozenset())}{more}</div>"


def verdict_html(verdict: Verdict, history: History | None) -> str:
    """Render a verdict with its counterexamples and their timelines. Without a history, render only the heading."""
    evidence = "" if history is None else "".join(_evidence((verdict,), history, None))
    return f"<div>{_heading(verdict.grade, verdict.reason)}{evidence}</div>"


def run_html(record: RunRecord, verdicts: Sequence[Verdict], history: History) -> str:
    """Render a run's verdict, key events, counterexamples and reproduction command."""
    summary, violation = record.story, CheckedRun(record, history, verdicts).violation
    evidence = "".join(_evidence(verdicts, history, record.started_at))
    command = f"<p><code>{escape(record.command)}</code></p>" if record.command else ""
    if summary is None or not summary.sentences or violation is None:
        return f"<div>{_heading(record.grade, record.sentence)}{evidence}{command}</div>"
    event_table = render_template(
        "notebook.html",
        steps=summary.sentences,
        lanes=sorted({node for step in summary.sentences for node in step.as_row.nodes}),
        conclusions=conclusion_lines(summary),
        origin=record.started_at,
        milliseconds=milliseconds,
    )
    folded = f"<details><summary>Evidence</summary>{evidence}</details>" if evidence else ""
    return (
        f"<div>{_heading(record.grade, f'{violation.heading}: {violation.title}')}{event_table}{folded}{command}</div>"
    )


def _heading(grade: str, sentence: str) -> str:
    return (
        f'<p><b style="color:{COLOURS.get(grade, "#b07d00")}">{escape(verdict_label(grade))}</b> {escape(sentence)}</p>'
    )


def _evidence(verdicts: Sequence[Verdict], history: History, began: int | None) -> Iterator[str]:
    for verdict in verdicts:
        for evidence in verdict.evidence:
            text = "\n".join(explain(replace(verdict, evidence=(evidence,)), history, began))
            yield f'<pre style="white-space:pre-wrap">{escape(text)}</pre>'
            operations = sorted(evidence.operations, key=lambda operation: operation.call)
            visible = operations[around(operations, evidence.culprit, MOST)]
            yield picture(visible, history, frozenset({evidence.culprit}), began)


def picture(
    operations: Sequence[Operation], history: History, culprits: frozenset[int], began: int | None = None
) -> str:
    """Render a timeline with one row per process. Faults are shaded, and culprits are outlined."""
    if not operations:
        return ""
    first = min(operation.invoked for operation in operations)
    last = max(max(operation.invoked, operation.completed or 0) for operation in operations)
    scale = (WIDTH - LEFT) / max(1, last - first)
    rows = {process: row for row, process in enumerate(dict.fromkeys(operation.process for operation in operations))}
    clock, faults = format_of(history, began), spans(history.nemesis)
    names, axis = client_names(history.operations, history.labels), Axis(first, last, clock.origin, clock.labels)

    def across(time: int) -> float:
        return round(LEFT + (min(max(time, first), last) - first) * scale, 1)

    elements = [
        f'<rect x="{across(fault.start)}" y="0" width="{max(1, across(_end(fault, last)) - across(fault.start)):.1f}" '
        f'height="{ROW * len(rows)}" fill="{FAULT}" fill-opacity="0.2">'
        f"<title>{escape(fault.family)} {escape(', '.join(fault.targets))}</title></rect>"
        for fault in faults
        if fault.start <= last and _end(fault, last) >= first
    ]
    legend = {"succeeded (ok)": "ok", "failed (fail)": "fail", "no response (info)": "info"}.items()
    legend_items = [(word, OUTCOMES[kind]) for word, kind in legend if any(each.outcome == kind for each in operations)]
    legend_items += [("fault", f"{FAULT}55")] if elements else []
    elements += (
        f'<path d="M{across(time)} 0v{ROW * len(rows)}" stroke="currentColor" stroke-opacity="0.2"/><text '
        f'x="{across(time)}" y="{ROW * len(rows) + 14}" text-anchor="middle" fill="currentColor">'
        f"{escape(axis.clock.at(time))}</text>"
        for time in axis.ticks()
    )
    for process, row in rows.items():
        name = escape(names.get(process, f"process {process}"))
        elements.append(f'<text x="0" y="{row * ROW + 17}" fill="currentColor">{name}</text>')
    next_in_row: dict[int, float] = {}
    begins = dict.fromkeys(rows, float(WIDTH))
    for operation in reversed(operations):
        next_in_row[operation.index] = begins[operation.process]
        begins[operation.process] = across(operation.invoked)
    for operation in operations:
        x, y = across(operation.invoked), rows[operation.process] * ROW + 3
        width = max(3.0, across(last if operation.completed is None else operation.completed) - x)
        text = escape(label(operation))
        when = escape(clock.between(operation.invoked, operation.completed))
        outline = ' stroke="#c0392b" stroke-width="2.5"' if operation.index in culprits else ""
        elements.append(
            f'<rect x="{x}" y="{y}" width="{width:.1f}" height="{ROW - 6}" rx="3" '
            f'fill="{OUTCOMES[operation.outcome]}" fill-opacity="0.55"{outline}><title>{text}, {when}</title></rect>'
        )
        text_width = 7 * len(text)
        if width > text_width:
            elements.append(f'<text x="{x + 4}" y="{y + 14}" fill="currentColor">{text}</text>')
        elif x + width + text_width < next_in_row[operation.index]:
            elements.append(f'<text x="{x + width + 4:.1f}" y="{y + 14}" fill="currentColor">{text}</text>')
    marks = " ".join(f'<span style="color:{colour}">■</span> {word}' for word, colour in legend_items)
    return (
        f'<svg viewBox="0 0 {WIDTH + 40} {ROW * len(rows) + 20}" width="{WIDTH + 40}" '
        f'style="max-width:100%;font:12px sans-serif">{"".join(elements)}</svg><p style="font-size:12px">{marks}</p>'
    )


def _end(fault: Span, last: int) -> int:
    return last if fault.stop is None else fault.stop
