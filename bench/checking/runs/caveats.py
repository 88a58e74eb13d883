"""Lists what a passed run should have tested, but did not.

For example, if faults hit the leader but no other server took over, the run gets the caveat `no-failover`, with advice
on how to get longer faults. The generators below are sources of reach.py, so their caveats can make a command
inconclusive. Those of `caveats_of` only describe the run.

The user may write the faults (`test.schedule`), or a search or rerun may supply them (`test.plan`). Otherwise they come
from the seed.
"""

from collections.abc import Iterator, Sequence

from splitbrain.checkers.verdict import Verdict, caveats_in
from splitbrain.reports.formatting.text import duration, pluralize
from splitbrain.reports.model.caveat import Caveat
from splitbrain.reports.model.reason_codes import UNREAD_SERVERS
from splitbrain.systems.groups import is_declared_store, reports_roles
from splitbrain.systems.traits import has_verified_declaration, untested_parts

from ...definition.catalogue import bundled
from .missed_faults import scheduled_name, weakened_in_schedule
from .refused_moves import refused_move_caveats
from .replica_reads import reads_each_replica, unread_servers
from .run_metrics import RunMetrics, span_of
from .unread_keys import unread_keys


def caveats_of(run: RunMetrics, verdicts: Sequence[Verdict]) -> tuple[Caveat, ...]:
    """Return the caveats of a run that has passed. Runs store their codes, so do not reword those."""
    texts = {"fault-weakened": weakened_in_schedule(run)}
    if _is_whole(run):
        texts |= {"fewer-operations": _operations_left(run), "more-operations": _operations_exceeded(run)}
    if parts := " and ".join(untested_parts(run.system)):
        texts["unfinished-lab"] = f"not tested: {parts}; once written, remove each from UNFINISHED in the declaration"
    return (
        *(Caveat(code, text) for code, text in texts.items() if text),
        *(Caveat("unverified-writes", text) for text in caveats_in(verdicts)[:1]),
        *refused_move_caveats(run.finished),
    )


def failover(run: RunMetrics) -> Iterator[str | Caveat]:
    """A run had a chance if the leader was unavailable for longer than the declared `failover` time."""
    subject = "a failover"
    if run.tested.failovers:
        yield subject
    elif _is_whole(run) and (text := _no_failover(run)):
        declared = run.system.fault_model.failover
        had_chance = declared is not None and _longest_leader_fault(run) > declared
        yield Caveat("no-failover", text, subject=subject, chances=int(had_chance))


def final_reads(run: RunMetrics) -> Iterator[str | Caveat]:
    """A run had a chance if its workload has final requests."""
    if not _is_whole(run):
        return
    chances = int(bool(run.final_operations))
    subject = f"all final reads of the workload {run.test.workload}"
    text = unread_keys(run) or _failed_final_requests(run)
    if text or chances:
        yield Caveat("incomplete-final-reads", text, subject=subject, chances=chances) if text else subject
    if reads_each_replica(run):
        subject = "a final read at every server"
        text = unread_servers(run)
        yield Caveat(UNREAD_SERVERS, text, subject=subject, chances=chances) if text else subject


def selectors(run: RunMetrics) -> Iterator[str | Caveat]:
    """Each run is a chance for the selectors of the user's schedule, such as `role:primary`, to match a server."""
    if not run.test.schedule:
        return
    for unit in run.finished.summary.units:
        subject = f"the target of {scheduled_name(run, unit.fault)}"
        if not unit.unmatched:
            yield subject
            continue
        fault = unit.fault
        miss = f"fault {fault.unit} ({fault.family}) hit a random server, because none matched `{unit.unmatched}`"
        advice = _role_advice(run) if _lacks_roles(run) else "start it later, or name a server"
        yield Caveat("random-target", f"{miss}: {advice}", subject=subject, chances=1)


def leader_targets(run: RunMetrics) -> Iterator[str | Caveat]:
    """A random fault may well begin during an election, so there is a caveat only if all on the leader missed it."""
    subject = "the leader with a fault"
    units = [unit for unit in run.finished.summary.units if unit.fault.on == "leader"]
    database = run.system.database
    if run.leader_faults or not all(unit.unmatched for unit in units):
        yield subject
    elif units and not run.test.schedule and database is not None and not _lacks_roles(run):
        text = "each fault on the leader hit a random server, because none was the leader: try more seeds (--seeds 20)"
        yield Caveat("random-target", text, subject=subject, chances=int(reports_roles(database)))


def extent_of(run: RunMetrics) -> str:
    """The duration of the fault phase, and the cap on operations if the run reached it."""
    cap = run.test.operations
    extent = f"ran for {duration(run.faults_end - run.finished.summary.started_at)}"
    if not run.has_fixed_requests and run.invoked_count >= cap:
        return f"{extent}, until the limit of --operations {cap} (which excludes recovery checks and final reads)"
    return extent


