"""Builds a run's record, with its verdict, the reason for it, and its warnings.

A *finding* is a broken invariant, assertion or final check. A *caveat* limits a pass, such as a fault type that was
never injected. A *doubt* is a code for why a verdict is uncertain.
"""

from collections.abc import Iterator, Sequence
from typing import cast

from msgspec.structs import replace

from splitbrain.checkers.advice.lints import nothing_acknowledged
from splitbrain.checkers.stats import ERRORS_PREFIX, errors_suffix, frequent_errors
from splitbrain.checkers.verdict import Validity
from splitbrain.reports.formatting.clients import client_names, with_client_names
from splitbrain.reports.metrics.crash_points import describe_locations, last_faults_at_points
from splitbrain.reports.metrics.suspension import stall_before_crash
from splitbrain.reports.model.failure import IGNORED_PREFIX
from splitbrain.reports.model.origin import LIVENESS
from splitbrain.reports.model.pass_rule import TOLERATED
from splitbrain.reports.model.reason_codes import CHECKER_ERROR, FAILED_AFTER_START, LOST_HOST, InconclusiveReason
from splitbrain.reports.model.record import NO_PROMISE, Crash, Doubt, Finding, Grade, RunRecord
from splitbrain.reports.model.server_record import ServerRecord
from splitbrain.systems.system import System

from ..checking.decision import Decision, Observed, decide, least_tolerated
from ..checking.grades import CheckerError, format_guarantees, history_reasons, pass_reason
from ..checking.runs.bypassed_faults import bypass_reason
from ..checking.runs.caveats import caveats_of, extent_of
from ..checking.runs.finished_run import FinishedRun
from ..checking.runs.inconclusive import inconclusive_reasons
from ..checking.runs.live_check import LiveChecker
from ..checking.runs.missed_faults import missed_faults
from ..checking.runs.observations import observed_failures
from ..checking.runs.reach import Reach
from ..checking.runs.run_metrics import RunMetrics
from ..checking.runs.unserved_majority import unserved_majority
from ..checking.stages import Verdicts
from ..definition.test import Test
from .replay_command import command, parameter_rows, replay_guarantee
lazy from ..checking.runs.responses.record import ambiguity_in_recovery, responses_in_counterexamples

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
    findings = [replace(finding, is_ignored=_is_ignored(finding, metrics)) for finding in summary.findings]
    observed = observed_failures(metrics, checked.verdicts, findings)
    problems = list(_problems(run))
    reach = Reach.of(metrics)
    untested = [*filter(None, [bypass_reason(metrics), *inconclusive_reasons(metrics), reach.reason])]
    reasons = [*problems, *history_reasons(run.history, checked.verdicts), *untested]
    if reasons and summary.lost and _runs_on_other_hosts(test, metrics.system):  # Only a recovered run is tolerated.
        reasons.append(InconclusiveReason(f"recovery was not checked, because {summary.lost[0]}", LOST_HOST))
    decision = decide(observed, reasons, "" if run.is_overloaded else interrupted)
    grade = decision.grade
    has_failed = grade in ("invalid", "crashed")
    objection = decision if decision.unconfirmed_failure else least_tolerated([*problems, *untested])

    # The warnings
    has_violation = any(verdict.validity is Validity.INVALID for verdict in checked.verdicts)
    ignored = tuple(dict.fromkeys(_ignored_failures(observed, metrics, has_violation=has_violation)))
    warnings = _relevant_warnings((*ignored, *warnings), metrics, has_failed=has_failed)
    warnings = _with_other_reasons(warnings, decision, observed, [*problems, *_checker_errors(reasons)])
    outage = unserved_majority(metrics)  # a connected majority that served no client during a partition
    if outage is not None and decision.code != "majority-unavailable" and not summary.liveness.is_violated:
        warnings = (*warnings, outage.sentence)

    # The message
    reason = sentence = decision.sentence or pass_reason(checked.verdicts)
    caveats = (*reach.caveats, *caveats_of(metrics, checked.verdicts)) if grade == "valid" else ()
    if has_failed:
        sentence = _with_details("; ".join(filter(None, (reason, interrupted))), grade, metrics, live_checker)
    elif grade == "valid" or decision.code in TOLERATED:  # Any other reason needs the reader's full attention.
        limits = (caveat.text for caveat in caveats or run.runtime.caveats)
        sentence = _with_details(reason, grade, metrics, live_checker)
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
        # A finding that --fail-on ignores is kept only as the precursor of a violation.
        findings=tuple(finding for finding in findings if has_violation or not finding.is_ignored),
        liveness=summary.liveness,
        event_log=run.runtime.trace.hash,
        clients=test.clients,
        warnings=(*warnings, *_unconfirmed_reads(run.runtime.servers, checked)),
        beyond=tuple(with_client_names(line, names) for line in format_guarantees(checked.graded)),
        crashes=tuple(map(_with_final_ignore_reason, summary.crashes, observed, strict=False)),
        waited=summary.waited,
        started_at=summary.started_at,
        warmed_at=summary.warmed_at,
        tested=replace(
            metrics.tested,
            unrecovered=sum(map(_is_ignored_outage, observed)),
            ignored_errors=sum(each.count for each in run.runtime.ignored_errors),
            reached=reach.reached,
            missed=reach.missed if grade == "valid" else (),
            broken_invariant=_broken_invariant(findings, run),
        ),
        objection=(objection.grade, objection.sentence) if objection else None,
        assertions=run.runtime.assertions,
        unserved_majority=outage.servers if outage else (),
        cut_short=bool(run.interrupted),
        doubts=tuple(_doubts(run, decision, interrupted, checked)),
        ignored=ignored,
        ignored_errors=run.runtime.ignored_errors,
        server_count=servers,
        reason_code=decision.code,
        unconfirmed_failure=decision.unconfirmed_failure,
        traceback=_checker_traceback(checked),
        caveats=caveats,
        summary=reason if grade == "valid" else "",
        notes=_notes(metrics, live_checker) if grade == "valid" else (),
        invariants=_unbroken_invariants(metrics),
    )
    return _with_responses(record, run, checked) if summary.exchanges else record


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
    first_exit = next((crash for crash in run.summary.crashes if crash.is_exit), None)
    if first_exit and (warning := stall_before_crash(first_exit.node, first_exit.time, run.effects)):
        warnings.append(warning)
    warnings += run.runtime.warnings
    if live_checker:
        warnings += live_checker.warnings
    if system.monitors and not checked_invariants:
        warnings.append(f"the invariants of {test.system} are checked only in the simulator; run it there too")
    return tuple(warnings)


