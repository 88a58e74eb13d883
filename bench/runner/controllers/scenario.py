"""Runs scenarios: sequences of outages, with a few well-timed client requests (nemesis/planning/scenarios.py).

An *outage* takes servers away until a failover, and then for its `linger`; with 0, for its whole duration. In a
*round*, one client reads and writes a key, and then others (*witnesses*) read it. For example:

    faults                         ▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓                      ▓▓▓▓▓▓▓
                                   outage    failover  return
    clients   round  read all  write  write  round           round  read all  write

The next outage begins only when clients were served again. Otherwise it might repair a system that is stuck. The
requests never depend on a fault that has not begun, so that a further fault changes nothing before it.

Start at `_run_steps`, a coroutine that `actions` resumes. `yield Until(time, condition)` waits for whichever comes
first. Calls such as `rounds.write(now)` only give the clients a task; `rounds.is_done` tells when it is finished.
"""

from collections import deque
from collections.abc import Iterator
from random import Random
from typing import Final

from splitbrain.nemesis.fault import Fault, Unit
from splitbrain.nemesis.plan import Plan, Traffic
from splitbrain.nemesis.planning.scenarios import MAX_DENSE_NS
from splitbrain.nemesis.sampling import log_uniform
from splitbrain.support.units import NEVER
from splitbrain.systems.random_streams import stream

from ...definition.generators import DONE, Context, Step, Update
from ...runtimes.actions import Action, Inject, Undo
from ..requests.scenario import WITNESSES, Rounds
from .interface import Until
from .outage_triggers import OutageTriggers

REST_FRACTIONS: Final = (1 / 200, 1 / 3)
"""The bounds of the quiet time after an outage, as fractions of the time scale."""
LAST_ROUND_FRACTION: Final = 2 / 3
"""If no failover was seen after this fraction of an outage, clients run a round."""


