"""Holds the generated faults back while the system is not working, because the next one could cure it.

For example, a server deadlocks at 2 s, and a kill is due at 2.3 s. The schedule's clock pauses instead, and clients
send only a few requests, until one succeeds or `ProgressWatch` reports a violation. A slow start likewise uses up
neither operations nor faults. Faults that are active meanwhile end as planned.

    a wait begins if                                            and ends when
    clients are unserved in a calm, and a fault is due          a request succeeds
    the same under other faults, and a blocking one is due      the same
    clients are unserved for long                               the same
    a client has no response, and a kill is due                 that client has one
    the last write has failed, and a kill is due                a write succeeds
    an administrative operation is unfinished in a calm         it has finished

A fault that blocks servers or links explains their silence, so no wait begins while one is active.
"""

from typing import Final

from splitbrain.histories.event import Completion, Invocation
from splitbrain.nemesis.family import BLOCKING, KILLS, OPERATIONS, PERMANENT
from splitbrain.nemesis.fault import Fault, Unit
from splitbrain.support.units import MILLISECOND, NEVER, SECOND
from splitbrain.systems.database import READS
from splitbrain.systems.system import DEFAULT_LIVENESS_NS
from splitbrain.systems.traits import has_compound_operations, may_drop_requests

from ...definition.generators import Context, Generator, Request, Step, Update, Wait
from ..prepared_run import PreparedRun
from .progress_watch import ProgressWatch, is_served

LATENCY_FACTOR: Final = 4
MIN_DELAY_NS: Final = 50 * MILLISECOND
"""A request is *overdue* after this delay, plus that many times the last latency of its type."""
PATIENCE_SHARE: Final = 1 / 6
MIN_PATIENCE_NS: Final = 500 * MILLISECOND
"""Clients are unserved "for long" after this share of the fault phase, two failovers, or this minimum."""
MAX_TURNS: Final = 10
"""A wait is given up after two bounds without faults, and the time for this many requests of each client."""
MIN_PAUSE_NS: Final = 50 * MILLISECOND
MAX_PAUSE_NS: Final = SECOND
"""The range of the pause between two requests of a wait, and between two looks at the servers."""


