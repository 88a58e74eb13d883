"""Builds a run's record, with its verdict, the reason for it, and its warnings.

A *finding* is a broken invariant, assertion or final check. A *caveat* limits a pass, such as a fault type that was
never injected. A *doubt* is a code for why a verdict is uncertain. A run can be inconclusive because it tested too
little (`inconclusive_reason`), or for a reason that its mode reports (`runtime_reason`); both are (verdict, message).
"""

from collections import Counter
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from splitbrain.checkers.advice.lints import nothing_acknowledged
from splitbrain.checkers.stats import ERRORS_PREFIX, errors_suffix, frequent_errors
from splitbrain.checkers.verdict import Validity
from splitbrain.nemesis.injection.expected_exits import DISK_STALL
from splitbrain.reports.formatting.clients import client_names, with_client_names
from splitbrain.reports.metrics.churn import describe_fault_sequence
from splitbrain.reports.metrics.crash_points import describe_locations, last_faults_at_points
from splitbrain.reports.metrics.suspension import stall_before_crash
from splitbrain.reports.model.failure import IGNORED_PREFIX
from splitbrain.reports.model.record import NO_PROMISE, Crash, Doubt, Finding, Grade, RunRecord
from splitbrain.reports.model.server_record import ServerRecord
from splitbrain.reports.model.setup_codes import SETUP_CODES
from splitbrain.systems.system import Deployment, System

from ..checking.bypassed_faults import bypass_reason
from ..checking.caveats import caveats_of, extent_of
from ..checking.finished_run import FinishedRun
from ..checking.grades import RuntimeFindings, format_guarantees, grade_of
from ..checking.inconclusive import InconclusiveReason, inconclusive_reason_of
from ..checking.live_check import LiveChecker
from ..checking.missed_faults import missed_faults
from ..checking.refused_moves import with_refused_moves
from ..checking.run_metrics import RunMetrics
from ..checking.stages import Verdicts
from ..checking.undeclared_limits import (
    is_undecided_exit,
    with_failed_after_start,
    with_failed_undo,
    with_scheduled_expiry,
    with_undeclared_limits,
)
from ..checking.unserved_majority import unserved_majority
from ..definition.test import Test
from ..runtimes.registry import runtime_kind_for
from .replay_command import command, parameter_rows, replay_guarantee

MAX_LISTED_READS = 4
"""Maximum number of reads that a warning names."""


def record_of(
    metrics: RunMetrics,
    checked: Verdicts,
    interrupted: str,
    warnings: Sequence[str],
    live_checker: LiveChecker | None,
    servers: int,
) -> RunRecord:
    """Build the record of a checked run. `interrupted` is the reason why the run or its check ended early, or ""."""
    test, run = metrics.test, metrics.finished
    summary = run.summary

    # The verdict
    inconclusive = bypass_reason(metrics) or inconclusive_reason_of(metrics)
    inconclusive_reason = inconclusive.grade_and_reason if inconclusive else None
    runtime_reason = run.runtime.inconclusive_reason
    findings = _counted_findings(metrics, checked)
    observed = RuntimeFindings(
        findings,
        summary.liveness,
        summary.crashes,
        inconclusive_reason,
        runtime_reason,
        interrupted,
        run.is_overloaded,
        had_faults=any(effect.started is not None for effect in run.effects),
    )
    grade, reason = grade_of(run.history, checked.verdicts, observed)
    has_failed = grade in ("invalid", "crashed")
    is_decided_by_runtime = (grade, reason) == runtime_reason
    reason_code = "" if is_decided_by_runtime else _reason_code((grade, reason), inconclusive, run)

    # The warnings
    ignored = tuple(_ignored_failures(metrics, checked))
    warnings = _relevant_warnings((*ignored, *warnings), metrics, has_failed=has_failed)
    outage = unserved_majority(metrics)  # a connected majority that served no client during a partition
    if outage is not None and reason_code != "majority-unavailable":
        warnings = (*warnings, outage.sentence)
    if runtime_reason is not None and not is_decided_by_runtime:
        _, runtime_message = runtime_reason
        warnings = (runtime_message, *warnings)

    # The message
    is_self_contained = is_decided_by_runtime or reason_code in SETUP_CODES
    sentence = reason if is_self_contained else _with_details(reason, grade, metrics, live_checker)
    caveats = caveats_of(metrics, checked.verdicts) if grade == "valid" else ()
    if not has_failed and grade != "interrupted":
        limits = (caveat.text for caveat in caveats or run.runtime.caveats)
        sentence = "; ".join(filter(None, (sentence, *limits, run.runtime.remark)))

    names = client_names(run.history.operations) if grade != "valid" else {}
    record = RunRecord(
        grade=grade,
        sentence=sentence,
        facts=(*parameter_rows(test, servers), *run.runtime.facts),
        command=command(test),
        again=NO_PROMISE if run.interrupted else replay_guarantee(test, run.runtime.trace),
        healed_at=summary.healed_at,
        ended_at=summary.ended_at,
        effects=run.effects,
        findings=findings,
        liveness=summary.liveness,
        event_log=run.runtime.trace.hash,
        clients=test.clients,
        warnings=(*warnings, *_unconfirmed_reads(run.runtime.servers, checked)),
        beyond=tuple(with_client_names(line, names) for line in format_guarantees(checked.graded)),
        crashes=summary.crashes,
        waited=summary.waited,
        started_at=summary.started_at,
        tested=metrics.tested,
        objection=runtime_reason or inconclusive_reason,
        assertions=run.runtime.assertions,
        place=describe_fault_sequence(summary.changes) if has_failed else "",
        unserved_majority=outage.servers if outage else (),
        cut_short=bool(run.interrupted),
        doubts=run.runtime.doubts if is_decided_by_runtime else _doubts(run, interrupted),
        ignored=ignored,
        server_count=servers,
        reason_code=reason_code,
        caveats=caveats,
        summary=reason if grade == "valid" else "",
        notes=_notes(metrics, live_checker) if grade == "valid" else (),
        invariants=_unbroken_invariants(metrics),
    )
    if run.summary.exchanges:
        from ..checking.responses.record import with_responses  # Only declared stores need it.

        record = with_responses(record, run, checked.verdicts)
    record = with_refused_moves(record, metrics, checked.verdicts)
    record = with_scheduled_expiry(record, metrics, checked.verdicts)
    record = with_failed_after_start(record, run, checked.verdicts)
    record = with_failed_undo(record, run, checked.verdicts)
    return with_undeclared_limits(record, metrics)


