"""Builds a run's record, with its verdict, the reason for it, and its warnings."""

from collections import Counter
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from splitbrain.checkers.advice.lints import nothing_acknowledged
from splitbrain.checkers.stats import ERRORS, commonest_errors, frequent_errors
from splitbrain.checkers.verdict import Validity
from splitbrain.reports.formatting.clients import client_names, renamed
from splitbrain.reports.metrics.churn import place_of_walk
from splitbrain.reports.metrics.crash_points import faults_at_place, place_sentence
from splitbrain.reports.metrics.suspension import stall_before_crash
from splitbrain.reports.model.failure import IGNORED_PREFIX
from splitbrain.reports.model.record import NO_PROMISE, Crash, Doubt, Finding, Grade, RunRecord
from splitbrain.reports.model.server_record import ServerRecord
from splitbrain.systems.system import Deployment, System

from ..checking.caveats import caveats_of, extent_of
from ..checking.finished_run import FinishedRun
from ..checking.grades import RuntimeFindings, beyond, grade_of
from ..checking.inconclusive import InconclusiveReason, objection_to
from ..checking.live_check import LiveChecker
from ..checking.missed_faults import missed_faults
from ..checking.responses.record import with_responses
from ..checking.run_metrics import RunMetrics
from ..checking.stages import Verdicts
from ..checking.unserved_majority import unserved_majority
from ..definition.test import Test
from ..runtimes.registry import runtime_kind_for
from .replay_command import command, facts, replay_guarantee

SHOWN_READS = 4
"""Maximum number of reads that a warning names."""


def record_of(
    measured: RunMetrics,
    judged: Verdicts,
    interrupted: str,
    warnings: Sequence[str],
    watch: LiveChecker | None,
    servers: int,
) -> RunRecord:
    """Build the record of a checked run. `interrupted` is the reason why the run or its check ended early, or ""."""
    test, run = measured.test, measured.played
    summary, effects = run.summary, run.effects
    inconclusive = objection_to(measured)
    objection = inconclusive.graded if inconclusive else None
    of_runtime = run.world.objection
    findings = _counted_findings(measured, judged)
    ignored = tuple(_ignored_failures(measured, judged))
    warnings = (*ignored, *warnings)
    observed = RuntimeFindings(
        findings, summary.liveness, summary.crashes, objection, of_runtime, interrupted, run.is_overloaded
    )
    grade, sentence = graded = grade_of(run.history, judged.verdicts, observed)
    reason_code = "" if graded == of_runtime else _reason_code(graded, inconclusive, run)
    if grade in ("invalid", "crashed"):  # "Nothing to check" would seem to contradict the verdict.
        superseded = set(nothing_acknowledged(run.history.outline))
        warnings = [warning for warning in warnings if warning not in superseded]
    is_stopped_by_failure = grade in ("invalid", "crashed") and (test.heal_on_violation or test.stop_on_violation)
    if not is_stopped_by_failure:
        warnings = (*warnings, *(each.text for each in missed_faults(measured)))
    outage = unserved_majority(measured)
    if outage is not None and reason_code != "majority-unavailable":
        warnings = (*warnings, outage.sentence)
    if of_runtime is not None and graded != of_runtime:
        warnings = (of_runtime[1], *warnings)
    if graded != of_runtime and grade != "interrupted":
        sentence += f"; {watch.stopped}" if watch and watch.stopped else ""
        if grade == "valid" and summary.healed_at is not None:
            sentence = _passed(sentence, measured)
        if grade not in ("invalid", "crashed") and ERRORS not in sentence:
            sentence += commonest_errors(measured.operations)
    caveats = caveats_of(measured) if grade == "valid" else ()
    if grade not in ("invalid", "crashed", "interrupted"):
        limits = (caveat.text for caveat in caveats or run.world.caveats)
        sentence = "; ".join(filter(None, (sentence, *limits, run.world.remark)))
    names = client_names(run.history.operations) if grade != "valid" else {}
    record = RunRecord(
        grade=grade,
        sentence=sentence,
        facts=(*facts(test, servers), *run.world.facts),
        command=command(test),
        again=NO_PROMISE if run.interrupted else replay_guarantee(test, run.world.trace),
        healed_at=summary.healed_at,
        ended_at=summary.ended_at,
        effects=effects,
        findings=findings,
        liveness=summary.liveness,
        event_log=run.world.trace.hash,
        clients=test.clients,
        warnings=(*warnings, *_unconfirmed_reads(run.world.servers, judged)),
        beyond=tuple(renamed(line, names) for line in beyond(judged.graded)),
        crashes=summary.crashes,
        waited=summary.waited,
        started_at=summary.started_at,
        tested=measured.tested,
        objection=of_runtime or objection,
        assertions=run.world.assertions,
        place=place_of_walk(summary.changes) if grade in ("invalid", "crashed") else "",
        unserved_majority=outage.servers if outage else (),
        cut_short=bool(run.interrupted),
        doubts=run.world.doubts if graded == of_runtime else _doubts(run, interrupted),
        ignored=ignored,
        server_count=servers,
        reason_code=reason_code,
        caveats=caveats,
        summary=graded[1] if grade == "valid" else "",
        notes=_notes(measured, watch) if grade == "valid" else (),
        invariants=_unbroken_invariants(measured),
    )
    return with_responses(record, run, judged.verdicts)


