"""Runs outages: faults that take a server away until another one has taken over (nemesis/planning/outages.py).

The failover time is not known in advance, so an outage advances through stages as the system reacts. For example:

    calm       Clients work until 8 operations have succeeded. Then the leader is killed.
    onset      Only in real time: the fault is starting. Clients keep working, because in a running cluster
               their operations may be the only sign that it has.
    away       A new leader appears after 4 s. The fault continues for half as long again, or for the fault's
               `linger` if that is longer. Without a failover, or with `linger=0`, it runs for its full duration.
    recovery   The server is back. In a simulation, it gets a third of its downtime to rejoin.

A test has a limited number of operations, which clients could use up before the failover. Each stage therefore slows
them down, and keeps a `reserve` for the later stages. The fractions below are tuning choices: a larger reserve tests
the later stages more, and the current one less.

`OutageController` starts and ends the faults, `Outage` tracks the current one, and `OutageRequests` applies the pace.
Other faults can be triggered by an outage's start, its failover or the server's return (outage_triggers.py).
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Final, Literal

from splitbrain.nemesis.fault import Fault, TriggerEvent, Unit
from splitbrain.nemesis.plan import Outline
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.database import READS
from splitbrain.systems.random_streams import stream

from ...definition.generators import DONE, Context, Generator, Step, Update, Wait
from ...definition.test import Test
from ...runtimes.actions import Action, Inject, Undo
from .outage_triggers import OutageTriggers

MIN_SUCCESSES: Final = 8
"""This many operations must succeed before an outage begins."""
STALL_NS: Final = 250 * MILLISECOND
"""A client that has waited this long for a success is not served."""
GAP_GROWTH: Final = 0.25
"""The gap between operations as a fraction of the elapsed time, so that a fast failover is detected early."""
END_AT_WRITE_PROBABILITY: Final = 1 / 3
FIRST_WRITES: Final = (1, 1, 2)
"""The share of short outages that end at an acknowledged write, and the choices for that write's number."""


@dataclass(frozen=True)
class Stage:
    """One stage of an outage, and the pace of the operations in it.

    Attributes:
        since: If set, the gaps between operations start small at this time, and grow. Otherwise they are even.
        end: The latest end of the stage.
        reserve: The number of operations that must remain for the later stages.
    """

    name: Literal["calm", "onset", "away", "recovery"]
    since: int | None
    end: int
    reserve: int

    def next_operation_at(self, last: int, left: int) -> int:
        """Return the earliest time of the next operation. The previous one began at `last`, and `left` remain.

        The operations above the reserve are spread up to `end`. With 99 of them and 10 s to go, the gap is 100 ms. If
        `since` was only 40 ms before `last`, it is 10 ms instead (`GAP_GROWTH`).
        """
        gap_count = max(0, left - self.reserve) + 1
        even_gap = (self.end - last) // gap_count
        if self.since is None or even_gap <= 0:
            return last + even_gap
        elapsed = max(last - self.since, MILLISECOND)
        # Solves `elapsed * (1 + min_growth) ** gap_count == elapsed + time to go`, so that the operations last.
        min_growth: float = (1 + (self.end - last) / elapsed) ** (1 / gap_count) - 1
        return last + min(even_gap, int(elapsed * max(GAP_GROWTH, min_growth)))


@dataclass(frozen=True)
class ShortOutage:
    """Makes an outage save its operations for just after the failover, and then last only for its `linger`.

    Attributes:
        start_fraction: How far into the calm's last operation the outage starts, relative to the previous latency.
        writes: If set, the outage ends after this many writes are acknowledged following the failover. Followers may
            not yet know that they are committed.
    """

    start_fraction: float
    writes: int | None


def recovery_time(downtime: int) -> int:
    """Return a simulated system's recovery time. One that is slow to detect an outage is slow to detect its end."""
    return downtime // 3


