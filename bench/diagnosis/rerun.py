"""Repeats a simulated run, with all steps recorded or with other faults and delays, to find the cause of a failure."""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, closing, suppress
from dataclasses import dataclass, replace
from math import inf
from typing import TYPE_CHECKING

from msgspec import structs

from splitbrain.errors import ContractError
from splitbrain.histories.event import Event
from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Fault

from ..checking.finished_run import FinishedRun, RunnerSummary
from ..checking.live_check import LiveChecker
from ..runner.main_loop import EventRecorder, drive, watch_of
from ..runner.operation_times import narrowed
from ..runner.preparation import PreparedRun
from ..runner.runner import Runner
from ..runtimes.kind import RuntimeConfig
from ..runtimes.nested_loop import own_loop
from ..runtimes.runtime import InspectedRuntime, RuntimeRecord
from .divergence import RunObservation, divergence

if TYPE_CHECKING:
    from ..runtimes.tracer.lines.recorder import LineRecording


@dataclass(frozen=True)
class Noise:
    """From a time on (nanoseconds), chance decides anew: how long messages and syncs take, and what nodes draw."""

    since: int
    seed: int


def observed(
    prepared: PreparedRun,
    watch: LiveChecker | None,
    waited: Callable[[], None],
    windows: Sequence[tuple[float, float]] = ((0, inf),),
    ended: Callable[[InspectedRuntime], None] = lambda _: None,
) -> tuple[InspectedRuntime, RunnerSummary]:
    """Repeat the very same run, with every step recorded. `waited` is called now and then, and may raise to end it.

    State changes are recorded only within the `windows` of time (nanoseconds). `ended` sees the nodes in the end.
    """
    with closing(EventRecorder(None, watch)) as events, own_loop(), _world(prepared, observed=True) as world:
        world.observe_states(windows, waited)
        runner = Runner(prepared.test, prepared.system, prepared.workload, prepared.plan, events)
        if drive(runner, world, watch, lambda _: waited(), prepared).interrupted:
            raise KeyboardInterrupt  # which alone ends a simulation early
        ended(world)
        return world, runner.summary


def repeat_differences(prepared: PreparedRun, played: FinishedRun) -> list[str]:
    """Repeat a run in a world that cannot be inspected. Returns sentences on how the repeat differs, if it does."""
    observed_first = RunObservation(
        played.history.operations, played.world.trace.calls()
    )  # The repeat may change its files.
    try:
        seen, events = replayed(prepared)
    except ContractError as error:
        return [f"The rerun ended with an error: {error}"]
    if seen.trace.hash == played.world.trace.hash:
        return []
    history = History.from_events(narrowed(events, seen.spans))
    return divergence(observed_first, RunObservation(history.operations, seen.trace.calls()))


def replayed(prepared: PreparedRun, lines: "LineRecording | None" = None) -> tuple[RuntimeRecord, Sequence[Event]]:
    """Replay a run of external programs, optionally recording their source lines."""
    test, watch = prepared.test, watch_of(prepared, has_monitors=False)
    setting = RuntimeConfig(test, prepared.system, prepared.deployment, plan=prepared.plan)
    if lines is not None:
        setting = replace(setting, trace=True, line_recorder=lines.recorder)
    with closing(EventRecorder(None, watch)) as events, own_loop(), prepared.kind.open(setting) as world:
        runner = Runner(test, prepared.system, prepared.workload, prepared.plan, events)
        if drive(runner, world, watch, None, prepared).interrupted:
            raise KeyboardInterrupt
    return world.record(), events.events


def varied(
    prepared: PreparedRun, faults: Sequence[Fault], noise: Noise | None, until: int
) -> tuple[Sequence[Event], RunnerSummary]:
    """What happens up to a time (nanoseconds) with these faults and this noise."""
    with closing(EventRecorder(None, None)) as events, own_loop(), _world(prepared, observed=False) as world:
        plan = structs.replace(prepared.plan, faults=tuple(faults))
        runner = Runner(prepared.test, prepared.system, prepared.workload, plan, events)

        def goes_on_at(time: int) -> bool:
            ending = drive(runner, world, None, None, prepared, until=time)
            if ending.interrupted:
                raise KeyboardInterrupt
            return ending.can_go_on

        with suppress(ContractError):  # It crashes at once, and nothing has happened that counts.
            if noise is None or noise.since >= until:
                goes_on_at(until)
            elif goes_on_at(noise.since):
                world.redraw(noise.seed)
                goes_on_at(until)
    findings = (*runner.summary.findings, *(world.record().findings if world.has_broken_assertion else ()))
    return events.events, replace(runner.summary, findings=findings)


def _world(prepared: PreparedRun, *, observed: bool) -> AbstractContextManager[InspectedRuntime]:
    inspect = prepared.kind.inspect
    assert inspect is not None
    return inspect(
        RuntimeConfig(prepared.test, prepared.system, prepared.deployment, trace=observed, observed=observed)
    )
