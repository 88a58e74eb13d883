"""Builds the trace of a failed simulated run by running it again.

An ordinary run records little, to be fast. It is deterministic, so a rerun can record each handler call (a `Step`).
Copying node states is expensive, so that happens only in time *windows* around the failure. For example, a run has
50,000 events in 10 s, and a stale read at 8 s. `WINDOW_EVENTS` then take 1 s, so one window covers about 7 s to 8 s.
Another surrounds the start of the counterexample's first operation.

Further reruns (*counterfactuals*) remove one fault at a time to find the required ones. They also vary message delays
to find the *point of no return*, after which nearly every rerun fails.

`Focus` has the failure's time, operations and keys. Its `stalled_since` is set only for a liveness failure (a *stall*).
"""

from collections.abc import Sequence
from math import inf
from time import monotonic, process_time
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.verdict import Validity
from splitbrain.reports.events.schema import Field, FinalState, Trace
from splitbrain.reports.events.values import segment
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import failure_of
from splitbrain.reports.trace.conclusions import (
    with_executed_twice,
    with_faults,
    with_field,
    with_minimal_faults,
)
from splitbrain.reports.trace.focus import Focus, focus_of
from splitbrain.reports.trace.from_history import trace_of_history
from splitbrain.reports.trace.from_steps import trace_of_steps
from splitbrain.reports.trace.index import Index
from splitbrain.reports.trace.key_events import with_key_events
from splitbrain.reports.trace.ownership import ownership
from splitbrain.reports.trace.steps import RecordedSteps, Step
from splitbrain.support.garbage_collection import rare_collections
from splitbrain.support.time_limit import OutOfTimeError
from splitbrain.support.units import MILLISECOND, SECOND

from ..checking.runs.live_check import LiveChecker
from ..runner.prepared_run import PreparedRun
from ..runtimes.node_simulator.programs import Programs
from ..runtimes.runtime import InspectedRuntime
from .counterfactuals import Counterfactuals
from .required_faults import suspected_period, with_point_of_no_return, with_tested_faults
from .rerun import replay_with_steps
from .servers import servers_of

MAX_CPU_SECONDS: Final = 10.0
"""The CPU time for the reruns. A second try with a smaller window gets half as much."""

TIMEOUT_SECONDS: Final = 30.0
"""Limit in seconds of real time, for nodes that run in other processes."""

MAX_EVENTS: Final = 500_000
"""A run with more events is not rerun, because the rerun would not end in time."""

SERVICE_WINDOW_EVENTS: Final = 2_000
WINDOW_EVENTS: Final = 5_000
"""Number of events before a violation for which states are recorded. Each copy of a state costs its size."""

MIN_WINDOW_EVENTS: Final = 200
"""The same in a second try, if the states were too large."""

SHORT_WINDOW_EVENTS: Final = 300
"""The same for a run of Python nodes that is about to be shrunk."""

SHORT_TRACE_EVENT_COUNTS: Final = range(1_000, 50_000)
"""A smaller run is cheap to record completely. In a larger one, the windows take little of the time."""

OVERRUN_NS: Final = 300 * MILLISECOND
"""Time for which events are still of interest after a violation."""

NO_TIME: Final = "messages and state, because the rerun that records them ran out of time"
DIFFERED: Final = "messages and state, because a rerun differed. `splitbrain replay` shows where"