class OutageController:
    """A `FaultController` that runs a plan's outages one at a time, with the faults that they trigger.

    The fault phase lasts for `outline.time`. If the user set no time (`test.open_ended`), outages extend it. If they
    set a number of operations instead (`test.is_counted`), it continues until none has succeeded for `test.time`.

    Attributes:
        total_duration: The duration of all finished outages.
        finished_count: Their number.
        warnings: Messages about failovers that did not happen.
    """

    def __init__(
        self, test: Test, plan: Sequence[Fault], outline: Outline, *, real_time: bool, may_set_failover: bool = True
    ) -> None:
        self._may_set_failover = may_set_failover
        self.current: Outage | None = None
        self.total_duration = 0
        self.finished_count = 0
        self.warnings: list[str] = []
        self._test = test
        self._outline = outline
        self._real_time = real_time
        self._remaining_outages = sum(fault.outage for fault in plan)
        self._unused_operations = test.operations
        self._reserved_operations = 0
        """The operations that the present outage must leave to later outages and to the schedule."""
        self._triggers = OutageTriggers(plan)
        self._next_outage: Fault | None = None
        self._last_request_at = 0
        self._end = outline.time
        self._is_counted = test.is_counted
        self._extended_end = 0  # In a counted test, the last success plus the test's time.
        self._wake_at: int | None = None
        """The time of the current outage's next action, or None while the runtime is performing one."""
        self._is_shortened = False
        """Whether the test's time limit has shortened the current outage."""
        self._has_missed_failover = False
        """Whether an outage has ended without the expected failover."""

    def begin(self, now: int) -> None:
        self._last_request_at, self._end = now, now + self._outline.time

    def end(self) -> None:
        self.current = None
        self._triggers.clear()

    @property
    def is_server_away(self) -> bool:
        """Whether an outage has taken a server away."""
        return self.current is not None and self.current.stage.name == "away"

    def wake(self, now: int, latest: int) -> int:
        latest = self._triggers.wake(latest)
        if self.current is not None and self._wake_at is not None and self._wake_at > now:
            return min(latest, self._wake_at)
        return latest

    def deadline(self, now: int) -> int:
        """When the fault phase ends at the latest. The time of an open-ended test is never over during an outage."""
        if self.current is not None and self.is_server_away and self._test.open_ended:
            return max(self.current.stage.end, now) + self._test.time
        return max(self._end, self._extended_end)

    def extend(self, duration: int) -> None:
        self._end += duration

    def on_outage_due(self, fault: Fault, now: int) -> None:
        """Start an outage's calm stage. In real time, servers get time to recover from the previous outage."""
        self._reserve()
        # The calm may use a quarter of this outage's operations.
        calm = Stage("calm", now, self._end, self._operations_left - self._operations_left // 4)
        self.current = Outage(fault, self._test.clients, calm, self._short_outage_for(fault))
        self._wake_at = now + min(fault.linger if self._real_time else 0, (self._end - now) // 8)

    def actions(self, now: int) -> list[Action]:
        actions = self._triggers.actions(now)
        if self.current is not None and self._wake_at is not None and now >= self._wake_at:
            actions += self._advance_stage(self.current, now)
        return actions

    def began(self, unit: Unit, now: int) -> bool:
        """Start the `away` stage if this fault is the current outage, and return whether it is."""
        fault = unit.fault
        if fault.outage and self.current is None:
            self.on_outage_due(fault, now)  # It had a trigger.
        if self.current is None or self.current.fault.unit != fault.unit:
            return False
        lasts = fault.lasts if unit.nodes or unit.grudge else 0  # A fault that hit no node or link ends at once.
        if self._has_missed_failover:
            lasts = min(lasts, fault.linger)
        # Under the user's time limit, an outage gets half of the remaining time, but at least its `linger`.
        max_duration = lasts if self._test.open_ended else max(fault.linger, (self._end - now) // 2)
        self._is_shortened = max_duration < lasts
        self.current.begin(unit, now, min(lasts, max_duration), self._operations_left)
        self._wake_at = self.current.stage.end
        self._fire_trigger("outage", fault.unit, now)
        return True

    def failed_over(self, unit: int, now: int) -> None:
        if self.current is not None and self.current.fault.unit == unit:
            self.current.failed_over(now, self._operations_left)
            self._track_failover(self.current, now)

    def ended(self, unit: int, now: int) -> None:
        """Start the recovery stage if this fault is the current outage."""
        outage = self.current
        if outage is None or outage.fault.unit != unit or outage.start is None:
            return
        downtime = now - outage.start
        self.total_duration += downtime
        self.finished_count += 1
        self._wake_at = now + (0 if self._real_time else recovery_time(downtime))
        self._fire_trigger("return", unit, now)
        # If no client has noticed the outage, the remaining operations are better spent on the other faults.
        outage.stage = Stage(
            "recovery", None, self._wake_at, self._operations_left // 3 if outage.was_noticed else self._operations_left
        )
        if self._test.open_ended:
            # Give the other faults back the time that the outage and its recovery took, apart from the `linger`.
            self._end += max(0, self._wake_at - outage.start - outage.fault.linger)

    def next_operation_at(self) -> int:
        """The earliest time of the next operation, so that each stage of an outage gets some."""
        if self.current is None or self._test.requests:
            return 0
        return self.current.stage.next_operation_at(self._last_request_at, self._operations_left)

    def observe(self, update: Update) -> None:
        """An operation was invoked or completed."""
        if update.completion is None:
            self._last_request_at, self._unused_operations = update.op.time, self._unused_operations - 1
        elif self._is_counted and update.completion.outcome == "ok":
            self._extended_end = update.completion.time + self._test.time
        if self.current is not None:
            self.current.update(update, self._operations_left)
            self._track_failover(self.current, (update.completion or update.op).time)

    @property
    def _operations_left(self) -> int:
        """The number of operations that the present outage may still use."""
        return max(0, self._unused_operations - self._reserved_operations)

    def _reserve(self) -> None:
        """Give the next outage an equal share of the operations. Other faults keep the fraction `for_schedule`."""
        if self._outline.for_schedule is not None:
            for_outages = max(0, self._unused_operations - int(self._outline.for_schedule * self._test.operations))
            self._reserved_operations = self._unused_operations - for_outages // max(1, self._remaining_outages)
            self._remaining_outages -= 1

    def _short_outage_for(self, outage: Fault) -> ShortOutage | None:
        """Keep each of several outages short, because each has few operations. Return None for a single outage."""
        if not self._is_one_of_many:
            return None
        random = stream(self._test.seed, "nemesis", "haste", str(outage.unit))
        writes = random.choice(FIRST_WRITES) if random.random() < END_AT_WRITE_PROBABILITY else None
        return ShortOutage(random.random(), writes)

    @property
    def _is_one_of_many(self) -> bool:
        return (self._outline.outages or 0) > 1

    def _advance_stage(self, outage: Outage, now: int) -> list[Action]:
        """End the outage's stage, if it is over."""
        if outage.stage.name == "away":
            self._wake_at = None
            self._warn_without_failover(outage)
            return [Undo(outage.fault.unit)]
        if outage.stage.name == "calm":
            can_wait = 2 * now <= (outage.stage.since or 0) + self._end  # Half of the remaining time is still left.
            if can_wait and not outage.may_begin(self._operations_left):
                return []
            if delay := outage.take_start_delay():
                self._wake_at = now + delay
                return []
            return self._inject(now)
        # The recovery is over. An outage that this one's return has triggered normally skips its calm.
        following = self._next_outage
        self.current = self._next_outage = None
        if following is None:
            return []
        self.on_outage_due(following, now)
        if self._is_one_of_many and not outage.is_served:
            return []  # No server is serving yet, so start with a calm.
        return self._inject(now)

    def _inject(self, now: int) -> list[Action]:
        assert self.current is not None
        self._wake_at = None
        if self._real_time:
            self.current.stage = Stage("onset", now, self._end, self._operations_left - self._operations_left // 4)
        return [Inject(self.current.fault)]

    def _fire_trigger(self, event: TriggerEvent, unit: int, now: int) -> None:
        """Fire a trigger event. An outage that waits for this one's `return` cuts the recovery short."""
        if following := self._triggers.fire(event, unit, now):
            self._next_outage, self._wake_at = following

    def _track_failover(self, outage: Outage, now: int) -> None:
        """Update the wake-up time, which a failover may have moved, and fire the `failover` trigger if one was seen."""
        if outage.stage.name == "away" and self._wake_at is not None:
            self._wake_at = outage.stage.end
            if outage.has_failed_over:
                self._fire_trigger("failover", outage.fault.unit, now)

    def _warn_without_failover(self, outage: Outage) -> None:
        """Warn if an outage ends without the expected failover. Later outages then do not wait for one."""
        waited = outage.stage.end - (outage.start or 0)
        unit = outage.fault.unit
        if outage.has_failed_over or self._has_missed_failover or not waited or not outage.fault.linger:
            return
        # `in_outage`: another outage triggered this one. `scale` is the time within which the system's timers expire.
        if outage.fault.in_outage or (self._is_one_of_many and (self.finished_count or waited <= self._outline.scale)):
            return  # The servers that remained may have had no reason to take over, or been unable to.
        self._has_missed_failover = True
        if self._is_shortened and (self._real_time or outage.by_roles):
            self.warnings.append(
                f"--time was too short: fault {unit} had to end after {waited / SECOND:.3g} s, before a failover was "
                "seen; omit --time to let the run wait for the failover"
            )
        elif outage.by_roles:
            advice = "; if the system needs longer, set `failover` to its failover time"
            self.warnings.append(
                f"no new leader appeared within {waited / SECOND:.3g} s after fault {unit} hit the leader"
                + (advice if self._may_set_failover else "")
            )


class OutageRequests:
    """The requests of a generator, spread over the stages of the outages, until the fault phase is over.

    `extension` returns the nanoseconds by which that phase has been extended so far.
    """

    def __init__(self, outages: OutageController, generator: Generator, extension: Callable[[], int]) -> None:
        self._extension = extension
        self._granted = 0
        self._outages = outages
        self._generator = generator

    def next(self, context: Context) -> Step:
        if extra := self._extension() - self._granted:
            self._outages.extend(extra)
            self._granted += extra
        end = self._outages.deadline(context.now)
        if context.now >= end:
            return DONE
        if (due := self._outages.next_operation_at()) > context.now:
            return Wait(min(due, end))
        step = self._generator.next(context)
        if isinstance(step, Wait) and (step.until is None or step.until > end):
            return Wait(end)
        return step

    def update(self, update: Update) -> None:
        self._generator.update(update)
        self._outages.observe(update)


class Outage:
    """The state of one outage from the time at which it is due. Times are in nanoseconds.

    Attributes:
        start: When its fault began.
        has_failed_over: Whether a failover was detected since then.
        by_roles: Whether failovers are detected from server roles, rather than from client responses.
        is_served: Whether the last completed operation succeeded.
    """

    def __init__(self, fault: Fault, clients: int, calm: Stage, short_outage: ShortOutage | None) -> None:
        self.fault = fault
        self.stage = calm
        self.start: int | None = None
        self.has_failed_over = False
        self.by_roles = False
        self.is_served = False
        self._clients = clients
        self._short_outage = short_outage
        self._successes = 0
        self._latency = 0
        self._writes = 0
        """The number of writes that have succeeded since the failover."""
        self._unserved: dict[int, tuple[int, str]] = {}
        """For each thread still waiting for a success in the `away` stage: its first attempt's time and type."""

    @property
    def was_noticed(self) -> bool:
        """Whether there was a failover, or a client is not served."""
        return self.has_failed_over or bool(self._unserved)

    def may_begin(self, left: int) -> bool:
        """Whether the calm is over: enough operations succeeded, or only the reserve is `left`."""
        return self._successes >= MIN_SUCCESSES or left <= self.stage.reserve

    def take_start_delay(self) -> int:
        """Return the delay from the end of the calm to the fault. Later calls return 0."""
        if self._short_outage is None:
            return 0
        delay = int(self._short_outage.start_fraction * min(self._latency, STALL_NS))
        self._short_outage = replace(self._short_outage, start_fraction=0)
        return delay

    def begin(self, unit: Unit, now: int, lasts: int, left: int) -> None:
        """Enter the `away` stage for at most `lasts`, with `left` operations remaining."""
        self.fault = unit.fault
        self.start = now
        self.by_roles = unit.deposes
        # An outage that hit the leader `deposes` it. A short one then saves more operations for after the failover.
        saves_operations = self._short_outage is not None and unit.deposes
        self.stage = Stage("away", now, now + lasts, 3 * left // 5 if saves_operations else left // 4)

    def failed_over(self, now: int, left: int) -> None:
        """Reschedule the end after a failover.

        The fault continues for half its elapsed time, or its `linger` if longer, within its original limit. With
        `ShortOutage`, it continues for exactly its `linger`.
        """
        linger = self.fault.linger
        if self.stage.name != "away" or self.start is None or not linger or self.has_failed_over:
            return
        self.has_failed_over = True
        if self._short_outage is None:
            end = now + max(linger, (now - self.start) // 2)
            self.stage = Stage("away", None, min(end, self.stage.end), left // 3)
        else:
            # `since` lies just in the past, so operations are dense right after the failover.
            self.stage = Stage("away", now - linger // 100, now + linger, left // 5)

    def update(self, update: Update, left: int) -> None:
        """Track client progress. Without roles, infer a failover if most clients stalled and one succeeds again."""
        op, completion = update.op, update.completion
        if completion is None:
            if self.stage.name == "away":
                self._unserved.setdefault(update.thread, (op.time, op.f))
            return
        self.is_served = completion.outcome == "ok"
        if self.is_served:
            self._latency = completion.time - op.time
            self._succeeded(update.thread, op.f, completion.time or op.time, left)

    def _succeeded(self, thread: int, f: str, now: int, operations_left: int) -> None:
        self._successes += 1
        if self.stage.name == "calm":
            # Restart with small gaps, so that the calm of a working system ends quickly.
            self.stage = Stage("calm", now, self.stage.end, self.stage.reserve)

        if self.stage.name == "away" and self.has_failed_over and f not in READS:
            self._writes += 1
            if self._short_outage is not None and self._writes == self._short_outage.writes:
                self.stage = Stage("away", None, now, operations_left)  # End the outage now.

        # Without roles, a success counts as a failover if this client and a majority of all were stalled until now.
        waiting_since, waiting_f = self._unserved.get(thread, (now, f))
        if f in READS and waiting_f not in READS:
            return  # A server may serve reads without a leader.
        if not self.by_roles and now - waiting_since >= STALL_NS:
            stalled_clients = sum(now - time >= STALL_NS for time, _ in self._unserved.values())
            if 2 * stalled_clients > self._clients:
                self.failed_over(now, operations_left)
        self._unserved.pop(thread, None)
