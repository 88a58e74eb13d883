"""Plays a prepared test in its world, and collects all that the judges need."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from dataclasses import replace as replace_data

import msgspec

from splitbrain.checkers.advice.lints import lints
from splitbrain.errors import ContractError
from splitbrain.histories.event import Event, Invocation
from splitbrain.histories.history import History
from splitbrain.nemesis.affected_message import AffectedMessage
from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.support.interrupts import INTERRUPTS

from .checking.failed_programs import with_failed_programs
from .checking.finished_run import FinishedRun, RunnerSummary
from .checking.live_check import LiveChecker
from .definition.catalogue import TESTS, has_bundled_client
from .diagnosis.servers import with_contacts
from .run_writer import RunWriter
from .runner.main_loop import EventRecorder, Progress, drive, watch_of
from .runner.operation_times import narrowed
from .runner.preparation import PreparedRun
from .runner.run_record import unpromised, warnings_of
from .runner.runner import Runner
from .runtimes.kind import RuntimeConfig
from .runtimes.nested_loop import own_loop
from .storage.run_directory import CAPTURE, DATA


@dataclass(frozen=True)
class Timing:
    """The times that a test with fixed requests needs to repeat a run, and that the history lacks (nanoseconds).

    `due_at` is when each fault was injected or armed, by its number. `requested` is when each operation was given to
    its client, if the history has the client's own times. `first_final` is the number of the first final request.
    `chosen` are the faults that an aimed run or a walk has chosen, or all faults of a run that has drawn stalls.
    `timeouts` and `undone_at` are those of `RunnerSummary`. `aimed_at` are the servers that each fault has chosen.
    """

    due_at: Mapping[int, int] = field(default_factory=dict)
    requested: Mapping[int, int] = field(default_factory=dict)
    first_final: int | None = None
    chosen: tuple[Fault, ...] = ()
    timeouts: Mapping[int, int] = field(default_factory=dict)
    undone_at: Mapping[int, int] = field(default_factory=dict)
    aimed_at: Mapping[int, tuple[str, ...]] = field(default_factory=dict)
    affected_messages: Sequence[AffectedMessage] = ()

    def lasted(self, effect: Effect, end: int) -> int:
        """The `lasts` that repeats a fault. If the fault was never over, it lasts until `end`."""
        start, stop = effect.started or 0, end if effect.stopped is None else effect.stopped
        undone = self.undone_at.get(effect.unit, stop)
        return max(1, (undone if start < undone < stop else stop) - start)


@dataclass(frozen=True)
class ExecutedRun:
    """A run whose clients and servers have stopped: what happened, its warnings, and who watched."""

    played: FinishedRun
    events: Sequence[Event]
    warnings: tuple[str, ...]
    watch: LiveChecker | None
    timing: Timing


def execute_test(
    prepared: PreparedRun, keeper: RunWriter, progress: Callable[[Progress], None] | None, pcap: bool, keep_data: bool
) -> ExecutedRun:
    """Start the nodes, and let clients and faults go on until the end."""
    test, system, workload = prepared.test, prepared.system, prepared.workload
    say = progress or (lambda _: None)
    watched = bool(system.monitors) and prepared.kind.inspect is not None
    watch = watch_of(prepared, has_monitors=watched)
    with closing(EventRecorder(keeper.journal, watch)) as events:
        runner = Runner(test, system, workload, prepared.plan, events)

        def say_wait(waits: str) -> None:
            phase = "checking" if runner.done else "healing" if runner.has_begun else "starting"
            say(Progress(phase, 0, runner.operations, waits))

        say_wait("")
        setting = RuntimeConfig(
            test,
            system,
            prepared.deployment,
            logs=keeper.logs(),
            capture=keeper.path / CAPTURE if pcap and keeper.path else None,
            data=keeper.path / DATA if keep_data and keeper.path else None,
            trace=keeper.keeps,
            say=say_wait,
            plan=prepared.plan,
        )
        try:
            with own_loop(), prepared.kind.open(setting) as world:
                ending = drive(runner, world, watch, progress, prepared)
        except SystemExit:
            raise ContractError(f"the code of {test.system} called sys.exit") from None
    with INTERRUPTS.held():
        seen = world.record()
        history = History.from_events(narrowed(events.events, seen.spans))
        summary = replace_data(runner.summary, findings=(*runner.summary.findings, *seen.findings, *ending.findings))
        scripted = tuple(unit.fault for unit in summary.units)
        faults = (
            scripted
            if workload.script or prepared.plan.chooses_faults
            else _come_to(prepared, summary, bool(ending.interrupted))
        )
        planned = {fault.unit for fault in prepared.plan.faults}
        of_staller = tuple(fault for fault in scripted if fault.unit not in planned) if prepared.plan.stalls else ()
        if seen.servers is not None and seen.trace.transfers:
            seen = msgspec.structs.replace(seen, servers=with_contacts(seen.servers, history, seen.trace.transfers))
        played = FinishedRun(history, summary, faults + of_staller, seen, ending.interrupted, ending.is_overloaded)
        played = with_failed_programs(played) if test.workload == TESTS else played
        warnings = (
            *unpromised(system, prepared.deployment),
            *warnings_of(test, system, played, watch, watched),
            *lints(history, understood=has_bundled_client(test.system, system)),
        )
        invocations = (each for each in events.events if isinstance(each, Invocation)) if seen.spans else ()
        requested = {each.operation: each.time for each in invocations}
        chosen = scripted if prepared.plan.chooses_faults else of_staller and prepared.plan.faults + of_staller
        aimed_at = {unit.fault.unit: unit.nodes or unit.chosen for unit in summary.units}
        timing = Timing(
            summary.due_at,
            requested,
            summary.first_final,
            chosen,
            summary.timeouts,
            summary.undone_at,
            aimed_at,
            seen.affected_messages,
        )
    return ExecutedRun(played, events.events, warnings, watch, timing)


def _come_to(prepared: PreparedRun, summary: RunnerSummary, interrupted: bool) -> tuple[Fault, ...]:
    """The faults that are shown: those that the run came to, or all if a complete run came to none."""
    faults = prepared.plan.faults
    if interrupted:
        begun = {unit.fault.unit for unit in summary.units}
        return tuple(fault for fault in faults if fault.unit in begun)
    if prepared.test.schedule:
        return faults
    if prepared.kind.own_faults is not None:  # its plan is far longer than the run, and the faults begin in their order
        return faults[: max(1, len(summary.units))]
    reached = tuple(fault for fault in faults if fault.unit not in summary.left)
    return reached if reached or summary.healed_at is None else faults