def _is_whole(run: RunMetrics) -> bool:
    """Whether the run has a generated workload, and reached the end of fault injection."""
    return not run.has_fixed_requests and run.finished.summary.healed_at is not None


def _operations_left(run: RunMetrics) -> str:
    """Report that a run without --time (`open_ended`) ended before it reached the user's --operations."""
    test = run.test
    if not test.open_ended or run.invoked_count >= test.operations or test.plan or not test.has_explicit_operations:
        return ""
    progress = f"{run.invoked_count:,} of {test.operations:,} operations"
    success_times = (op.completed or 0 for op in run.operations if op.outcome == "ok" and op.invoked < run.faults_end)
    started_at = run.finished.summary.started_at
    # Find the limit that ended it. If the test `is_counted`, --operations has lifted the default time limit, and
    # `test.time` only limits how long the run may go without a success.
    if test.is_counted and run.faults_end - max(success_times, default=started_at) >= test.time:
        return f"the run ended after {progress}, because none succeeded for {duration(test.time)}: pass --time"
    if not test.is_counted and run.faults_end - started_at >= test.time:
        return f"the default time limit ended the run after {progress}: pass --time"
    return f"the fault phase ended after {progress}: pass --time for a longer run"


def _operations_exceeded(run: RunMetrics) -> str:
    """Report that a search, which chose faults during the run, went beyond the user's --operations."""
    test = run.test
    if not (test.plan and test.plan.chooses_faults and test.has_explicit_operations):
        return ""
    if run.invoked_count <= test.operations:
        return ""
    return (
        f"the run had {run.invoked_count:,} operations: --operations {test.operations} does not limit crash-point "
        "injection or walks, but --time does"
    )


def _no_failover(run: RunMetrics) -> str:
    test = run.test
    fault_model = run.system.fault_model
    counts = run.tested
    if not counts.expects_failover:
        return ""
    if test.probe is not None and counts.failovers == 0:  # `splitbrain probe`, whose only fault is the user's command
        leader = ", ".join(run.leaders.at(run.faults_end))
        advice = (
            f"to test a failover, make the command keep {leader} down for longer than the cluster takes to replace it"
        )
        return f"no failover was tested: {advice}"
    # The other strategies need no leader, or guess it from the traffic.
    has_random_faults = not test.schedule and not (test.plan and (test.plan.chooses_faults or test.plan.hint))
    if has_random_faults and _lacks_roles(run) and counts.episodes:  # `episodes` counts the faults that had an effect.
        return f"no fault targeted a leader: {_role_advice(run)}"

    # A failover is missed if faults hit a leader and none took over. `fault_model.failover` is the time that one takes,
    # or None if it is unknown.
    if not counts.failover_missed:
        return ""
    if test.schedule:
        advice = "lengthen the faults in the schedule"
    elif run.system.cluster is not None:
        advice = "raise fault_time in the cluster file, and --time"
    elif fault_model.failover is None and not bundled(test.system):
        advice = "set the system's `failover` time, and try other seeds (--seeds 20)"
    elif test.open_ended or not fault_model.foreign:  # `foreign` servers are external programs.
        advice = "try more seeds for longer faults (--seeds 20)"
    else:
        advice = "omit --time so that the run waits for a failover"
    longest = duration(_longest_leader_fault(run))
    return f"no failover was tested, although the leader was unavailable for up to {longest}: {advice}"


def _longest_leader_fault(run: RunMetrics) -> int:
    spans = (span_of(effect, run.faults_end) for effect in run.leader_faults)
    return max((stop - start for start, stop in spans), default=0)


def _role_advice(run: RunMetrics) -> str:
    if is_declared_store(run.system.database):
        return "pass `status` and `leader` to the client, or `failover=0` to store() if there is no leader"
    return "define `role` in the adapter (`leads` in a service), or set `failover` to 0 if there is no leader"


def _failed_final_requests(run: RunMetrics) -> str:
    """Return the caveat for final requests that never succeeded, or ""."""
    final = run.final_operations
    requests = {(op.f, op.key, op.input) for op in final}
    unsuccessful = requests - {(op.f, op.key, op.input) for op in final if op.outcome == "ok"}
    if not unsuccessful:
        return ""
    share = f"{len(unsuccessful):,} of {pluralize(len(requests), 'final request')}"
    return f"{share} did not succeed, so a lost write may have gone unnoticed"


def _lacks_roles(run: RunMetrics) -> bool:
    """Whether the user's own adapter starts several servers, and their leader was neither reported nor inferred."""
    test, system = run.test, run.system
    is_users_adapter = system.cluster is None and not has_verified_declaration(system) and not bundled(test.system)
    if system.database is None or not is_users_adapter or run.leaders.failovers is not None:
        return False
    return test.servers > 1 and system.fault_model.failover != 0 and not reports_roles(system.database)