def _relevant_warnings(warnings: Sequence[str], metrics: RunMetrics, *, has_failed: bool) -> Sequence[str]:
    """Drop the warnings that a failure supersedes, and add the missed faults unless the failure ended the run."""
    if has_failed:  # "Nothing to check" would seem to contradict the verdict.
        superseded = set(nothing_acknowledged(metrics.finished.history.outline))
        warnings = [warning for warning in warnings if warning not in superseded]
        if metrics.test.heal_on_violation or metrics.test.stop_on_violation:
            return warnings
    return (*warnings, *missed_faults(metrics))


def _with_details(sentence: str, grade: Grade, metrics: RunMetrics, live_checker: LiveChecker | None) -> str:
    """Extend a verdict's reason with an early stop, the extent of a pass, and the clients' most common errors."""
    if live_checker and live_checker.stopped:
        sentence += f"; {live_checker.stopped}"
    if grade == "valid" and metrics.finished.summary.healed_at is not None:
        sentence = _pass_message(sentence, metrics)
    if grade not in ("invalid", "crashed") and ERRORS_PREFIX not in sentence:
        sentence += errors_suffix(metrics.after_warm_up if grade == "valid" else metrics.operations)
    return sentence


def _problems(run: FinishedRun) -> Iterator[InconclusiveReason]:
    """Yield the reasons that the runtime and the clients report. Each is shown even if it does not decide."""
    if ambiguity := run.ambiguous_response:
        yield InconclusiveReason(ambiguity.sentence, ambiguity.code)
    if run.runtime.failed_after_start and run.summary.healed_at is not None:
        yield InconclusiveReason(
            f"{run.runtime.failed_after_start}; fix that function or the server", FAILED_AFTER_START
        )
    if run.is_overloaded:
        yield InconclusiveReason(run.interrupted, "overloaded")
    if run.runtime.inconclusive_reason:
        yield run.runtime.inconclusive_reason


def _with_other_reasons(
    warnings: Sequence[str], decision: Decision, observed: Sequence[Observed], reasons: Sequence[InconclusiveReason]
) -> tuple[str, ...]:
    """Add the unconfirmed failures and the reasons to the warnings, and drop whatever the verdict states."""
    unconfirmed = [each for each in observed if each.possible_explanations and not each.permission]
    if decision.unconfirmed_failure:
        others = [
            f"unconfirmed failure: {each.sentence}" for each in unconfirmed if each.sentence not in decision.sentence
        ]
    else:
        others = [each.possible_explanations[0].question for each in unconfirmed[:1]]
    texts = (*others, *(reason.sentence for reason in reasons), *warnings)
    return tuple(text for text in dict.fromkeys(texts) if not decision.sentence.startswith(text))


