"""Performs the faults and requests of a walk, and records them so that a plain run repeats the same events.

Two rules make the recording exact. The walker acts only at instants at which nothing else happens (`sleep`). And the
actions of one instant have the order of a plain run: ends of faults by id, then new faults, then requests.

Methods that wait are coroutines (controllers/stepped.py): read `yield from` as `await`. Times are nanoseconds.
"""

from collections.abc import Callable, Generator
from dataclasses import dataclass, replace
from typing import Any, Final

import msgspec

from splitbrain.nemesis.fault import Fault, Trigger, Unit
from splitbrain.nemesis.search_tuning import INSTANT_NS
from splitbrain.support.units import MILLISECOND

from ..definition.generators import Context, Request, Step, Update, Wait
from ..definition.recorded_walk import WalkRecord
from ..definition.test import Test
from ..runner.controllers.interface import Until
from ..runner.controllers.stepped import UNTIL_UNDONE, SteppedController, Steps
from ..runtimes.actions import Action, Inject, Undo

type Condition = Callable[[], object]
type Attempt = Generator[Until, None, bool]
"""A coroutine that returns whether it has succeeded."""

POLL_NS: Final = 50 * MILLISECOND


@dataclass(eq=False, slots=True)
class Call:
    """A request that the walker has sent at the time `sent`."""

    request: Request
    sent: int
    is_over: bool = False
    has_succeeded: bool = False
    is_meant_to_read: bool = False
    """A workload without reads of single keys may write instead. That must not count as a move of the key, because
    each move causes reads at the other servers, and they would never end.
    """


class Clients:
    """The generator of a walk's requests. None waits for a busy client, because it would begin at an event."""

    def __init__(self, on_update: Callable[[Call, Update], None]) -> None:
        self.open: dict[int, Call] = {}
        """The call of each busy thread."""
        self.invoked: list[Request] = []
        self._unsent: list[Request] = []
        self._on_update = on_update

    def send(self, thread: int, request: Request, now: int) -> Call:
        self._unsent.append(request)
        call = self.open[thread] = Call(request, now)
        return call

    def next(self, context: Context) -> Step:
        if not self._unsent or self._unsent[0].thread not in context.free:  # The runner may be probing.
            return Wait()
        self.invoked.append(self._unsent.pop(0))
        return self.invoked[-1]

    def update(self, update: Update) -> None:
        call, completion = self.open[update.thread], update.completion
        if completion is not None:
            del self.open[update.thread]
            call.is_over = True
            is_mismatch = completion.outcome == "fail" and not completion.error  # of a `cas`
            call.has_succeeded = completion.outcome == "ok" or is_mismatch
        self._on_update(call, update)


class Driver(SteppedController):
    """Its faults are numbered from `first_unit`. `is_recordable` is as in `WalkRecord`."""

    def __init__(self, test: Test, first_unit: int, max_wait: int, clients: Clients, *, is_recordable: bool) -> None:
        super().__init__(test, clients, first_unit, max_wait)
        self.clients = clients
        self._is_recordable = is_recordable
        self.step_starts: list[int] = []
        self.pairs: dict[int, str] = {}
        self._faults: dict[int, Fault] = {}
        self._began_at: dict[int, int] = {}
        self._ends: dict[int, int] = {}
        """When each active fault will end."""
        self._started_at = 0
        self._ended_at: int | None = None

    @property
    def now(self) -> int:
        return self._now

    @property
    def walk_record(self) -> WalkRecord:
        faults, requests = tuple(self._faults.values()), tuple(self.clients.invoked)
        return WalkRecord(faults, requests, self._is_recordable, self._ended_at, tuple(self.step_starts), self.pairs)

    def sleep(self, time: int, until: Condition = bool) -> Steps:
        """Wait for this time, or until just after the condition holds. The default, `bool()`, never does.

        At the very time of an event, a read would also count as concurrent with the write that was just acknowledged.
        """
        end = self._now + max(time, INSTANT_NS)
        yield Until(end, until)
        if self._now < end:
            yield Until(self._now + INSTANT_NS)

    def poll(self, condition: Condition, timeout: int) -> Attempt:
        """Wait for a condition that does not wake the runner, such as a server that becomes ready."""
        deadline = self._now + timeout
        yield from self.sleep(INSTANT_NS)
        while not condition() and self._now < deadline:
            yield from self.sleep(POLL_NS)
        return bool(condition())

    def start_fault(self, lasts: int = UNTIL_UNDONE, **fields: Any) -> int:
        """Begin a fault with these fields of `Fault`, and return its id. The fault model may weaken it."""
        fault = self.new_fault(self._now, lasts, **fields)
        self._outbox.append(Inject(fault))
        return fault.unit

    def new_fault(self, at: int | Trigger, lasts: int = UNTIL_UNDONE, **fields: Any) -> Fault:
        """Record a fault that is about to begin."""
        fault = Fault(unit=next(self._unit_ids), at=at, lasts=lasts, **fields)
        self._faults[fault.unit] = fault
        return fault

    def end_fault(self, unit: int) -> None:
        """End a fault now, or at the next instant if it has only just begun."""
        fault = self._faults[unit]
        began_at = self._began_at.get(unit, self._now)
        lasts = max(self._now - began_at, INSTANT_NS)
        if lasts < fault.lasts:
            self._faults[unit] = msgspec.structs.replace(fault, lasts=lasts)
            if unit in self._ends:
                self._ends[unit] = began_at + lasts

    def send_request(self, request: Request, thread: int, **fields: Any) -> Call:
        timed = replace(request, thread=thread, at=self._now - self._started_at, pause=0, **fields)
        return self.clients.send(thread, timed, self._now)

    # The interface of a controller

    def begin(self, now: int) -> None:
        super().begin(now)
        self._started_at = now

    def end(self) -> None:
        super().end()
        self._ended_at = self._now
        self._ends.clear()  # The heal ends all faults.

    def actions(self, now: int) -> list[Action]:
        injections = super().actions(now)
        if not self._ends or min(self._ends.values()) > now:
            return injections
        due = sorted(unit for unit, end in self._ends.items() if end <= now)
        for unit in due:
            del self._ends[unit]
        return [*map(Undo, due), *injections]

    def wake(self, now: int, latest: int) -> int:
        return min((super().wake(now, latest), *self._ends.values()))

    def began(self, unit: Unit, now: int) -> bool:
        number = unit.fault.unit
        if number not in self._faults or self._ended_at is not None:  # The runner ends all others.
            return False
        self._began_at[number] = now
        self._ends[number] = now + self._faults[number].lasts
        return True

    def ended(self, unit: int, now: int) -> None:
        """Do nothing, because the driver has ended the fault itself."""
