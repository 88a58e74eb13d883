"""Finds a system that did not recover, in a run whose liveness check could not decide that.

A system with a `liveness` bound gets retries, and the runner records a violation if they fail for the whole bound. The
rules here read the history instead. They apply without a bound, or if the workload has no probes, and cannot tell a
dead system from a slow one. So their result is a failure that only a declaration excuses, and is otherwise unconfirmed.
"""

from collections import defaultdict
from typing import Final

from splitbrain.checkers.models.values import on_key
from splitbrain.checkers.stats import MIN_INVOCATIONS
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import PERMANENT
from splitbrain.reports.model.origin import LIVENESS
from splitbrain.support.lists import listed
from splitbrain.systems.traits import has_verified_declaration

from ..decision import Explanation, Observed
from .replica_reads import names_server
from .run_metrics import RunMetrics
from .unread_keys import failed_final_reads
from .writes import was_served

STOPPED_SERVING: Final = "stopped-serving"
UNREAD_KEYS: Final = "unread-keys"


def missed_recovery(run: RunMetrics) -> Observed | None:
    """Return the observation that the system, or one of its keys, was not served in the end."""
    summary = run.finished.summary
    is_checked_here = not (run.has_fixed_requests or summary.liveness.is_violated)
    was_possible = summary.healed_at is not None and summary.liveness_clients and not summary.lost
    if not (is_checked_here and was_possible) or run.finished.interrupted:
        return None
    if run.finished.ambiguous_response:  # The store may have served its clients. That question blocks a pass anyway.
        return None
    sentences = (
        (STOPPED_SERVING, last_failures(run)),
        (UNREAD_KEYS, failed_final_reads(run) or _unread_server(run)),
    )
    for code, sentence in sentences:
        if sentence:
            declaration = _declaration(run)
            remark = f"no recovery after the faults, which {declaration} permits"
            more_time = Explanation(code, sentence, remark, is_declared=True if declaration else None)
            return Observed(sentence, LIVENESS, explanations=(more_time,))
    return None


def last_failures(run: RunMetrics) -> str:
    """No operation succeeded after the heal, or none of the last of a type or key: a full disk still serves reads."""
    if run.finished.summary.liveness.met:
        return ""
    streaks: defaultdict[str, list[Operation]] = defaultdict(list)
    for op in run.operations:
        for kind in dict.fromkeys(("", f" {op.f}", f" {op.f}{on_key(op.key)}")):
            if was_served(op):
                streaks.pop(kind, None)
            else:
                streaks[kind].append(op)
    after_heal_count = sum(op.invoked >= run.faults_end for op in run.operations)
    for kind, streak in sorted(streaks.items(), key=lambda item: -len(item[1])):
        may_follow_fault = run.effective_faults and streak[-1].invoked < run.faults_end
        is_whole_ending = not kind and len(streak) >= after_heal_count > 0
        if is_whole_ending or (len(streak) >= MIN_INVOCATIONS and not may_follow_fault):
            advice = "see the server logs"
            if run.effective_faults and not has_verified_declaration(run.system):
                advice += "; if they need more time to recover, set `liveness`, or raise --timeout"
            return f"the system stopped serving{kind}: none of the last {len(streak):,} requests succeeded; {advice}"
    return ""


def _unread_server(run: RunMetrics) -> str:
    """Every final read of one server failed. Some workloads name the server in the input of such a read."""
    reads = [op for op in run.final_operations if names_server(op)]
    gone = {server for effect in run.finished.effects if effect.family in PERMANENT for server in effect.targets}
    unread = {str(op.input) for op in reads} - {op.input for op in reads if op.outcome == "ok"} - gone
    if not unread or run.finished.summary.liveness.met:
        return ""
    return f"no final read at {listed(sorted(unread))} succeeded: see the server logs"


def _declaration(run: RunMetrics) -> str:
    """The user's declaration that the system need not recover, or "". `splitbrain probe` has no bound either."""
    if run.test.beyond_tolerance:
        return "--beyond-tolerance"
    return "`liveness=None`" if run.system.fault_model.liveness is None and run.test.probe is None else ""