class ServiceWait:
    """Times are nanoseconds on the runtime's clock.

    `length` is the planned length of the fault phase, or None if the run does not wait for clients here: its controller
    does that, its requests are fixed, or the user has limited its real time.

    Attributes:
        since: When the current wait began.
        total: The duration of all waits so far.
        extension: The part of it by which the fault phase is longer. Only a start extends a time that the user has set.
        longest_start: The longest time that the servers have needed to start.
        slow_starts: For each start that had to be waited for, its time and that of the next success.
        is_in_vain: Whether the wait has reached its limit, so that the ending must decide. Without a bound, or with the
            user's schedule, the run goes on instead, and never waits again.
    """

    def __init__(self, setup: PreparedRun, watch: ProgressWatch, length: int | None) -> None:
        model = setup.fault_model
        self.since: int | None = None
        self.total = self.extension = self.longest_start = 0
        self.slow_starts: list[tuple[int, int]] = []
        self.is_in_vain = False
        self.holds_faults = setup.has_generated_faults and not setup.test.requests
        self._watch = watch
        self._is_open_ended = setup.test.open_ended
        self._waits_for_clients = length is not None
        self._expects_responses = not may_drop_requests(setup.system)
        self._has_long_operations = has_compound_operations(model)  # One may be a whole test suite.
        self._patience = max(MIN_PATIENCE_NS, int((length or 0) * PATIENCE_SHARE), 2 * (model.failover or 0))
        turn = setup.test.clients * setup.workload.pace(setup.test)  # the mean time between one client's requests
        self._limit = 2 * (model.liveness or DEFAULT_LIVENESS_NS) + MAX_TURNS * turn
        self._now = self._calm_since = 0
        self._is_watching = False
        self._administering_from = NEVER
        self._blocking: dict[int, Unit] = {}
        self._latencies: dict[str, int] = {}
        self._started_at: int | None = None
        """When servers were started, unless a request has succeeded since."""
        self._unserved_from = NEVER
        """When the first request since the last success is overdue, or has failed."""
        self._overdue_at: dict[int, int] = {}
        """The same for each thread's first request without a timely response."""
        self._awaited_threads: set[int] = set()
        self._awaits_success = self._awaits_write = self._has_failed_write = False

    @property
    def is_for_start(self) -> bool:
        """Whether the run waits for the first start, or for a restart of a system that starts slowly."""
        if self.since is None or self._started_at is None:
            return False
        return not self._latencies or max(self.longest_start, self._now - self._started_at) >= self._patience

    @property
    def pause(self) -> int:
        """The time until the next request of the current wait."""
        return min(MAX_PAUSE_NS, max(MIN_PAUSE_NS, (self._now - (self.since or 0)) // 4))

    @property
    def wake(self) -> int:
        """When to call `decide`, unless a fault or a response comes first."""
        if self.since is not None:
            return self._now + self.pause
        due = self._unserved_for_long_at
        return due if due > self._now and self._may_wait_for_clients else NEVER

    def begin(self, now: int) -> None:
        self._now = self._started_at = now
        self._is_watching = True

    def end(self) -> None:
        self._is_watching = False
        self.since = None

    def advance(self, now: int) -> None:
        if self.since is not None:
            self.total += now - self._now
            self.extension += now - self._now if self._is_open_ended or self.is_for_start else 0
        self._now = now

    def decide(self, due: Fault | None) -> None:
        """Begin or end a wait. `due` is the generated fault that would begin now."""
        if self.since is None:
            self._choose_what_to_await(due)
        awaits_clients = self._awaits_success or self._awaits_write or self._awaited_threads
        if not (awaits_clients or self._is_administering()) or self._blocking:
            self.since = None
        elif self.since is None:
            self.since = self._calm_since = self._now
        elif self._watch.has_active_faults:
            self._calm_since = self._now
        elif self._now >= self._calm_since + self._limit:
            self.is_in_vain = self.holds_faults and self._watch.bound is not None
            if not self.is_in_vain:
                self.end()

    def fault_began(self, unit: Unit) -> None:
        family = unit.fault.family
        if family in OPERATIONS and self.holds_faults and self._watch.bound is not None:
            grace = 0 if self._waits_for_clients else self._patience  # A search aims faults at an operation's steps.
            self._administering_from = min(self._administering_from, self._now + grace)
        if family in BLOCKING and family not in PERMANENT and (unit.nodes or unit.grudge):
            self._blocking[unit.fault.unit] = unit

    def fault_is_ending(self, fault_id: int) -> None:
        """Requests get the time to respond that the fault has taken from them."""
        if (unit := self._blocking.pop(fault_id, None)) is None:
            return
        if unit.fault.family in KILLS and unit.nodes and self._started_at is None:
            self._started_at = self._now
        earliest = self._now + MIN_DELAY_NS
        self._unserved_from = max(self._unserved_from, earliest)
        self._overdue_at = {thread: max(time, earliest) for thread, time in self._overdue_at.items()}

    def invoked(self, thread: int, op: Invocation) -> None:
        if not self._has_long_operations:
            overdue_at = op.time + op.pause + MIN_DELAY_NS + LATENCY_FACTOR * self._latencies.get(op.f, MIN_DELAY_NS)
            self._unserved_from = min(self._unserved_from, overdue_at)
            self._overdue_at.setdefault(thread, overdue_at)

    def completed(self, thread: int, op: Invocation, completion: Completion) -> None:
        now = completion.time
        if op.f not in READS:
            self._has_failed_write = not is_served(completion)
            self._awaits_write &= self._has_failed_write
        if is_served(completion) or (completion.outcome == "fail" and now < op.time + MIN_DELAY_NS):
            self._overdue_at.pop(thread, None)
            self._awaited_threads.discard(thread)
        if not is_served(completion):
            self._unserved_from = min(self._unserved_from, now)
            return
        if self.is_for_start and self._started_at is not None:
            self.slow_starts.append((self._started_at, now))
            self.longest_start = max(self.longest_start, now - self._started_at)
            self.since = None  # A further wait begins with short pauses.
        if now < self._unserved_from or op.f not in self._latencies:  # A wait for a fault to end is no latency.
            self._latencies[op.f] = now - op.time
        self._unserved_from, self._started_at, self._awaits_success = NEVER, None, False

    @property
    def _unserved_for_long_at(self) -> int:
        is_starting_slowly = self._started_at is not None and self.longest_start >= self._patience
        return self._unserved_from + (0 if is_starting_slowly else self._patience)

    @property
    def _may_wait_for_clients(self) -> bool:
        """Without a bound, or with the user's schedule, only a start is waited for."""
        has_reason = (self.holds_faults and self._watch.bound is not None) or self._started_at is not None
        return self._is_watching and self._waits_for_clients and has_reason and not self._blocking

    def _choose_what_to_await(self, due: Fault | None) -> None:
        self._awaits_success, self._awaits_write, self._awaited_threads = False, False, set()
        if not self._may_wait_for_clients or (due is None and self._now < self._unserved_for_long_at):
            return
        watch = self._watch
        status = watch.status()
        if not status.unavailable <= watch.crashed:  # A server that has exited or is degraded needs the next restart.
            return
        is_kill = due is not None and due.family in KILLS
        is_urgent = due is not None and (due.family in BLOCKING or not watch.has_active_faults)
        self._awaits_success = self._now >= (self._unserved_from if is_urgent else self._unserved_for_long_at)
        if is_kill and self._expects_responses and watch.bound is not None and not status.is_settling:
            self._awaits_write = self._has_failed_write and not watch.has_active_faults
            overdue = (thread for thread, time in self._overdue_at.items() if time <= self._now)
            self._awaited_threads = {
                each for each in overdue if not watch.availability.is_stranded(each, watch.crashed)
            }

    def _is_administering(self) -> bool:
        if not self._is_watching or self._now < self._administering_from or self._watch.has_active_faults:
            return False
        if not self._watch.status().is_administering:
            self._administering_from = NEVER
        return self._administering_from != NEVER


class RequestsWhileWaiting:
    """Slows the `paced` requests down during a wait. One for a start takes them from their `source`, beyond limits."""

    def __init__(self, wait: ServiceWait, paced: Generator, source: Generator) -> None:
        self._wait = wait
        self._paced = paced
        self._source = source
        self._last_at = self._next_at = 0
        self._last_asked = paced
        self._generator_of: dict[int, Generator] = {}
        """The generator of each thread's latest operation."""

    def next(self, context: Context) -> Step:
        if self._wait.since is not None and self._wait.since <= self._last_at and context.now < self._next_at:
            return Wait(self._next_at)
        self._last_asked = self._source if self._wait.is_for_start else self._paced
        step = self._last_asked.next(context)
        if self._wait.since is not None and isinstance(step, Request):
            self._last_at, self._next_at = context.now, context.now + self._wait.pause
        return step

    def update(self, update: Update) -> None:
        if update.completion is None:
            self._generator_of[update.thread] = self._last_asked
        self._generator_of[update.thread].update(update)
