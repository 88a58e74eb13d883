"""Renders a run's report as a self-contained HTML file. Identical runs produce identical bytes."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

from splitbrain.checkers.checker import Checker
from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.history import History

from ..events.schema import Trace
from ..formatting.clients import names_in_file, with_client_names
from ..model.checked_run import CheckedRun, reduction
from ..model.record import Grade, Liveness, RunRecord
from ..model.server_record import ServerRecord
from .templating import render_template
from .viewer.run_view import RunView
from .viewer.script import viewer_script

STYLES: Final = (
    "linearization.css",
    "viewer/layout.css",
    "viewer/overview.css",
    "viewer/metrics.css",
    "viewer/trace.css",
    "viewer/inspector.css",
)


def render(
    record: RunRecord,
    history: History,
    verdicts: Sequence[Verdict],
    servers: ServerRecord | None = None,
    smallest: CheckedRun | None = None,
    run_id: str = "",
    checkers: Sequence[Checker] = (),
    adapted: History | None = None,
    trace: Trace | None = None,
    redact: Callable[[CheckedRun], CheckedRun] | None = None,
    seconds: float | None = None,
) -> str:
    """Render the report as HTML. The result does not depend on when or where it is rendered.

    If the run was shrunk, the page opens on the `smallest` run, and has a switch to the original one. A `run_id` adds
    the command that shrinks the run. The `checkers` that produced the verdicts add the linearization diagram; `adapted`
    is the history that they received, if it differs. Without a `trace`, the events are taken from the history. `redact`
    is applied to both runs. `seconds` is the time left for the page, if that is limited.
    """
    run = CheckedRun(record, history, verdicts, servers, trace)
    if redact is not None:
        run = redact(run)
        smallest = smallest and redact(smallest)
    views = [RunView("original", run, checkers, adapted, is_redacted=redact is not None, seconds=seconds)]
    if smallest is not None:
        views.insert(0, RunView("shrunk", smallest, checkers, is_redacted=redact is not None))
    return render_template(
        "report.html",
        styles=STYLES,
        script=viewer_script(),
        views=views,
        reduction=reduction(smallest.size, run.size) if smallest else "",
        run_id=run_id,
    )


def render_check(
    label: str,
    history: History,
    verdicts: Sequence[Verdict],
    graded: tuple[Grade, str],
    facts: Sequence[tuple[str, str]] = (),
    beyond: Sequence[str] = (),
    warnings: Sequence[str] = (),
    began: int | None = None,
    run: RunRecord | None = None,
    checkers: Sequence[Checker] = (),
    adapted: History | None = None,
    seconds: float | None = None,
) -> str:
    """Render the report for a history that was loaded from a file.

    `label` names the history, and `facts` are further (name, value) pairs to display. `graded` is the overall verdict
    and its reason, which may come from the invariants, crashes or liveness of `run`. `beyond` lists the weaker
    guarantees that a non-linearizable history satisfies. `warnings` are added to the history's warnings. Times count
    from `began` (nanoseconds), which defaults to the first event.
    """
    names = names_in_file(history.labels)
    verdicts = [replace(verdict, reason=with_client_names(verdict.reason, names)) for verdict in verdicts]
    first, last = history.span if len(history) else (0, 0)
    grade, reason = graded
    # The page needs a run record, so build one without commands or fault effects.
    record = RunRecord(
        grade=grade,
        sentence=with_client_names(reason, names),
        facts=(("history", label), ("operations", f"{len(history):,}"), *facts),
        command="",
        again="",
        healed_at=next((event.time for event in history.nemesis if event.what == "heal"), None),
        started_at=first if began is None else began,
        ended_at=last,
        warmed_at=run.warmed_at if run else 0,
        effects=(),
        findings=run.findings if run else (),
        liveness=run.liveness if run else Liveness(promised=False, met=False, sentence=""),
        crashes=run.crashes if run else (),
        event_log="",
        beyond=tuple(beyond),
        warnings=tuple(with_client_names(warning, names) for warning in warnings),
    )
    return render(record, history, verdicts, checkers=checkers, adapted=adapted, seconds=seconds)


def render_summary(label: str, grade: Grade, lines: Sequence[str]) -> str:
    """Render a page with only these lines of text, for a check that has no time left for its report."""
    return render_template("summary.html", script="", label=label, grade=grade, lines=lines)
