"""Steps 2 and 3 of a run: executes a prepared test in its runtime, and collects the input of the checks."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from dataclasses import replace as replace_data

import msgspec

from splitbrain.checkers.advice.lints import lints
from splitbrain.errors import ContractError
from splitbrain.histories.event import Event, Invocation, SlowInvocation
from splitbrain.histories.history import History
from splitbrain.nemesis.affected_message import AffectedMessage
from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.support.interrupts import INTERRUPTS

from ..checking.runs.failed_programs import with_failed_programs
from ..checking.runs.finished_run import FinishedRun, RunnerSummary
from ..checking.runs.live_check import LiveChecker
from ..definition.catalogue import TESTS, has_bundled_client
from ..definition.recorded_walk import WalkRecord
from ..diagnosis.servers import with_contacts
from ..runner.main_loop import EventRecorder, drive, live_checker_for
from ..runner.operation_times import narrowed
from ..runner.prepared_run import PreparedRun
from ..runner.progress import Progress
from ..runner.run_record import warnings_of
from ..runner.runner import Runner
from ..runtimes.kind import RuntimeConfig
from ..runtimes.nested_loop import own_loop
from ..storage.run_directory import CAPTURE, DATA
from .run_writer import RunWriter
from .slow_run import SlowRunWatcher


@dataclass(frozen=True)
class Timing:
    """The data beyond the history that is needed to reproduce a run with fixed requests. Times are in nanoseconds.

    Attributes:
        due_at: When each fault was injected or armed, by unit (fault id).
        requested: When each operation was assigned to its client, if the history has the clients' own times.
        first_final: The number of the first final request.
        first_final_write: The number of the first liveness probe after the final requests.
        chosen: The faults that a crash-point run or a walk chose, or all faults of a run with thread suspension.
        timeouts: The timeout of each operation that has its own, if it exceeded that or the test's.
        undone_at: When the runner ended each fault, by unit.
        aimed_at: The servers that each fault targeted, by unit.
        pauses: The pause of each slow transaction, by operation.
        walk: What a walk has done.
        closing_faults: The faults of the ending.
        first_start: The time that the servers needed for their first start.
    """

    due_at: Mapping[int, int] = field(default_factory=dict)
    requested: Mapping[int, int] = field(default_factory=dict)
    first_final: int | None = None
    first_final_write: int | None = None
    chosen: tuple[Fault, ...] = ()
    timeouts: Mapping[int, int] = field(default_factory=dict)
    undone_at: Mapping[int, int] = field(default_factory=dict)
    aimed_at: Mapping[int, tuple[str, ...]] = field(default_factory=dict)
    affected_messages: Sequence[AffectedMessage] = ()
    pauses: Mapping[int, int] = field(default_factory=dict)
    walk: WalkRecord | None = None
    closing_faults: tuple[Fault, ...] = ()
    first_start: int = 0

    def lasted(self, effect: Effect, end: int) -> int:
        """Return the `Fault.lasts` that reproduces an effect. A fault that never ended lasts until `end`."""
        # A kill's effect stops only once its server is ready again. The fault itself was undone earlier.
        start, stop = effect.started or 0, end if effect.stopped is None else effect.stopped
        undone = self.undone_at.get(effect.unit, stop)
        return max(1, (undone if start < undone < stop else stop) - start)


@dataclass(frozen=True)
class ExecutedRun:
    """A run whose clients and servers have stopped, before its final check."""

    finished: FinishedRun
    events: Sequence[Event]
    warnings: tuple[str, ...]
    live_checker: LiveChecker | None
    timing: Timing


def execute_test(
    prepared: PreparedRun, writer: RunWriter, progress: Callable[[Progress], None] | None, pcap: bool, keep_data: bool
) -> ExecutedRun:
    """Start the nodes, and drive the clients through the faults and the recovery."""
    test = prepared.test
    system = prepared.system
    on_progress = progress or (lambda _: None)
    # Monitors check invariants on node objects, which only a mode with `inspect` exposes.
    has_monitors = bool(system.monitors) and prepared.kind.inspect is not None
    live_checker = live_checker_for(prepared, has_monitors=has_monitors)
    with closing(EventRecorder(writer.journal, live_checker)) as events:
        runner = Runner(prepared, events)

        def report_wait(waiting_for: str) -> None:
            if runner.done or runner.has_final_state:
                phase = "checking"
            elif runner.has_begun:
                phase = "healing"
            else:
                phase = "starting"
            on_progress(Progress(phase, 0, runner.operations, waiting_for))

        report_wait("")
        config = RuntimeConfig(
            test,
            system,
            prepared.deployment,
            logs=writer.logs(),
            capture=writer.path / CAPTURE if pcap and writer.path else None,
            data=writer.path / DATA if keep_data and writer.path else None,
            trace=writer.is_enabled,
            on_progress=report_wait,
            plan=prepared.plan,
        )
        try:
            # `own_loop` hides an asyncio loop that is already running, as in a notebook.
            with (
                own_loop(),
                SlowRunWatcher(prepared, runner) as watcher,
                prepared.kind.open(config) as runtime,
                watcher.sampling(runtime),
            ):
                ending = drive(runner, runtime, live_checker, progress, prepared)
        except SystemExit:
            raise ContractError(f"the code of {test.system} called sys.exit") from None
    with INTERRUPTS.deferred():
        recorded = runtime.record()
        # `spans` are the operations' times as the clients measured them, which are tighter than the runner's.
        history = History.from_events(narrowed(events.events, recorded.spans))
        summary = runner.summary
        summary = replace_data(summary, findings=(*summary.findings, *recorded.findings, *ending.findings))
        if recorded.unfinished_operation and not summary.liveness.is_violated:
            summary = replace_data(summary, liveness=recorded.unfinished_operation)
        reported_faults, chosen_faults = _faults_of(prepared, summary, bool(ending.interrupted))
        if recorded.servers is not None:
            servers = msgspec.structs.replace(recorded.servers, groups=dict(prepared.groups))
            if recorded.trace.transfers:  # Infer each operation's server from the traffic.
                servers = with_contacts(servers, history, recorded.trace.transfers)
            recorded = msgspec.structs.replace(recorded, servers=servers)
        finished = FinishedRun(history, summary, reported_faults, recorded, ending.interrupted, ending.is_overloaded)
        if test.workload == TESTS:  # The operations are an application's own test programs.
            finished = with_failed_programs(finished)
        timing = _timing_of(finished, events.events, chosen_faults, runtime.first_start)
        warnings = (
            *warnings_of(test, system, finished, live_checker, has_monitors),
            *lints(history, trust_outcomes=has_bundled_client(test.system, system), paused=timing.pauses),
        )
    return ExecutedRun(finished, events.events, warnings, live_checker, timing)


def _timing_of(
    finished: FinishedRun, events: Sequence[Event], chosen_faults: tuple[Fault, ...], first_start: int
) -> Timing:
    summary = finished.summary
    requested_at = {}
    if finished.runtime.spans:
        requested_at = {event.operation: event.time for event in events if isinstance(event, Invocation)}
    return Timing(
        due_at=summary.due_at,
        requested=requested_at,
        first_final=summary.first_final,
        first_final_write=summary.first_final_write,
        chosen=chosen_faults,
        timeouts=summary.timeouts,
        undone_at=summary.undone_at,
        aimed_at={unit.fault.unit: unit.nodes or unit.chosen for unit in summary.units},
        affected_messages=finished.runtime.affected_messages,
        pauses={event.operation: event.pause for event in events if isinstance(event, SlowInvocation)},
        walk=summary.walk,
        closing_faults=tuple(unit.fault for unit in summary.units if unit.fault.after_heal),
        first_start=first_start,
    )


def _faults_of(
    prepared: PreparedRun, summary: RunnerSummary, interrupted: bool
) -> tuple[tuple[Fault, ...], tuple[Fault, ...]]:
    """Return the faults to report, and those for `Timing.chosen`."""
    plan = prepared.plan
    started = tuple(unit.fault for unit in summary.units)
    planned_units = {fault.unit for fault in plan.faults}
    # Thread suspensions and the faults of the ending are chosen during the run, so the plan lacks them.
    unplanned = tuple(fault for fault in started if fault.unit not in planned_units)
    if plan.chooses_faults:  # crash-point injection or a walk
        return started, tuple(fault for fault in started if not fault.after_heal)
    stalls = tuple(fault for fault in unplanned if not fault.after_heal) if plan.stalls else ()
    chosen = plan.faults + stalls if stalls else ()
    if prepared.workload.script:
        return started, chosen
    closing = tuple(fault for fault in unplanned if fault.after_heal)
    return _reached_faults(prepared, summary, interrupted) + stalls + closing, chosen


def _reached_faults(prepared: PreparedRun, summary: RunnerSummary, interrupted: bool) -> tuple[Fault, ...]:
    """Return the planned faults that the run reached.

    A complete run reports all its faults if they were handwritten, or if it reached none.
    """
    faults = prepared.plan.faults
    if interrupted:
        started_units = {unit.fault.unit for unit in summary.units}
        return tuple(fault for fault in faults if fault.unit in started_units)
    if prepared.test.schedule:
        return faults
    if prepared.kind.fault_planner is not None:  # Its plan is far longer than the run, and its faults start in order.
        return faults[: max(1, len(summary.units))]
    reached = tuple(fault for fault in faults if fault.unit not in summary.unreached_faults)
    return reached if reached or summary.healed_at is None else faults