class TraceRerun:
    """Reruns one failed run to trace it. `events` is its event count, and `seconds` an optional wall-clock limit."""

    def __init__(self, prepared: PreparedRun, run: CheckedRun, seconds: float | None, events: int = 0) -> None:
        self._prepared = prepared
        self._run = run
        self._focus = focus_of(run)
        self._event_count = events
        platform = prepared.deployment.platform
        self._is_service = isinstance(platform, Programs)  # asyncio services; plain Python nodes have no platform
        max_seconds = inf if platform is None or self._is_service else TIMEOUT_SECONDS
        self._deadline = monotonic() + min(inf if seconds is None else seconds, max_seconds)
        self._cpu_deadline = process_time() + MAX_CPU_SECONDS
        self._final_states: tuple[FinalState, ...] = ()
        self.steps: tuple[Step, ...] = ()
        """The steps of the observed run, once a rerun was equal to the run."""
        self.is_identical: bool | None = None
        """Whether the rerun was equal to the run; None until one has ended."""

    def trace(self, *, with_counterfactuals: bool = True, minimal: bool = False, short: bool = False) -> Trace:
        """Build the trace. Without an identical rerun, it has only the operations and the faults.

        `with_counterfactuals` adds reruns that look for the required faults and the point of no return. `minimal` means
        that shrinking has already shown all faults to be required. `short` allows short windows, if that saves time.
        """
        are_nodes = self._prepared.deployment.platform is None
        is_short = short and are_nodes and self._event_count in SHORT_TRACE_EVENT_COUNTS
        full_window = SERVICE_WINDOW_EVENTS if self._is_service else WINDOW_EVENTS
        recording = self._observe(SHORT_WINDOW_EVENTS if is_short else full_window)
        record = self._run.record
        if recording is None:
            reason = DIFFERED if self.is_identical is False else NO_TIME
            return with_field(trace_of_history(self._run), Field("Not recorded", reason))
        self.steps = recording.steps
        with rare_collections():
            trace = replace(self._build_trace(recording), is_short=is_short)
        if self._prepared.test.trace:  # The steps of an exploration lose messages without any fault.
            return trace

        # Mark the required faults: first those known without reruns, then those that counterfactuals show.
        if minimal or not record.faults_begun:
            trace = with_minimal_faults(trace, record.effects, self._focus.time)
        elif self._focus.stalled_since is not None and (absences := record.absences(record.effects)):
            # Absences are the faults that take servers away after the fault phase.
            trace = with_faults(trace, absences[-1:], "Last fault before the stall")
        counterfactuals = self._counterfactuals(trace) if with_counterfactuals else None
        if counterfactuals is None:
            return trace
        if not minimal:
            trace = with_tested_faults(trace, record.effects, counterfactuals)
        return with_point_of_no_return(trace, counterfactuals)

    def _observe(self, first_window: int) -> RecordedSteps | None:
        """Rerun with recording, and with smaller windows if that is too slow. None unless a rerun was identical."""
        prepared = self._prepared
        if self._event_count > MAX_EVENTS:
            return None
        for window_events in (first_window, MIN_WINDOW_EVENTS):
            stops_early = prepared.test.stop_on_violation
            live_checker = (
                LiveChecker(prepared.workload.checkers, bool(prepared.system.monitors)) if stops_early else None
            )
            try:
                runtime, _ = replay_with_steps(
                    prepared, live_checker, self._check_limits, self._windows(window_events), self._record_final_states
                )
            except OutOfTimeError:
                self._cpu_deadline = process_time() + MAX_CPU_SECONDS / 2
                continue
            self.is_identical = runtime.record().trace.hash == self._run.record.event_log
            return runtime.observed if self.is_identical else None
        return None

    def _windows(self, window_events: int) -> Sequence[tuple[float, float]]:
        """The times in which state and code are recorded. A small minimized run is recorded completely."""
        if self._prepared.test.requests and self._event_count <= window_events:
            return [(0, inf)]
        span = self._run.record.ended_at * window_events / self._event_count if self._event_count else inf
        return _windows(self._focus, span)

    def _record_final_states(self, runtime: InspectedRuntime) -> None:
        if self._focus.stalled_since is not None:
            self._final_states = runtime.last_states()

    def _build_trace(self, recording: RecordedSteps) -> Trace:
        """Build the trace with its key events, and with the conclusions that need no further reruns."""
        deployment, focus = self._prepared.deployment, self._focus
        index = Index(trace_of_steps(recording, self._run, servers_of(deployment)))
        shard_path = deployment.shard_path  # In a sharded system, locates a key's shard within a node's state.
        shards = {key: ("memory", *map(segment, shard_path(key))) for key in focus.keys} if shard_path else {}
        trace = with_key_events(index, focus, shards.values())
        trace = with_executed_twice(trace, index, self._run.history.operations)
        # Servers that were away during a stall return when the run ends, so their final state says nothing about it.
        returned = {event.node for event in trace.events if event.id > (trace.failure or 0) and event.fault is not None}
        return replace(
            trace,
            ownership=tuple(span for key, path in shards.items() for span in ownership(trace, key, path)),
            final_states=tuple(state for state in self._final_states if state.node not in returned),
        )

    def _counterfactuals(self, trace: Trace) -> Counterfactuals | None:
        """None if reruns with other faults and delays can show nothing about this failure."""
        prepared = self._prepared
        failure = failure_of(self._run)
        if failure is None or failure.kind == "liveness" or prepared.workload.script:
            return None
        if prepared.plan.chooses_faults:  # A rerun would choose its own faults, so none can be removed or held fixed.
            return None
        invalid = [verdict for verdict in self._run.verdicts if verdict.validity is Validity.INVALID]
        counterexample = failure.evidence if any(verdict.evidence for verdict in invalid) else None
        keys = () if counterexample is None or counterexample.key is None else (counterexample.key,)
        culprit = None if counterexample is None else self._focus.culprit
        period = suspected_period(trace)
        return Counterfactuals(
            prepared, self._run.record, invalid, keys, period, culprit, self._deadline, self._check_limits
        )

    def _check_limits(self) -> None:
        if monotonic() > self._deadline or process_time() > self._cpu_deadline:
            raise OutOfTimeError


def _windows(focus: Focus, span: float) -> list[tuple[float, float]]:
    """Return the (start, end) times in which to record states, sorted and without overlaps.

    A violation gets a window around its first operation, and one up to its detection. A stall gets three: after the
    last success, around the stall's start, and at its end. `span` is the time that one window's events take on average.
    Its fractions are tuning choices, which trade detail for CPU time. An invariant that broke earlier adds a window.
    """
    if focus.stalled_since is None:
        start = min((operation.invoked for operation in focus.operations), default=focus.time)
        windows = [(start - span / 2, start + span / 2), (focus.time - span, focus.time + min(OVERRUN_NS, span / 8))]
    elif span >= focus.time:
        return [(0, inf)]
    else:
        margin = min(SECOND, span / 8)
        windows = [
            (focus.last_success, focus.last_success + span / 2),
            (focus.stalled_since - span / 2, focus.stalled_since + margin),
            (focus.time - margin, inf),
        ]

    if focus.first_violation is not None and focus.first_violation < focus.time:
        windows.insert(0, (focus.first_violation - span / 8, focus.first_violation))

    last_end = windows[-1][1]  # Merge overlapping windows, without extending one past this end.
    merged: list[tuple[float, float]] = []
    for window_start, window_end in sorted(windows):
        if merged and window_start <= merged[-1][1]:
            previous_start, previous_end = merged.pop()
            merged.append((previous_start, min(max(previous_end, window_end), last_end)))
        else:
            merged.append((window_start, window_end))
    return merged