def with_location(record: RunRecord, fault_count: int) -> RunRecord:
    """Add the crash point or race location, if the last `fault_count` faults at such points cause the failure."""
    faults, suffice = last_faults_at_points(record.effects, fault_count)
    if record.grade not in ("invalid", "crashed") or not (faults and suffice):
        return record
    return replace(record, place=describe_locations(faults, record.effects))


def warnings_of(
    test: Test, system: System, run: FinishedRun, live_checker: LiveChecker | None, checked_invariants: bool
) -> tuple[str, ...]:
    """Return the warnings about unexpected events in a run."""
    warnings: list[str] = []
    if _runs_on_other_hosts(test, system):
        warnings += (f"{message}; check its host, and run again" for message in run.summary.lost)
    warnings += run.summary.warnings
    if run.summary.crashes:
        crash = run.summary.crashes[0]
        if warning := stall_before_crash(crash.node, crash.time, run.effects):
            warnings.append(warning)
    warnings += run.runtime.warnings
    if live_checker:
        warnings += live_checker.warnings
    if system.monitors and not checked_invariants:
        warnings.append(f"the invariants of {test.system} are checked only in the simulator; run it there too")
    return tuple(warnings)


def group_name_warnings(system: System, deployment: Deployment) -> tuple[str, ...]:
    """Warn if the fault model and the deployment name a group differently, so that it gets no faults."""
    declared = set(system.fault_model.groups)
    deployed = set(deployment.groups.values())
    # Either alone is allowed: a group may have no servers, or tolerate no faults.
    if not deployed - declared or not declared - deployed:
        return ()
    named, others = (", ".join(map(repr, sorted(groups))) for groups in (declared - deployed, deployed - declared))
    return (
        f"the fault model names the group {named}, but the servers are in {others}, so the faults allowed for that "
        "group are not injected; use the same name in both",
    )


def _relevant_warnings(warnings: Sequence[str], metrics: RunMetrics, *, has_failed: bool) -> Sequence[str]:
    """Drop the warnings that a failure supersedes, and add the missed faults unless the failure ended the run."""
    if has_failed:  # "Nothing to check" would seem to contradict the verdict.
        superseded = set(nothing_acknowledged(metrics.finished.history.outline))
        warnings = [warning for warning in warnings if warning not in superseded]
        if metrics.test.heal_on_violation or metrics.test.stop_on_violation:
            return warnings
    return (*warnings, *(caveat.text for caveat in missed_faults(metrics)))


def _with_details(sentence: str, grade: Grade, metrics: RunMetrics, live_checker: LiveChecker | None) -> str:
    """Extend a verdict's reason with an early stop, the extent of a pass, and the clients' most common errors."""
    if grade == "interrupted":
        return sentence
    if live_checker and live_checker.stopped:
        sentence += f"; {live_checker.stopped}"
    if grade == "valid" and metrics.finished.summary.healed_at is not None:
        sentence = _pass_message(sentence, metrics)
    if grade not in ("invalid", "crashed") and ERRORS_PREFIX not in sentence:
        sentence += errors_suffix(metrics.operations)
    return sentence


def _reason_code(graded: tuple[Grade, str], inconclusive: InconclusiveReason | None, run: FinishedRun) -> str:
    """Return the code of the rule that made the run or its history inconclusive, or ""."""
    if inconclusive is not None and graded == inconclusive.grade_and_reason:
        return inconclusive.code
    if graded[0] != "vacuous":
        return ""
    has_success = any(op.outcome == "ok" for op in run.history.operations)
    return "operation-never-succeeded" if has_success else "no-success"


