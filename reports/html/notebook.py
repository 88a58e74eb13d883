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

from ..counterexample.explain import explain, window_around
from ..formatting.clients import client_names
from ..formatting.fault_spans import spans
from ..formatting.labels import verdict_label
from ..formatting.text import label
from ..formatting.times import format_of
from ..model.checked_run import CheckedRun
from ..model.record import RunRecord
from ..terminal.event_table import conclusion_lines, milliseconds
from .colours import FAULT, OUTCOMES
from .templating import render_template
from .timeline import Axis

MAX_OPERATIONS: Final = 60
"""The maximum number of operations in a timeline."""
WIDTH, ROW_HEIGHT, LEFT = 860, 26, 90
"""The timeline's width, the row height, and the width of the process names, in pixels."""
COLOURS: Final = {"valid": "#2e8540", "invalid": "#c0392b", "crashed": "#c0392b"}


def history_html(history: History) -> str:
    """Render a history's summary and a timeline of its first operations."""
    operations = history.operations[:MAX_OPERATIONS]
    more = f"<p>The first {MAX_OPERATIONS} are shown.</p>" if len(history) > MAX_OPERATIONS else ""
    return f"<div><p>{escape(repr(history))}</p>{timeline_svg(operations, history, frozenset())}{more}</div>"


def verdict_html(verdict: Verdict, history: History | None) -> str:
    """Render a verdict with its counterexamples and their timelines. Without a history, render only the heading."""
    evidence = "" if history is None else "".join(_evidence((verdict,), history, None))
    return f"<div>{_heading(verdict.grade, verdict.reason)}{evidence}</div>"


def run_html(record: RunRecord, verdicts: Sequence[Verdict], history: History) -> str:
    """Render a run's verdict, key events, counterexamples and reproduction command."""
    # `story.sentences` are the key events.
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
            visible = operations[window_around(operations, evidence.culprit, MAX_OPERATIONS)]
            yield timeline_svg(visible, history, frozenset({evidence.culprit}), began)


def timeline_svg(
    operations: Sequence[Operation], history: History, culprits: frozenset[int], began: int | None = None
) -> str:
    """Render a timeline with one row per process. Faults are shaded, and culprits are outlined."""
    if not operations:
        return ""
    timeline = _Timeline(operations, history, began)
    shades = list(timeline.fault_shades())
    elements = "".join((*shades, *timeline.ticks(), *timeline.row_names(), *timeline.bars(culprits)))
    legend = _legend(operations, has_faults=bool(shades))
    return (
        f'<svg viewBox="0 0 {WIDTH + 40} {timeline.height + 20}" width="{WIDTH + 40}" '
        f'style="max-width:100%;font:12px sans-serif">{elements}</svg><p style="font-size:12px">{legend}</p>'
    )


class _Timeline:
    """Yields the SVG elements of a timeline, layer by layer."""

    def __init__(self, operations: Sequence[Operation], history: History, began: int | None) -> None:
        self._operations = operations
        self._history = history
        self._clock = format_of(history, began)
        self._first = min(op.invoked for op in operations)
        self._last = max(max(op.invoked, op.completed or 0) for op in operations)
        processes = dict.fromkeys(op.process for op in operations)
        self._rows = {process: row for row, process in enumerate(processes)}
        self.height = ROW_HEIGHT * len(self._rows)

    def fault_shades(self) -> Iterator[str]:
        for fault in spans(self._history):
            stop = self._last if fault.stop is None else fault.stop
            if fault.start <= self._last and stop >= self._first:
                x = self._x(fault.start)
                yield (
                    f'<rect x="{x}" y="0" width="{max(1, self._x(stop) - x):.1f}" '
                    f'height="{self.height}" fill="{FAULT}" fill-opacity="0.2">'
                    f"<title>{escape(fault.family)} {escape(', '.join(fault.targets))}</title></rect>"
                )

    def ticks(self) -> Iterator[str]:
        axis = Axis(self._first, self._last, self._clock.origin, self._clock.labels)
        for time in axis.ticks():
            x = self._x(time)
            text = escape(axis.clock.at(time))
            yield f'<path d="M{x} 0v{self.height}" stroke="currentColor" stroke-opacity="0.2"/>'
            yield f'<text x="{x}" y="{self.height + 14}" text-anchor="middle" fill="currentColor">{text}</text>'

    def row_names(self) -> Iterator[str]:
        names = client_names(self._history.operations, self._history.labels)
        for process, row in self._rows.items():
            name = escape(names.get(process, f"process {process}"))
            yield f'<text x="0" y="{row * ROW_HEIGHT + 17}" fill="currentColor">{name}</text>'

    def bars(self, culprits: frozenset[int]) -> Iterator[str]:
        """Yield a bar for each operation. Its label goes inside it, or else after it if there is room."""
        next_bar_x = self._next_bar_positions()
        for op in self._operations:
            x = self._x(op.invoked)
            y = self._rows[op.process] * ROW_HEIGHT + 3
            width = max(3.0, self._x(self._last if op.completed is None else op.completed) - x)
            text = escape(label(op))
            when = escape(self._clock.between(op.invoked, op.completed))
            outline = ' stroke="#c0392b" stroke-width="2.5"' if op.index in culprits else ""
            yield (
                f'<rect x="{x}" y="{y}" width="{width:.1f}" height="{ROW_HEIGHT - 6}" rx="3" '
                f'fill="{OUTCOMES[op.outcome]}" fill-opacity="0.55"{outline}><title>{text}, {when}</title></rect>'
            )

            text_width = 7 * len(text)  # About 7 pixels per character.
            if width > text_width:
                yield f'<text x="{x + 4}" y="{y + 14}" fill="currentColor">{text}</text>'
            elif x + width + text_width < next_bar_x[op.index]:
                yield f'<text x="{x + width + 4:.1f}" y="{y + 14}" fill="currentColor">{text}</text>'

    def _next_bar_positions(self) -> dict[int, float]:
        """Map each operation's index to the x of the next bar in its row, or to the right edge."""
        positions: dict[int, float] = {}
        leftmost = dict.fromkeys(self._rows, float(WIDTH))
        for op in reversed(self._operations):
            positions[op.index] = leftmost[op.process]
            leftmost[op.process] = self._x(op.invoked)
        return positions

    def _x(self, time: int) -> float:
        scale = (WIDTH - LEFT) / max(1, self._last - self._first)
        clamped = min(max(time, self._first), self._last)
        return round(LEFT + (clamped - self._first) * scale, 1)


def _legend(operations: Sequence[Operation], *, has_faults: bool) -> str:
    labels = {"ok": "succeeded (ok)", "fail": "failed (fail)", "info": "no response (info)"}
    outcomes: set[str] = {op.outcome for op in operations}
    colours = {text: OUTCOMES[outcome] for outcome, text in labels.items() if outcome in outcomes}
    if has_faults:
        colours["fault"] = f"{FAULT}55"  # The suffix is the opacity, one third.
    return " ".join(f'<span style="color:{colour}">■</span> {text}' for text, colour in colours.items())
