"""Reruns a simulated run, to learn more about its failure than the original run recorded.

For nodes that are Python objects in this process (a mode that can be *inspected*):
- `replay_with_steps` repeats the run exactly, and records each handler call and its state changes.
- `run_variant` changes the faults or delays, to see whether the failure depends on them.

For external programs:
- `replay_programs` repeats the run exactly, and can record the source lines that ran.
- `rerun_differences` uses that to verify that the run is deterministic (bench/pipeline/replay_check.py).

Each opens a runtime, creates a `Runner`, and calls `drive`, the main loop of a run. `own_loop` hides the caller's
asyncio loop, so that the run can start its own. A live checker stops the rerun where it stopped the original.
"""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, closing, suppress
from dataclasses import dataclass, replace
from math import inf
from typing import Final

from msgspec import structs

from splitbrain.errors import ContractError
from splitbrain.histories.event import Event
from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Fault

from ..checking.runs.finished_run import FinishedRun, RunnerSummary
from ..checking.runs.live_check import LiveChecker
from ..runner.main_loop import EventRecorder, drive, live_checker_for
from ..runner.operation_times import narrowed
from ..runner.prepared_run import PreparedRun
from ..runner.runner import Runner
from ..runtimes.kind import RuntimeConfig
from ..runtimes.nested_loop import own_loop
from ..runtimes.runtime import InspectedRuntime, RuntimeRecord
from .divergence import RunObservation, divergence
lazy from ..runtimes.tracer.lines.recorder import LineRecording

ENVIRONMENT_ADVICE: Final = (
    "The rerun's clients had extra environment variables, as in another shell. "
    "To rule that out, use a `Process` or `Command` client whose command starts with `env -i`."
)


@dataclass(frozen=True)
class Noise:
    """Reseeds message delays, sync times and the nodes' random numbers at time `since` (nanoseconds)."""

    since: int
    seed: int


def replay_with_steps(
    prepared: PreparedRun,
    live_checker: LiveChecker | None,
    check_limits: Callable[[], None],
    windows: Sequence[tuple[float, float]] = ((0, inf),),
    on_end: Callable[[InspectedRuntime], None] = lambda _: None,
) -> tuple[InspectedRuntime, RunnerSummary]:
    """Replay the run with every step recorded. `check_limits` is called periodically, and may raise to abort.

    State changes are recorded only within the time `windows` (nanoseconds). `on_end` can inspect the nodes at the end.
    """
    with (
        closing(EventRecorder(None, live_checker)) as events,
        own_loop(),
        _open_runtime(prepared, observed=True) as runtime,
    ):
        runtime.observe_states(windows, check_limits)
        runner = Runner(prepared, events)
        if drive(runner, runtime, live_checker, lambda _: check_limits(), prepared).interrupted:
            raise KeyboardInterrupt  # Only Ctrl-C interrupts a simulation.
        on_end(runtime)
        return runtime, runner.summary


def rerun_differences(prepared: PreparedRun, finished: FinishedRun) -> list[str]:
    """Replay a run of external programs as from another shell, and describe any differences from the original."""
    # This comes first, because the rerun may change the files that the call log hashes.
    original = RunObservation(finished.history.operations, finished.runtime.trace.calls())
    try:
        replay, events = replay_programs(prepared, pads_environment=True)
    except ContractError as error:
        return [f"The rerun ended with an error: {error}"]
    if replay.trace.hash == finished.runtime.trace.hash:
        return []
    # As in the original run, narrow each operation to the times that its client measured.
    history = History.from_events(narrowed(events, replay.spans))
    differences = divergence(original, RunObservation(history.operations, replay.trace.calls()))
    return [*differences, ENVIRONMENT_ADVICE] if replay.trace.inherits_environment else differences


def replay_programs(
    prepared: PreparedRun, lines: LineRecording | None = None, pads_environment: bool = False
) -> tuple[RuntimeRecord, Sequence[Event]]:
    """Replay a run of external programs, optionally recording their source lines."""
    test = prepared.test
    live_checker = live_checker_for(prepared, has_monitors=False)
    config = RuntimeConfig(
        test, prepared.system, prepared.deployment, plan=prepared.plan, pads_environment=pads_environment
    )
    if lines is not None:
        config = replace(config, trace=True, line_recorder=lines.recorder)
    with closing(EventRecorder(None, live_checker)) as events, own_loop(), prepared.kind.open(config) as runtime:
        runner = Runner(prepared, events)
        if drive(runner, runtime, live_checker, None, prepared).interrupted:
            raise KeyboardInterrupt
    return runtime.record(), events.events


def run_variant(
    prepared: PreparedRun, faults: Sequence[Fault], noise: Noise | None, until: int
) -> tuple[Sequence[Event], RunnerSummary]:
    """Rerun with these faults and this noise up to time `until` (nanoseconds). Return the events and the summary."""
    with closing(EventRecorder(None, None)) as events, own_loop(), _open_runtime(prepared, observed=False) as runtime:
        plan = structs.replace(prepared.plan, faults=tuple(faults))
        runner = Runner(replace(prepared, plan=plan), events)

        def run_until(time: int) -> bool:
            ending = drive(runner, runtime, None, None, prepared, until=time)
            if ending.interrupted:
                raise KeyboardInterrupt
            # True if the run only paused at `time`, and False if it ended earlier.
            return ending.can_resume

        with suppress(ContractError):  # The system crashed immediately, before any relevant event.
            if noise is None or noise.since >= until:
                run_until(until)
            elif run_until(noise.since):
                runtime.reseed(noise.seed)
                run_until(until)
    findings = (*runner.summary.findings, *(runtime.record().findings if runtime.has_broken_assertion else ()))
    return events.events, replace(runner.summary, findings=findings)


def _open_runtime(prepared: PreparedRun, *, observed: bool) -> AbstractContextManager[InspectedRuntime]:
    inspect = prepared.kind.inspect
    assert inspect is not None
    return inspect(
        RuntimeConfig(prepared.test, prepared.system, prepared.deployment, trace=observed, observed=observed)
    )
