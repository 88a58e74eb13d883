"""Finds the reasons why a run without violations tested too little to pass.

For example, a system that refuses every request never returns a wrong result. Such a run is "vacuous": the clients
achieved too little. A run whose faults hit nothing is "inert". Most rules are functions in `RULES`, at the end of this
file. Each returns a message if the problem in its docstring applies, and otherwise "".

The *heal* is the end of fault injection, at the time `run.faults_end`. `run.operations` excludes the warm-up,
`run.active` holds the intervals with an active fault, and `run.tested` has counters. An *application* is a set of
interdependent services, such as those of a compose file.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.models.values import on_key
from splitbrain.checkers.stats import MIN_INVOCATIONS
from splitbrain.histories.history import History
from splitbrain.nemesis.effects import none_had_effect
from splitbrain.nemesis.family import OPERATIONS
from splitbrain.nemesis.fault import Effect, Fault, Trigger
from splitbrain.reports.formatting.text import duration, pluralize
from splitbrain.reports.metrics.fault_phase import SLICE_COUNT, count_by_slice, without_slow_starts
from splitbrain.reports.model.pass_rule import UNTESTED_FAULTS
from splitbrain.reports.model.reason_codes import UNREAD_SERVERS, UNSERVED_REQUEST, InconclusiveReason
from splitbrain.reports.model.record import Grade
from splitbrain.systems.traits import has_compound_operations, has_verified_declaration, serves_during_faults

from ...definition.recorded_walk import is_reduced
from .fault_coverage import is_any_tested
from .missed_faults import refusal_advice
from .missed_recovery import STOPPED_SERVING, UNREAD_KEYS, last_failures
from .replica_reads import too_few_readers
from .run_metrics import RunMetrics, span_of
from .unread_keys import requires_final_reads, unread_keys
from .unserved_majority import unserved_majority
from .writes import acknowledged_writes, was_served

TRY_OTHER_SEEDS: Final = "; try other seeds (--seeds 20)"
"""Advice for a single run, which is left out where many seeds are run."""
UNTESTED: Final = (
    "no fault was tested ({families}): no operation succeeded while a fault was active, and no value written before a "
    "fault was read after it" + TRY_OTHER_SEEDS
)
NO_SPLIT_BRAIN: Final = (
    "no operation succeeded during a fault ({families}), so the partitions could not show a split brain"
    + TRY_OTHER_SEEDS
)
NO_STALL: Final = "no thread was suspended: the servers are single-threaded, or no thread reached a planned location"
MIN_APPLICATION_SUCCESSES: Final = 5
"""The number of successes that an application needs before the heal, if most of its operations fail."""


def inconclusive_reasons(run: RunMetrics) -> list[InconclusiveReason]:
    """Return the reasons why the run tested too little, the most basic first."""
    # The faults of the ending are tested by design, so the random ones may have missed.
    has_ending = not run.test.schedule and any(effect.count for effect in run.after_heal)
    has_tested_fault = has_ending and run.finished.summary.liveness.met
    reasons = [reason for reason in _reasons(run) if not (has_tested_fault and reason.code in UNTESTED_FAULTS)]
    if run.finished.summary.healed_at is not None and not run.has_fixed_requests and (sentence := no_upgrade(run)):
        reasons.append(InconclusiveReason(sentence, "no-fault-effect", "inert"))
    if reasons and reasons[0].grade == "vacuous" and (outage := unserved_majority(run)):
        # The system itself was unavailable, so a longer test would not help.
        reasons.insert(0, InconclusiveReason(outage.sentence, "majority-unavailable", "vacuous"))
    return reasons


def ineffective_faults_reason(
    history: History,
    plan: Sequence[Fault],
    effects: Sequence[Effect],
    healed_at: int | None = None,
    slow_starts: Sequence[tuple[int, int]] = (),
) -> InconclusiveReason | None:
    """Return a reason if the faults had no effect or almost nothing succeeded under them, and otherwise None.

    `healed_at` is when all faults had ended (nanoseconds). These rules also apply to tests with fixed requests.
    """
    if none_had_effect(plan, effects):
        planned = "1 fault was planned, but it" if len(plan) == 1 else f"{len(plan)} faults were planned, but none"
        # `downgraded` says how a fault was weakened to stay within the fault model.
        reason = next((f": {effect.downgraded}" for effect in effects if effect.downgraded), "")
        refusals = (f": {effect.detail}" for effect in effects if effect.family in OPERATIONS and effect.detail)
        reason = reason or next(refusals, "") or next(map(_unreached_point_advice, filter(_waits_for_point, plan)), "")
        sentence = f"{planned} had {'no' if len(plan) == 1 else 'an'} effect{reason}"
        return InconclusiveReason(sentence, "no-fault-effect", "inert")

    # Divide the fault phase into equal time slices. A tenth of those with an operation must have a success.
    under_faults = count_by_slice(history, effects, healed_at, slow_starts)
    if under_faults is None or not under_faults.is_barely_served:
        return None
    sentence = (
        f"too few operations succeeded under faults ({sum(under_faults.succeeded):,} of {sum(under_faults.invoked):,}, "
        f"in {under_faults.served_slices} of {SLICE_COUNT} time slices)"
    )
    return InconclusiveReason(sentence, "few-successes-under-faults", "vacuous")


def _reasons(run: RunMetrics) -> Iterator[InconclusiveReason]:
    finished = run.finished
    healed_at = finished.summary.healed_at
    must_serve = serves_during_faults(run.system.fault_model)
    must_serve_until = healed_at if must_serve else None  # None disables the rule on success under faults.
    fault_reason = ineffective_faults_reason(
        finished.history, finished.faults, finished.effects, must_serve_until, finished.summary.slow_starts
    )
    if fault_reason:
        advice = refusal_advice(run) if none_had_effect(finished.faults, finished.effects) else ()
        yield replace(fault_reason, sentence="; ".join((fault_reason.sentence, *advice)))
    if sentence := unserved_request(run):
        yield InconclusiveReason(sentence, UNSERVED_REQUEST, "vacuous")
    if healed_at is None or run.has_fixed_requests:
        return
    # The test asked for thread suspensions ("stalls"), but none occurred.
    if not finished.faults and (run.test.faults == "stall" or (run.test.plan and run.test.plan.stalls)):
        yield InconclusiveReason(NO_STALL, "no-thread-suspended", "inert")
    rules = RULES if must_serve else RECOVERY_RULES
    for grade, code, rule in rules:
        if sentence := rule(run):
            yield InconclusiveReason(sentence, code, grade)


def _waits_for_point(fault: Fault) -> bool:
    return isinstance(fault.at, Trigger) and fault.at.moment == "point"


def _unreached_point_advice(fault: Fault) -> str:
    assert isinstance(fault.at, Trigger)
    return (
        f": no server reached the point {fault.at.type!r}; if a fix has removed this step, "
        "remove this test and search again with --until-failure"
    )


def unserved_request(run: RunMetrics) -> str:
    """A test without faults has an explicit request that was not served. A request without a time may be retried."""
    test = run.test
    if not is_reduced(test) or test.trace or run.finished.faults:
        return ""
    timeouts = run.finished.summary.timeouts
    timed = [op for op in run.operations if op.invoked < run.faults_end]
    last_attempts = {(op.f, op.key, op.input): op for op in run.operations if op.invoked >= run.faults_end}
    for op in (*timed, *last_attempts.values()):
        was_abandoned = timeouts.get(op.index, test.timeout) < test.timeout  # The request has a short `timeout`.
        if not (was_served(op) or was_abandoned):
            return f"a {op.f}{on_key(op.key)} was not served, even without faults: {op.error or 'no response'}"
    return ""


def no_write(run: RunMetrics) -> str:
    """No write was acknowledged in the whole run."""
    # `tested.writes` counts the writes before the heal, and `run.writes` lists later ones too. Both are None if the
    # workload's writes cannot be identified.
    if run.tested.writes != 0 or run.writes:
        return ""
    how = "" if run.test.probe else ", with --faults none"
    return f"no write was acknowledged: check that the system accepts writes{how}"


def no_write_before_recovery(run: RunMetrics) -> str:
    """No write was acknowledged before the heal, so no fault could have lost one."""
    if run.tested.writes != 0:
        return ""
    before_heal = [op for op in run.operations if op.invoked < run.faults_end]
    count_text = pluralize(len(before_heal), "operation")
    advice = "give the run more --time"
    if before_heal and all(op.outcome == "fail" for op in before_heal) and not has_verified_declaration(run.system):
        advice = f"all were refused; if the system starts slowly, let its adapter wait with `ready`, or {advice}"
    since = ", not counting the warm-up" if run.finished.summary.has_extra_warm_up else ""
    return f"no write was acknowledged before the faults ended ({count_text} until then{since}): {advice}"


def few_successes(run: RunMetrics) -> str:
    """Less than a tenth of the operations succeeded before the heal."""
    operations = without_slow_starts(run.operations, run.finished.summary.slow_starts)
    before_heal = [op for op in operations if op.invoked < run.faults_end]
    succeeded = sum(op.outcome == "ok" for op in before_heal)
    if len(before_heal) < MIN_INVOCATIONS or 10 * succeeded >= len(before_heal):
        return ""
    advice = "try other seeds, fewer --faults, or a longer --timeout" if run.effective_faults else "see the server logs"
    if run.effective_faults and run.test.probe:
        advice = "try a longer --after or --timeout"
    return f"only {succeeded:,} of {len(before_heal):,} operations succeeded before the final requests: {advice}"


def little_work(run: RunMetrics) -> str:
    """`few_successes` for an application. A long outage may refuse most operations, but some work must be at stake."""
    succeeded = sum(op.outcome == "ok" and op.invoked < run.faults_end for op in run.operations)
    return few_successes(run) if succeeded < MIN_APPLICATION_SUCCESSES or not run.effective_faults else ""


def no_final_read(run: RunMetrics) -> str:
    """A written key was not read after the faults, although the system promises to recover."""
    return unread_keys(run) if requires_final_reads(run) else ""


def no_operation_under_faults(run: RunMetrics) -> str:
    """All faults fell between the operations."""
    if not run.effective_faults or any(map(run.active.overlaps, run.operations)):
        return ""
    faults = f"{pluralize(len(run.effective_faults), 'fault')} in {duration(run.active.length)}"
    advice = "let faults last longer, or let clients send more operations (--rate)"
    return f"no operation ran while a fault was active ({faults}): {advice}"


def no_upgrade(run: RunMetrics) -> str:
    """The test asks for an upgrade, but no server ran the new version."""
    if not run.test.upgrade or any(effect.family == "upgrade" for effect in run.effective_faults):
        return ""
    return "no server was upgraded: increase --time, or inject fewer faults"


def no_fault_tested(run: RunMetrics) -> str:
    """No operation succeeded during a fault, and no write from before a fault's end was read after it.

    The writes of the warm-up count too. fault_coverage.py has the details.
    """
    if not run.effective_faults:
        return ""
    spans = [span_of(effect, run.faults_end) for effect in run.effective_faults]
    # A schedule's faults after the heal count too, unless the earlier ones have turned clients away.
    if not run.active.has_unsuccessful(run.operations):
        spans += [span_of(effect, run.finished.summary.ended_at) for effect in run.after_heal if effect.count]
    operations = run.finished.history.operations
    succeeded = [op for op in operations if op.outcome == "ok"]
    starts = [start for start, _ in spans] if has_compound_operations(run.system.fault_model) else []
    if any(op.invoked < start < (op.completed or 0) for start in starts for op in succeeded):
        return ""  # An application's operation may be a whole test, so it is enough that it survived a fault.
    # A fault during the first startup precedes the history, so any success shows that the server recovered from it.
    if succeeded and any(unit.fault.in_first_start for unit in run.finished.summary.units):
        return ""
    if is_any_tested(spans, succeeded, acknowledged_writes(operations, run.workload.checkers)):
        return ""
    return UNTESTED.format(families=run.tested.families)


def no_chance_of_split_brain(run: RunMetrics) -> str:
    """Several servers were partitioned, and clients tried but never succeeded during the faults."""
    # `episodes` has the fault types that had an effect.
    could_split = "partition" in run.tested.episodes and run.test.servers > 1
    has_served = run.tested.succeeded_during_faults or run.tested.succeeded_after_crashes
    if could_split and not has_served and run.active.has_unsuccessful(run.operations):
        return NO_SPLIT_BRAIN.format(families=run.tested.families)
    return ""


RULES: Final[Sequence[tuple[Grade, str, Callable[[RunMetrics], str]]]] = (
    ("vacuous", "no-write", no_write),
    ("vacuous", "no-write-before-recovery", no_write_before_recovery),
    ("vacuous", "few-successes", few_successes),
    ("vacuous", STOPPED_SERVING, last_failures),
    ("vacuous", UNREAD_KEYS, no_final_read),
    ("vacuous", UNREAD_SERVERS, too_few_readers),
    ("inert", "no-operation-under-faults", no_operation_under_faults),
    ("vacuous", "no-fault-tested", no_fault_tested),
    ("vacuous", "no-partition-tested", no_chance_of_split_brain),
)
"""The rules as (grade, code, function). A function returns its reason or ""."""
RECOVERY_RULES: Final[Sequence[tuple[Grade, str, Callable[[RunMetrics], str]]]] = (
    ("vacuous", "no-write", no_write),
    ("vacuous", "no-write-before-recovery", no_write_before_recovery),
    ("vacuous", "few-successes", little_work),
    ("vacuous", STOPPED_SERVING, last_failures),
    ("vacuous", UNREAD_KEYS, no_final_read),
    ("vacuous", "no-fault-tested", no_fault_tested),
)
"""The rules for a system that need not serve during faults, such as an application whose only database is away."""