def _checker_errors(reasons: Sequence[InconclusiveReason]) -> list[InconclusiveReason]:
    return [reason for reason in reasons if reason.code == CHECKER_ERROR]


def _checker_traceback(checked: Verdicts) -> tuple[str, ...]:
    errors = (verdict for verdict in checked.verdicts if isinstance(verdict, CheckerError))
    return next((cast(tuple[str, ...], error.details.get("traceback", ())) for error in errors), ())


def _is_ignored_outage(failure: Observed) -> bool:
    return failure.name == LIVENESS and failure.permission is not None


def _with_final_ignore_reason(crash: Crash, observed: Observed) -> Crash:
    """In a record, a crash that counts has no `excuse`."""
    return crash if observed.possible_explanations else replace(crash, excuse="")


def _with_responses(record: RunRecord, run: FinishedRun, checked: Verdicts) -> RunRecord:
    """Add the raw responses of a declared store: the ambiguous one that decides, or those of the counterexample."""
    for ambiguity in filter(None, (ambiguity_in_recovery(run), run.ambiguous_response)):
        if ambiguity.code == record.reason_code or ambiguity.explains_violation:
            return replace(record, doubts=(*record.doubts, "unclear-response"), responses=(ambiguity.exchange,))
    return replace(record, responses=responses_in_counterexamples(run, checked.verdicts))


def _doubts(run: FinishedRun, decision: Decision, interrupted: str, checked: Verdicts) -> Iterator[Doubt]:
    if run.is_overloaded:
        yield "overloaded"
    elif interrupted and not run.interrupted:  # Only the check was interrupted.
        yield "unchecked"
    if decision.grade == "unknown":
        yield from run.runtime.doubts
    if any(isinstance(verdict, CheckerError) for verdict in checked.verdicts):
        yield "checker-error"


def _ignored_failures(observed: Sequence[Observed], metrics: RunMetrics, *, has_violation: bool) -> Iterator[str]:
    """A warning for each failure that does not count. Before a violation, a broken invariant is a part of its trace."""
    for failure in observed:
        if failure.permission and (failure.is_crash or not has_violation):
            yield IGNORED_PREFIX + failure.permission.remark
    has_own_reason = metrics.finished.runtime.inconclusive_reason is not None  # such as a refused membership change
    if not (_runs_on_other_hosts(metrics.test, metrics.system) or has_own_reason):
        for lost in metrics.finished.summary.lost:
            yield f"{IGNORED_PREFIX}after a fault outside the fault model, {lost}"


def _runs_on_other_hosts(test: Test, system: System) -> bool:
    return test.remote is not None or system.cluster is not None


def _is_ignored(finding: Finding, metrics: RunMetrics) -> bool:
    """The system's invariants (monitors), and those over reported events, count only with `--fail-on all`."""
    is_monitor = any(monitor.name == finding.monitor for monitor in metrics.system.monitors)
    return metrics.test.fail_on != "all" and (is_monitor or bool(finding.events))


def _pass_message(sentence: str, metrics: RunMetrics) -> str:
    """The reason of the checkers, followed by what the run has tested."""
    tested = metrics.tested
    families = tested.families and f"faults: {tested.families}"
    succeeded = f"{tested.succeeded_after_warm_up:,} succeeded"
    if tested.warm_up_operations:
        succeeded += f" after a warm-up of {tested.warm_up_operations:,}"
    parts = (sentence, succeeded, tested.phrase, families, extent_of(metrics))
    return "; ".join(filter(None, parts))


def _notes(metrics: RunMetrics, live_checker: LiveChecker | None) -> tuple[str, ...]:
    """The remarks on a pass that the terminal shows even without `-v`."""
    errors = frequent_errors(metrics.after_warm_up)
    notes = (
        errors and f"errors: {errors}",
        live_checker.stopped if live_checker else "",
        metrics.finished.runtime.remark,
    )
    return tuple(filter(None, notes))


def _broken_invariant(findings: Sequence[Finding], run: FinishedRun) -> str:
    broken = (finding.monitor for finding in findings if not finding.is_ignored)
    return next((name for name in broken if name in (run.runtime.evaluated_invariants or ())), "")


def _unbroken_invariants(metrics: RunMetrics) -> tuple[str, ...]:
    broken = {finding.monitor for finding in metrics.finished.summary.findings}
    return tuple(name for name in metrics.finished.runtime.evaluated_invariants or () if name not in broken)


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
