"""Explains why a simulated run is slow, while it is still running.

A retry storm can keep the main loop inside one `advance` for minutes, so a background thread samples the run. It only
reads counters, and cannot change the run. The note compares two samples, because a storm often starts with a fault.
"""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Final

from splitbrain.reports.formatting.text import pluralize
from splitbrain.support.interrupts import blocked
from splitbrain.support.processor_time import processor_time
from splitbrain.support.units import SECOND

from ..runner.prepared_run import PreparedRun
from ..runner.runner import Runner
from ..runtimes.activity import Activity
from ..runtimes.runtime import Runtime
from ..time_budget import process_tree_cpu_seconds

POLL_SECONDS: Final = 1.0
SLOW_CPU_SECONDS: Final = 20.0
"""A run that has used less CPU time gets no note."""
WINDOW_CPU_SECONDS: Final = 5.0
"""The CPU time between the two samples that a note compares."""
FAST_SPEED: Final = 2.0
"""A run that simulates this many seconds per CPU second is only long, and gets no note."""
BUSY_RATE: Final = 300
"""This many messages on a link, or wake-ups of a node, per simulated second are more than heartbeats explain."""
MESSAGES_PER_OPERATION: Final = 10
WAKEUPS_PER_EVENT: Final = 5
"""Up to these ratios, the workload explains a link's messages, and operations and messages explain wake-ups."""

_LISTENER: Final[ContextVar[Callable[[str], None] | None]] = ContextVar("slow run listener", default=None)


@dataclass(frozen=True)
class Sample:
    """A run's totals so far. `now` is the simulated time, or None while the servers are starting."""

    cpu_seconds: float
    now: int | None = None
    operations: int = 0
    activity: Activity = field(default_factory=Activity)


@contextmanager
def explaining_slow_run(listener: Callable[[str], None] | None) -> Iterator[None]:
    """Call `listener` from another thread, at most once, if the first run in this block is slow."""
    token = _LISTENER.set(listener)
    try:
        yield
    finally:
        _LISTENER.reset(token)


def slow_run_note(earlier: Sample, latest: Sample) -> str:
    """Describe the run's cost and its reason, or return "" if the run is not slow."""
    if latest.cpu_seconds < SLOW_CPU_SECONDS:
        return ""
    cost = f"{latest.cpu_seconds:.0f} s of CPU time"
    if latest.now is None:
        return f"{cost}, and the servers are still starting: use fewer --servers, or make them start with less work"
    if earlier.now is None:  # The counters between these samples include the startup.
        return ""
    seconds = (latest.now - earlier.now) / SECOND
    if seconds >= FAST_SPEED * (latest.cpu_seconds - earlier.cpu_seconds):
        return ""
    return f"{cost} for {latest.now / SECOND:.1f} s of simulated time; {_reason(earlier, latest, seconds)}"


class SlowRunWatcher:
    """A context manager that samples a run, if it is the first simulated one within `explaining_slow_run`."""

    def __init__(self, prepared: PreparedRun, runner: Runner) -> None:
        self._prepared = prepared
        self._runner = runner
        self._runtime: Runtime | None = None
        self._cpu_at_start = processor_time()
        self._stopped = threading.Event()
        self._thread: threading.Thread | None = None

    def __enter__(self) -> SlowRunWatcher:
        listener = _LISTENER.get()
        _LISTENER.set(None)  # Reruns are slower by design.
        if listener is not None and self._prepared.kind.is_deterministic:
            self._thread = threading.Thread(target=self._watch, args=(listener,), daemon=True)
            with blocked():  # The thread inherits the signal mask, so that Ctrl-C reaches the main thread.
                self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop()

    @contextmanager
    def sampling(self, runtime: Runtime) -> Iterator[None]:
        """Read the counters of a started runtime, and stop before it closes."""
        self._runtime = runtime
        try:
            yield
        finally:
            self._stop()

    def _stop(self) -> None:
        self._stopped.set()
        if self._thread is not None:
            self._thread.join()

    def _watch(self, listener: Callable[[str], None]) -> None:
        earlier = Sample(0.0)
        while not self._stopped.wait(POLL_SECONDS):
            cpu_seconds = process_tree_cpu_seconds() - self._cpu_at_start
            if cpu_seconds < earlier.cpu_seconds + WINDOW_CPU_SECONDS:
                continue
            latest = self._sample(cpu_seconds)
            if note := slow_run_note(earlier, latest):
                with suppress(OSError):
                    listener(f"{self._prepared.system.name}, seed {self._prepared.test.seed}, is slow: {note}")
                return
            earlier = latest

    def _sample(self, cpu_seconds: float) -> Sample:
        if self._runtime is None:
            return Sample(cpu_seconds)
        return Sample(cpu_seconds, self._runtime.now, self._runner.operations, self._runtime.activity())


def _reason(earlier: Sample, latest: Sample, seconds: float) -> str:
    """Name the largest avoidable cost between two samples, which are `seconds` of simulated time apart."""
    if seconds <= 0:
        return "that time is not advancing: look for a long computation, or a loop that never waits"
    operations = latest.operations - earlier.operations
    messages = latest.activity.messages - earlier.activity.messages
    wakeups = latest.activity.wakeups - earlier.activity.wakeups
    busy = BUSY_RATE * max(seconds, 1)  # A few events in a short time are no evidence of a loop.

    for (sender, receiver), count in messages.most_common(1):
        if count > max(busy, MESSAGES_PER_OPERATION * operations):
            exchanged = sum(messages[link] for link in {(sender, receiver), (receiver, sender)})
            return (
                f"{' and '.join(sorted((sender, receiver)))} exchange {exchanged / seconds:,.0f} messages per "
                "simulated second: if one of them retries or polls, add a pause"
            )
    for node, count in wakeups.most_common(1):
        if count > max(busy, WAKEUPS_PER_EVENT * (operations + messages.total())):
            return f"{node} wakes up {count / seconds:,.0f} times per simulated second: if it polls, sleep longer"
    if not operations:
        return "the clients are waiting, while the servers keep running: to wait less, lower --timeout or --time"
    return (
        f"the last {latest.cpu_seconds - earlier.cpu_seconds:.0f} s went into {pluralize(operations, 'operation')} and "
        f"{pluralize(messages.total(), 'message')}: lower --time, --rate, --clients or --servers"
    )