class ScenarioController:
    """A `FaultController`, and also the generator of the fault phase. Times are nanoseconds.

    The fault phase ends early if clients are not served for the time `max_wait`. An outage begins in the middle of
    `writers` writes.
    """

    warnings: Final = ()

    def __init__(self, plan: Plan, rounds: Rounds, *, max_wait: int, writers: int, seed: int) -> None:
        self._rounds = rounds
        self._scale = plan.outline.scale  # the time within which the system's timers expire
        self._max_wait = max_wait
        self._seed = seed
        self._writers = writers
        self._triggers = OutageTriggers(plan.faults)
        self._traffic = dict(plan.traffic)  # the type of requests during each outage, by fault id
        self._outages: deque[Fault] = deque()
        self._next_outage: Fault | None = None
        self._current: Unit | None = None
        self._has_failed_over = False
        self._now = 0
        self._outbox: list[Action] = []
        self._steps = self._run_steps()
        self._until: Until | None = Until(0)
        """The time or condition that ends the current step, or None after the last step."""

    # The faults

    def begin(self, now: int) -> None:
        self._now = now

    def end(self) -> None:
        self._until = self._current = None
        self._triggers.clear()

    def on_outage_due(self, fault: Fault, now: int) -> None:
        """An outage may begin when the earlier ones are over."""
        self._outages.append(fault)

    def actions(self, now: int) -> list[Action]:
        self._now = now
        while self._until is not None and (now >= self._until.time or self._until.condition()):
            self._until = next(self._steps, None)
        actions, self._outbox = self._outbox, []
        return self._triggers.actions(now) + actions

    def wake(self, now: int, latest: int) -> int:
        return self._triggers.wake(latest if self._until is None else min(latest, self._until.time))

    def deadline(self, now: int) -> int:
        return now if self._until is None else now + self._max_wait

    def began(self, unit: Unit, now: int) -> bool:
        if unit.fault.outage:
            self._current = unit
            self._has_failed_over = False
            self._triggers.fire("outage", unit.fault.unit, now)
        return unit.fault.outage

    def failed_over(self, unit: int, now: int) -> None:
        if self._is_current(unit):
            self._has_failed_over = True
            self._triggers.fire("failover", unit, now)

    def ended(self, unit: int, now: int) -> None:
        if self._is_current(unit):
            following = self._triggers.fire("return", unit, now)
            self._current = None
            self._next_outage = following and following[0]

    # The requests

    def next(self, context: Context) -> Step:
        return DONE if self._until is None else self._rounds.next(context)

    def update(self, update: Update) -> None:
        self._rounds.update(update)

    # The sequence of steps

    def _run_steps(self) -> Iterator[Until]:
        stream_name = "start"
        while True:
            random = stream(self._seed, "nemesis", "calm", stream_name)
            yield from self._calm(random)
            if not self._rounds.is_done:  # Clients were not served, which ends the fault phase.
                return
            self._rounds.write(self._now, writes=self._writers)
            yield Until(self._now + 1 + int(random.random() * self._rounds.latency))  # into the middle of that write
            outage = self._outages.popleft() if self._outages else None
            if outage is None:
                return
            while outage is not None:  # An outage triggered by the previous one's return follows without a calm.
                yield from self._run_outage(outage)
                stream_name = str(outage.unit)
                outage, self._next_outage = self._next_outage, None

    def _calm(self, random: Random) -> Iterator[Until]:
        """Run a round, let the servers rest, and read all written keys. Stop early if clients are not served."""
        rounds = self._rounds
        rounds.round(self._now, witnesses=WITNESSES if self._has_failed_over else 1)
        yield Until(self._now + self._max_wait, lambda: rounds.is_done)
        if rounds.is_done:
            yield Until(self._now + int(self._scale * log_uniform(random, *REST_FRACTIONS)))
            rounds.read_all(self._now)
            yield Until(self._now + self._max_wait, lambda: rounds.is_done)

    def _run_outage(self, planned: Fault) -> Iterator[Until]:
        self._outbox.append(Inject(planned))
        yield Until(NEVER, lambda: self._current)
        assert self._current is not None
        if self._current.nodes or self._current.grudge:  # It hit a node or a link.
            yield from self._drive_clients(self._current.fault, self._traffic_during(planned, self._current.fault))
        if not self._is_over():
            self._outbox.append(Undo(planned.unit))
            yield Until(NEVER, self._is_over)

    def _traffic_during(self, planned: Fault, begun: Fault) -> Traffic:
        """As planned, unless the outage found no leader and was cut too short for rounds (injection/targets.py)."""
        has_missed_leader = planned.linger and not begun.linger
        return (
            "workload"
            if has_missed_leader and begun.lasts <= MAX_DENSE_NS
            else self._traffic.get(planned.unit, "write")
        )

    def _drive_clients(self, outage: Fault, traffic: Traffic) -> Iterator[Until]:
        """Drive the clients during an outage. After a failover, wait for an acknowledged write and for its `linger`."""
        rounds, start = self._rounds, self._now
        end = start + outage.lasts
        if traffic in ("workload", "flood"):
            start_traffic = rounds.flood if traffic == "flood" else rounds.run_workload
            start_traffic(start)
            yield Until(end, self._is_over)
            return

        # Wait for the failover with few requests or none. If it is late, try a round.
        if traffic == "rest":
            rounds.rest(start)
        else:
            rounds.write(start, witnesses=WITNESSES)
        yield Until(start + int(LAST_ROUND_FRACTION * outage.lasts), self._has_failed_over_or_ended)
        if not self._has_failed_over_or_ended():
            rounds.round(self._now)
            yield Until(end, self._has_failed_over_or_ended)

        # Test the new leader while the old one is still away.
        if self._has_failed_over and not self._is_over():
            failed_over_at = self._now
            rounds.round(failed_over_at)
            yield Until(failed_over_at + self._scale // 2, lambda: rounds.is_done or self._is_over())
            yield Until(failed_over_at + outage.linger if outage.linger else end, self._is_over)

    def _is_current(self, unit: int) -> bool:
        return self._current is not None and self._current.fault.unit == unit

    def _is_over(self) -> bool:
        return self._current is None

    def _has_failed_over_or_ended(self) -> bool:
        return self._has_failed_over or self._is_over()