def with_place(record: RunRecord, blamed: int) -> RunRecord:
    """Add the crash point or race location, if the last `blamed` faults at such points suffice for the failure."""
    faults, suffice = faults_at_place(record.effects, blamed)
    if record.grade not in ("invalid", "crashed") or not (faults and suffice):
        return record
    return replace(record, place=place_sentence(faults, record.effects))


def warnings_of(
    test: Test, system: System, played: FinishedRun, watch: LiveChecker | None, watched: bool
) -> tuple[str, ...]:
    """Return the warnings about unexpected events in a run. `watched` is whether its invariants were checked."""
    lost = played.summary.lost if _is_elsewhere(test, system) else ()
    unwatched = f"the invariants of {test.system} are checked only in the simulator; run it there too"
    return (
        *(f"{each}; check its host, and run again" for each in lost),
        *played.summary.warnings,
        *filter(
            None, (stall_before_crash(each.node, each.time, played.effects) for each in played.summary.crashes[:1])
        ),
        *played.world.warnings,
        *(watch.warnings if watch else ()),
        *((unwatched,) if system.monitors and not watched else ()),
    )


def unpromised(system: System, deployment: Deployment) -> tuple[str, ...]:
    """Warn if the fault model and the deployment name a group differently, so that it gets no faults."""
    declared, deployed = set(system.fault_model.groups), set(deployment.groups.values())
    # Either alone is allowed: a group may have no servers, or tolerate no faults.
    if not deployed - declared or not declared - deployed:
        return ()
    named, others = (", ".join(map(repr, sorted(groups))) for groups in (declared - deployed, deployed - declared))
    return (
        f"the fault model names the group {named}, but the servers are in {others}, so the faults allowed for that "
        "group are not injected; use the same name in both",
    )


def _reason_code(graded: tuple[Grade, str], objection: InconclusiveReason | None, run: FinishedRun) -> str:
    """Return the code of the rule that made the run or its history inconclusive, or ""."""
    if objection is not None and graded == objection.graded:
        return objection.code
    if graded[0] != "vacuous":
        return ""
    has_success = any(each.outcome == "ok" for each in run.history.operations)
    return "operation-never-succeeded" if has_success else "no-success"


def _doubts(run: FinishedRun, interrupted: str) -> tuple[Doubt, ...]:
    if run.is_overloaded:
        return ("overloaded",)
    return ("unchecked",) if interrupted and not run.interrupted else ()


