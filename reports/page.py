"""The report of one run: a single HTML file that needs no network and is equal to the byte for equal runs."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

import msgspec
from markupsafe import Markup

from splitbrain.checkers.checker import Checker
from splitbrain.checkers.verdict import Evidence, Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.fault import Effect
from splitbrain.support.lists import listed
from splitbrain.support.units import SECOND

from .anomalies import about, usual_causes
from .charts import charts
from .chronicle import chronicle
from .clients import client_names, names_in_file, renamed
from .explain import ALLOWED, Explanation, around, explanations
from .fault_phase import under_faults
from .faults import Span, spans
from .judged_run import JudgedRun, reduction
from .latency import counts
from .linearization import linearization_of
from .picture import picture_of
from .premises import false_premises
from .record import Grade, Liveness, RunRecord
from .server_record import LONGEST_EXCERPT, ServerRecord
from .story.roles import terms
from .story.sketch import sketch, sketch_of_unserved
from .templating import render_template
from .timeline import Axis, timeline
from .times import TimeFormat, format_of, has_durations
from .violation import HANDOUT, Violation

MOST_OPERATIONS, MOST_EVIDENCE = 500, 50
"""Maximum number of rows in a table of operations, and of pieces of evidence for each checker."""

MOST_FAULTS: Final = 200
"""How many faults the table lists; the timeline has them all."""


@dataclass(frozen=True)
class FaultRow:
    """One fault in the table. `remark` says what became of it, if that is not what was asked for."""

    name: str
    targets: str
    active: str
    effect: str
    remark: str


@dataclass(frozen=True)
class Stretch:
    """The operations of a part of a run, as a timeline and for a table.

    `proof` has the indexes of the evidence, each with its name in the cycle, or "". `earlier` are the
    operations that began before this part and got no answer, so they may still take effect in it.
    """

    timeline: Markup
    operations: Sequence[Operation]
    omitted: int
    proof: Mapping[int, str]
    names: Mapping[int, str]
    servers: Mapping[int, str]
    clock: TimeFormat
    earlier: Sequence[Operation] = ()


def render(
    record: RunRecord,
    history: History,
    verdicts: Sequence[Verdict],
    servers: ServerRecord | None = None,
    smallest: JudgedRun | None = None,
    run_id: str = "",
    checkers: Sequence[Checker] = (),
    adapted: History | None = None,
) -> str:
    """The whole report as HTML. Nothing in it depends on when or where it was made.

    If the run was shrunk, the sentence and the picture at the top are those of the `smallest` run. With a `run_id`,
    the page has the command that shrinks the run. A browser puts the folder of the page in the place of the id.
    With the `checkers` that gave the verdicts, it shows how far the operations can be ordered. `adapted` is the
    history as they were given it, if that differs.
    """
    run = JudgedRun(record, history, verdicts, servers)
    evidence = [each for verdict in verdicts for each in verdict.evidence]
    capped = [replace(verdict, evidence=verdict.evidence[:MOST_EVIDENCE]) for verdict in verdicts]
    explained = [each for verdict in capped for each in explanations(verdict, history, record.started_at)]
    absent = {*false_premises(run)}
    explained = [replace(each, about=about(each.anomaly, absent)) for each in explained]
    clock = format_of(history, record.started_at)
    end = max(record.ended_at, history.span[1] if len(history) else record.ended_at)
    axis = Axis(record.started_at, end, clock.origin, clock.labels)
    faults, more_faults = _fault_rows(record, history)
    return render_template(
        "report.html",
        served=False,
        **_top(smallest or run),
        linearization=linearization_of(smallest or run, checkers, adapted),
        reduction="" if smallest is None else reduction(smallest.size, run.size),
        record=record if smallest is None else record.before_shrinking(),
        run_id=run_id,
        verdicts=verdicts,
        explanations=explained,
        more_evidence=len(evidence) - len(explained),
        operations=len(history),
        whole=_stretch(run, axis, history.operations, next(iter(evidence), None)),
        zoomed=_zoomed(run, axis, next(iter(evidence), None)),
        leaders=terms(servers, spans(history.nemesis)) if servers else [],
        **_chronicle(smallest or run),
        has_events=bool(servers and servers.events),
        assertions=sorted(record.assertions, key=lambda each: (each.met or not each.is_wanted, each.message)),
        counts=counts(history.operations),
        charts=charts(run, axis) if has_durations(history) else None,
        faults=faults,
        more_faults=more_faults,
        under_faults=under_faults(record, history),
        warnings=(*record.warnings, *history.warnings),
        clock=clock,
        has_durations=has_durations(history),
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
) -> str:
    """A report of a history from elsewhere; `label` names it in the report, `facts` are more to say of it, by name.

    `beyond` says what it still is if it is not linearizable; `warnings` are shown besides those of the history. Times
    are shown since `began` (nanoseconds), or since the first event where that is None. `graded` is the grade with its
    reason, to which the invariants, crashes and liveness of a `run` may have led.
    """
    names = names_in_file(history.labels)
    verdicts = [replace(verdict, reason=renamed(verdict.reason, names)) for verdict in verdicts]
    first, last = history.span if history.operations else (0, 0)
    record = RunRecord(
        grade=graded[0],
        sentence=renamed(graded[1], names),
        facts=(("history", label), ("operations", f"{len(history.operations):,}"), *facts),
        command="",
        again="",
        healed_at=next((event.time for event in history.nemesis if event.what == "heal"), None),
        started_at=first if began is None else began,
        ended_at=last,
        effects=(),
        findings=run.findings if run else (),
        liveness=run.liveness if run else Liveness(promised=False, met=False, sentence=""),
        crashes=run.crashes if run else (),
        event_log="",
        beyond=tuple(beyond),
        warnings=tuple(renamed(each, names) for each in warnings),
    )
    return render(record, history, verdicts, checkers=checkers, adapted=adapted)


def _top(run: JudgedRun) -> dict[str, object]:
    """The values for the top of the page: the violation, its story and picture, and the operations at that time."""
    violation, story, origin = run.violation, run.record.story, run.record.started_at
    if violation is not None and (story is None or not story.sentences):
        since = run.record.liveness.since if violation.kind == "liveness" else None
        sketched = sketch(run.history, run.verdicts, run.servers)
        story = sketched or sketch_of_unserved(run.history, run.servers, since) or story
    shown = nearby = None
    for verdict in run.verdicts:
        for evidence in verdict.evidence:
            if shown is None and violation is not None and evidence.culprit == violation.operation:
                (shown,) = explanations(replace(verdict, evidence=(evidence,)), run.history, origin)
                nearby = _around(run, evidence)
    clients, servers = names_in_file(run.history.labels).values(), run.servers.names if run.servers else ()
    picture = picture_of(story, violation, spans(run.history.nemesis), clients, servers)
    values = {"violation": violation, "story": story, "picture": picture, "shown": shown, "around": nearby}
    return {
        **values,
        "sign": run.earlier_sign,
        "carried_on": run.record.carried_on,
        "story_clock": format_of(run.history, origin),
        "remark": "" if violation is None else _remark(run, violation, shown),
    }


def _chronicle(run: JudgedRun) -> dict[str, object]:
    """The values for the timeline. It has no entries if the servers have left no logs, events or traffic."""
    servers = run.servers
    has_any = servers is not None and (servers.logs or servers.events or servers.excerpt)
    return {
        "entries": chronicle(run, operations=160, lines=400, traffic=LONGEST_EXCERPT) if has_any else (),
        "servers": servers,
        "entry_clock": TimeFormat(run.record.started_at, 4),
    }


def _remark(run: JudgedRun, violation: Violation, shown: Explanation | None) -> str:
    """The sentences below the title: the right answer and the usual causes, or who found the violation."""
    if shown is not None:
        first = f"{run.record.sentence[:1].upper()}{run.record.sentence[1:]}." if shown.steps else violation.expected
        writes = [f"{row.request} by {row.client} ({row.time})" for row in shown.rows if row.remark.startswith(ALLOWED)]
        if writes and first:
            first = f"{first.removesuffix('.')}: there {'was' if len(writes) == 1 else 'were'} also {listed(writes)}."
        return f"{first} {usual_causes(shown.anomaly, {*false_premises(run)})}"
    if violation.found_by == HANDOUT:
        return "The solution does not meet a demand of the handout."
    if violation.kind == "checker":
        return "This checker judges the answers that clients got."
    wrong = [verdict.checker for verdict in run.verdicts if verdict.validity is Validity.INVALID]
    if wrong:
        return f"Clients also got wrong answers, by the checker {wrong[0]}."
    return "No checker found a wrong answer in the run shown here."


def _around(run: JudgedRun, evidence: Evidence) -> Stretch:
    """The operations on the key of the evidence that overlap with it, and apart from them the `earlier` ones."""
    first, last = min((each.invoked for each in evidence.operations), default=0), _end(evidence)
    keys = {each.key for each in evidence.operations}
    begun = [each for each in run.history.operations if each.key in keys and each.invoked <= last]
    operations = [each for each in begun if (each.completed or each.invoked) >= first]
    earlier = [each for each in begun if each.outcome == "info" and (each.completed or each.invoked) < first]
    clock = format_of(run.history, run.record.started_at)
    axis = Axis(first, last, clock.origin, clock.labels)
    return replace(_stretch(run, axis, operations, evidence, cycle=bool(evidence.cycle)), earlier=earlier)


def _zoomed(run: JudgedRun, whole: Axis, evidence: Evidence | None) -> Stretch | None:
    """The operations on all keys shortly before and after the violation; None if that is most of the run."""
    at, length = run.violated_at, whole.last - whole.first
    if at is None or not has_durations(run.history):
        return None
    contradicts = run.violation and run.violation.contradicts
    missed = next((each for each in (evidence.operations if evidence else ()) if each.index == contradicts), None)
    begun = min((each.invoked for each in (missed, run.culprit) if each is not None), default=at)
    margin = max((at - begun) // 2, min(length // 40, SECOND))
    axis = replace(whole, first=max(whole.first, begun - margin), last=min(whole.last, at + margin))
    if not 0 < 2 * (axis.last - axis.first) <= length:
        return None
    during = (each for each in run.history.operations if each.invoked <= axis.last)
    return _stretch(run, axis, [each for each in during if (each.completed or each.invoked) >= axis.first], evidence)


def _stretch(
    run: JudgedRun, axis: Axis, operations: Sequence[Operation], evidence: Evidence | None, *, cycle: bool = False
) -> Stretch:
    """If the table has no room for all operations, it has those up to the end of the evidence, with its culprit."""
    names = client_names(run.history.operations, run.history.labels)
    proof = {each.index: f"T{n} " * cycle for n, each in enumerate(evidence.operations if evidence else (), 1)}
    end = max([MOST_OPERATIONS, *(place for place, each in enumerate(operations, 1) if each.index in proof)])
    rows = operations[around(operations[:end], evidence.culprit if evidence else None, MOST_OPERATIONS)]
    drawn = timeline(axis, operations, names, spans(run.history.nemesis), run.servers, evidence, cycle=cycle)
    servers = run.servers.asked if run.servers else {}
    return Stretch(drawn, rows, len(operations) - len(rows), proof, names, servers, axis.clock)


def _end(evidence: Evidence) -> int:
    return max((each.completed or each.invoked for each in evidence.operations), default=0)


def _fault_rows(record: RunRecord, history: History) -> tuple[list[FaultRow], int]:
    """The rows of the table, and how many faults it leaves out."""
    clock = format_of(history, record.started_at)
    faults = spans(history.nemesis)
    if record.effects:
        effects = _in_order(record.effects, faults)
        rows = [_effect_row(effect, clock) for effect in effects[:MOST_FAULTS]]
        return rows, len(effects) - len(rows)
    rows = [
        FaultRow(
            name=fault.family,
            targets=", ".join(fault.targets) or fault.detail,
            active=clock.between(fault.start, fault.stop),
            effect="",
            remark=fault.detail if fault.targets else "",
        )
        for fault in sorted(faults, key=lambda fault: fault.start)[:MOST_FAULTS]
    ]
    return rows, len(faults) - len(rows)


def _in_order(effects: Sequence[Effect], faults: Sequence[Span]) -> list[Effect]:
    """The effects with the times that the history has for them, sorted by time; those that never began come last.

    In real time a fault is written to the history a little after it was begun. Stories and plots show that time.
    """
    recorded = {fault.unit: fault for fault in faults}
    timed = [
        msgspec.structs.replace(effect, started=fault.start, stopped=fault.stop)
        if (fault := recorded.get(effect.unit))
        else effect
        for effect in effects
    ]
    return sorted(timed, key=lambda effect: (effect.started is None, effect.started))


def _effect_row(effect: Effect, clock: TimeFormat) -> FaultRow:
    return FaultRow(
        name=f"{effect.unit} {effect.family}",
        targets=effect.detail or ", ".join(effect.targets),
        active=clock.between(effect.started, effect.stopped),
        effect=effect.done,
        remark=effect.downgraded,
    )