def _doubts(run: FinishedRun, interrupted: str) -> tuple[Doubt, ...]:
    if run.is_overloaded:
        return ("overloaded",)
    return ("unchecked",) if interrupted and not run.interrupted else ()  # Only the check was interrupted.


def _ignored_failures(metrics: RunMetrics, checked: Verdicts) -> Iterator[str]:
    """A warning for each failure that was observed and does not count."""
    test, summary = metrics.test, metrics.finished.summary
    for finding in summary.findings:
        if _is_ignored(finding, metrics) and not _has_violation(checked):
            yield f"{IGNORED_PREFIX}{finding.title}, which --fail-on {test.goal} does not count"
    if not _runs_on_other_hosts(test, metrics.system):
        yield from (f"{IGNORED_PREFIX}after a fault outside the fault model, {lost}" for lost in summary.lost)
    yield from _ignored_crashes([crash for crash in summary.crashes if not is_undecided_exit(crash, metrics)])


def _runs_on_other_hosts(test: Test, system: System) -> bool:
    return test.remote is not None or system.cluster is not None


def _counted_findings(metrics: RunMetrics, checked: Verdicts) -> tuple[Finding, ...]:
    """Return the findings that count. One that --fail-on ignores is kept only as the precursor of a violation."""
    findings = (
        replace(finding, is_ignored=_is_ignored(finding, metrics)) for finding in metrics.finished.summary.findings
    )
    return tuple(finding for finding in findings if not finding.is_ignored or _has_violation(checked))


def _is_ignored(finding: Finding, metrics: RunMetrics) -> bool:
    """The system's invariants (monitors), and those over reported events, count only with `--fail-on all`."""
    is_monitor = any(monitor.name == finding.monitor for monitor in metrics.system.monitors)
    return metrics.test.goal != "all" and (is_monitor or bool(finding.events))


def _has_violation(checked: Verdicts) -> bool:
    return any(verdict.validity is Validity.INVALID for verdict in checked.verdicts)


def _pass_message(sentence: str, metrics: RunMetrics) -> str:
    """The reason of the checkers, followed by what the run has tested."""
    tested = metrics.tested
    families = tested.families and f"faults: {tested.families}"
    succeeded = f"{tested.succeeded:,} succeeded"
    parts = (sentence, succeeded, tested.phrase, families, extent_of(metrics))
    return "; ".join(filter(None, parts))


def _notes(metrics: RunMetrics, live_checker: LiveChecker | None) -> tuple[str, ...]:
    """The remarks on a pass that the terminal shows even without `-v`."""
    errors = frequent_errors(metrics.operations)
    notes = (
        errors and f"errors: {errors}",
        live_checker.stopped if live_checker else "",
        metrics.finished.runtime.remark,
    )
    return tuple(filter(None, notes))


def _unbroken_invariants(metrics: RunMetrics) -> tuple[str, ...]:
    """Invariants read the state of the nodes, so only a mode that can inspect them checks any."""
    if not metrics.system.monitors or runtime_kind_for(metrics.test).inspect is None:
        return ()
    broken = {finding.monitor for finding in metrics.finished.summary.findings}
    return tuple(monitor.name for monitor in metrics.system.monitors if monitor.name not in broken)


def _ignored_crashes(crashes: Sequence[Crash]) -> Iterator[str]:
    """Describe the crashes that are ignored because of a fault, with one line per node even if it crashed often."""
    times = Counter(crash.node for crash in crashes if crash.excuse)
    for node, count in times.items():
        first = next(crash for crash in crashes if crash.node == node and crash.excuse)
        count_note = f" (the first of {count} times)" if count > 1 else ""
        if first.excuse == DISK_STALL:
            when = "during a disk stall, which may trigger the declared watchdog"
        elif first.excuse == "idle":
            when = "after skipped time, which may trigger the declared expiry"
        else:
            when = f"after {first.excuse}, which is outside the fault model"
        yield f"{IGNORED_PREFIX}{when}, {first.sentence}{count_note}; see its log"


def _unconfirmed_reads(servers: ServerRecord | None, checked: Verdicts) -> tuple[str, ...]:
    """Warn about reads that no quorum can have confirmed. If one is the violation, the trace says so instead."""
    culprits = {evidence.culprit for verdict in checked.verdicts for evidence in verdict.evidence[:1]}
    if servers is None or not servers.unconfirmed or not culprits.isdisjoint(servers.unconfirmed):
        return ()
    count = len(servers.unconfirmed)
    first = ", ".join(f"{read} at {servers.asked.get(read)}" for read in servers.unconfirmed[:MAX_LISTED_READS])
    more = f" and {count - MAX_LISTED_READS:,} more" if count > MAX_LISTED_READS else ""
    advice = "" if culprits else "; try more seeds to see whether such a read can be stale"
    return (
        f"{count:,} {'read was' if count == 1 else 'reads were'} served faster than a quorum round trip "
        f"under the active faults, so no quorum confirmed the value: operation {first}{more}{advice}",
    )