def _ignored_failures(measured: RunMetrics, checked: Verdicts) -> Iterator[str]:
    """A warning for each failure that was observed and does not count."""
    test, summary = measured.test, measured.played.summary
    for finding in summary.findings:
        if _is_ignored(finding, measured) and not _has_violation(checked):
            yield f"{IGNORED_PREFIX}{finding.title}, which --fail-on {test.goal} does not count"
    if not _is_elsewhere(test, measured.system):
        yield from (f"{IGNORED_PREFIX}after a fault outside the fault model, {lost}" for lost in summary.lost)
    yield from summary.ignored
    yield from _excused(summary.crashes)


def _is_elsewhere(test: Test, system: System) -> bool:
    return test.remote is not None or system.cluster is not None


def _counted_findings(measured: RunMetrics, checked: Verdicts) -> tuple[Finding, ...]:
    """Return the findings that count. One that --fail-on ignores is kept only as the precursor of a violation."""
    findings = (replace(each, is_ignored=_is_ignored(each, measured)) for each in measured.played.summary.findings)
    return tuple(each for each in findings if not each.is_ignored or _has_violation(checked))


def _is_ignored(finding: Finding, measured: RunMetrics) -> bool:
    return measured.test.goal != "all" and any(each.name == finding.monitor for each in measured.system.monitors)


def _has_violation(checked: Verdicts) -> bool:
    return any(verdict.validity is Validity.INVALID for verdict in checked.verdicts)


def _passed(sentence: str, measured: RunMetrics) -> str:
    """The reason of the checkers, followed by what the run has tested."""
    tested = measured.tested
    families = tested.families and f"faults: {tested.families}"
    succeeded = f"{tested.succeeded:,} succeeded"
    parts = (sentence, succeeded, tested.phrase, families, extent_of(measured))
    return "; ".join(filter(None, parts))


def _notes(measured: RunMetrics, watch: LiveChecker | None) -> tuple[str, ...]:
    """The remarks on a pass that the terminal shows even without `-v`."""
    errors = frequent_errors(measured.operations)
    notes = errors and f"errors: {errors}", watch.stopped if watch else "", measured.played.world.remark
    return tuple(filter(None, notes))


def _unbroken_invariants(measured: RunMetrics) -> tuple[str, ...]:
    """Invariants read the state of the nodes, so only a mode that can inspect them checks any."""
    if not measured.system.monitors or runtime_kind_for(measured.test).inspect is None:
        return ()
    broken = {finding.monitor for finding in measured.played.summary.findings}
    return tuple(monitor.name for monitor in measured.system.monitors if monitor.name not in broken)


def _excused(crashes: Sequence[Crash]) -> Iterator[str]:
    """Describe the crashes that are ignored because of a fault, with one line per node even if it crashed often."""
    times = Counter(crash.node for crash in crashes if crash.excuse)
    for node, count in times.items():
        first = next(crash for crash in crashes if crash.node == node and crash.excuse)
        count_note = f" (the first of {count} times)" if count > 1 else ""
        why = "and no other fault" if first.excuse == "idle" else "which is outside the fault model"
        yield f"{IGNORED_PREFIX}after {first.excuse}, {why}, {first.sentence}{count_note}; see its log"


def _unconfirmed_reads(servers: ServerRecord | None, checked: Verdicts) -> tuple[str, ...]:
    """Warn about reads that no quorum can have confirmed. If one is the violation, the trace says so instead."""
    culprits = {evidence.culprit for verdict in checked.verdicts for evidence in verdict.evidence[:1]}
    if servers is None or not servers.unconfirmed or not culprits.isdisjoint(servers.unconfirmed):
        return ()
    count = len(servers.unconfirmed)
    first = ", ".join(f"{read} at {servers.asked.get(read)}" for read in servers.unconfirmed[:SHOWN_READS])
    more = f" and {count - SHOWN_READS:,} more" if count > SHOWN_READS else ""
    advice = "" if culprits else "; try more seeds to see whether such a read can be stale"
    return (
        f"{count:,} {'read was' if count == 1 else 'reads were'} served faster than a quorum round trip "
        f"under the active faults, so no quorum confirmed the value: operation {first}{more}{advice}",
    )
