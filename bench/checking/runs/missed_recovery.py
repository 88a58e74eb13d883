"""Finds a system that did not recover, in a run whose liveness check could not decide that.

A system with a `liveness` bound gets retries, and the runner records a violation if they fail for the whole bound. The
rules here read the history instead. They apply without a bound, or if the workload has no probes, and cannot tell a
dead system from a slow one. So their result is a failure that only a declaration excuses, and is otherwise unconfirmed.
"""

from collections import defaultdict
from itertools import takewhile
from typing import Final

from splitbrain.checkers.stats import MIN_INVOCATIONS
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import PERMANENT
from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.model.origin import LIVENESS
from splitbrain.support.lists import listed
from splitbrain.systems.traits import has_verified_declaration

from ..decision import Explanation, Observed
from .replica_reads import names_server
from .run_metrics import RunMetrics
from .unread_keys import failed_final_reads
from .writes import was_served

STOPPED_SERVING: Final = "stopped-serving"
PARTLY_STOPPED_SERVING: Final = "partly-stopped-serving"
UNREAD_KEYS: Final = "unread-keys"


def missed_recovery(run: RunMetrics) -> Observed | None:
    """Return the observation that the system, one of its keys or one of its clients was not served in the end."""
    summary = run.finished.summary
    is_checked_here = not (run.has_fixed_requests or summary.liveness.is_violated)
    was_possible = summary.healed_at is not None and summary.liveness_clients and not summary.lost
    if not (is_checked_here and was_possible) or run.finished.interrupted:
        return None
    if run.finished.ambiguous_response:  # The store may have served its clients. That question blocks a pass anyway.
        return None
    # If the probes have passed, the faults explain an earlier streak of errors.
    has_recovered = summary.liveness.met and run.effective_faults
    sentences = (
        (STOPPED_SERVING, stopped_serving(run)),
        (UNREAD_KEYS, failed_final_reads(run) or _unread_server(run)),
        (PARTLY_STOPPED_SERVING, "" if has_recovered else stopped_serving_one_kind(run)),
        (PARTLY_STOPPED_SERVING, "" if summary.liveness.met else _unserved_client(run)),
    )
    for code, sentence in sentences:
        if sentence:
            declaration = _declaration(run)
            remark = f"no recovery after the faults, which {declaration} permits"
            more_time = Explanation(code, sentence, remark, is_declared=True if declaration else None)
            return Observed(sentence, LIVENESS, explanations=(more_time,))
    return None


def stopped_serving(run: RunMetrics) -> str:
    """No operation succeeded after the heal. In a run without faults, the last operations before it count too."""
    before_heal = [op for op in run.operations if op.invoked < run.faults_end]
    final_ops = run.operations[len(before_heal) :]
    if not final_ops and not run.effective_faults:
        final_ops = before_heal[-MIN_INVOCATIONS:]
    if not final_ops or any(op.outcome == "ok" for op in final_ops):
        return ""
    unserved_count = sum(1 for _ in takewhile(lambda op: op.outcome != "ok", reversed(run.operations)))
    advice = "see the server logs"
    if run.effective_faults and not has_verified_declaration(run.system):
        advice += "; if they need more time to recover, set `liveness`, or raise --timeout"
    return (
        f"the system stopped serving, and none of the last {pluralize(unserved_count, 'operation')} succeeded: {advice}"
    )


def stopped_serving_one_kind(run: RunMetrics) -> str:
    """The system stopped serving one type of operation, on all keys or on one key.

    Other operations would hide this: a store whose disk is full keeps serving reads.
    """
    # The unserved operations since the last served one, under keys such as ("write", "") and ("write", " on key x").
    unserved: defaultdict[tuple[str, str], list[Operation]] = defaultdict(list)
    for op in run.operations:
        groups = [(op.f, "")]
        if op.key is not None:
            groups.append((op.f, f" on key {op.key}"))
        for group in groups:
            if was_served(op):
                unserved.pop(group, None)
            else:
                unserved[group].append(op)

    # Report the longest streak. Faults may explain one that ended before the heal.
    for (f, on_key), streak in sorted(unserved.items(), key=lambda item: (-len(item[1]), item[0])):
        if len(streak) >= MIN_INVOCATIONS and (not run.effective_faults or streak[-1].invoked >= run.faults_end):
            return f"the system stopped serving {f}{on_key}: none of the last {len(streak):,} succeeded; see its logs"
    return ""


def _unread_server(run: RunMetrics) -> str:
    """Every final read of one server failed. Some workloads name the server in the input of such a read."""
    reads = [op for op in run.final_operations if names_server(op)]
    gone = {server for effect in run.finished.effects if effect.family in PERMANENT for server in effect.targets}
    unread = {str(op.input) for op in reads} - {op.input for op in reads if op.outcome == "ok"} - gone
    if not unread or run.finished.summary.liveness.met:
        return ""
    return f"no final read at {listed(sorted(unread))} succeeded: see the server logs"


def _unserved_client(run: RunMetrics) -> str:
    """All requests of a client failed after the heal, even while others were served. Its server may be stuck."""
    after_heal = [op for op in run.operations if op.invoked >= run.faults_end]
    first_success = min((op.completed or 0 for op in after_heal if op.outcome == "ok"), default=None)
    if first_success is None:
        return ""
    bound = 0 if _declaration(run) else run.system.fault_model.liveness or 0
    for thread in run.finished.summary.liveness_clients:
        attempts = [op for op in after_heal if op.node == f"c{thread}"]
        if len(attempts) < 2 or any(map(was_served, attempts)):
            continue
        last = attempts[-1]
        if last.invoked > first_success and (last.completed or 0) - run.faults_end >= bound:
            failures = f"none of its last {len(attempts):,} operations succeeded"
            return f"the system stopped serving client c{thread}: {failures}; see the server logs"
    return ""


def _declaration(run: RunMetrics) -> str:
    """The user's declaration that the system need not recover, or "". `splitbrain probe` has no bound either."""
    if run.test.beyond_tolerance:
        return "--beyond-tolerance"
    return "`liveness=None`" if run.system.fault_model.liveness is None and run.test.probe is None else ""
