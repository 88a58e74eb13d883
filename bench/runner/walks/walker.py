"""The base class of the controllers of walks: the faults, requests and waits of which their steps consist.

A walker knows nothing about the protocol. It measures how long requests and failovers take, and scales its waits to
that. It finds the leader from the servers' roles, and from traffic (nemesis/injection/packet_count.py).

Methods that wait are coroutines (controllers/stepped.py): read `yield from` as `await`.
"""

from abc import abstractmethod
from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from random import Random
from typing import Any, Final

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.cluster.leader_inference import is_leader, likely_leader
from splitbrain.nemesis.family import FILE_ERRORS, KILLS, STOPS
from splitbrain.nemesis.fault import Fault, Trigger, Unit
from splitbrain.nemesis.injection.file_call_count import FileCallCount
from splitbrain.nemesis.injection.packet_count import PacketCount
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.scene import Ending
from splitbrain.nemesis.search_tuning import INSTANT_NS, QUICK_RESTART_NS
from splitbrain.nemesis.selection import limit
from splitbrain.nemesis.walk_steps import StepRecord
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.system import FaultModel

from ...definition.test import Test
from ...runtimes.actions import Inject, Undo
from ..churn.requests import TargetedRequest
from ..controllers.interface import Until
from ..controllers.stepped import UNTIL_UNDONE, SteppedController, Steps
from ..preparation import selected_families
from ..progress import Extent
from .requests import WalkRequests

type Attempt = Generator[Until, None, bool]
"""A coroutine that returns whether clients were served."""
type Condition = Callable[[], object]

ASSUMED_ELECTION_NS: Final = 700 * MILLISECOND
"""The usual length of a failover, until the walk has seen one."""
PROBES_PER_ELECTION: Final = 5
BRIEF_LATENCIES: Final = 6
POLL_NS: Final = 25 * MILLISECOND
MAX_WRITES: Final = 40
"""The most writes with which a step tries to cause a compaction. A low knob needs fewer."""


class Walker(SteppedController):
    """`members` are the servers that get faults. Times are nanoseconds."""

    def __init__(
        self, test: Test, model: FaultModel, groups: Mapping[str, str], plan: Plan, requests: WalkRequests
    ) -> None:
        max_wait = 2 * model.failover if model.failover else search_tuning.RECOVERY_TIMEOUT_NS
        super().__init__(test, requests, len(plan.faults), max_wait)
        self.model = model
        self.members = [name for name in groups if plan.steps[0].group in ("", groups[name])]
        tolerance = model.tolerance(groups[self.members[0]])
        selected = selected_families(test)
        self.stop_families = [name for name in ("pause", "kill") if name in selected and limit(name, tolerance)]
        self.has_failovers = model.failover != 0 and len(self.members) >= 3 and "partition" in selected
        self.requests = requests
        self.packets = PacketCount(needs_sends=model.traced)
        self.file_calls = FileCallCount()
        self.random = Random()
        """Each step seeds it, so that removing one step does not change the choices of the others."""
        self.leader = self.members[0]
        """The server that acknowledged the last write, or that seems to have won an election since."""
        self.faults: dict[int, tuple[str, ...]] = {}
        """The active faults by id, each with the servers that it keeps out of the majority."""
        self.records: list[StepRecord] = []
        self.may_compact = model.traced
        """False once many writes have not caused a compaction."""
        self._plan = plan
        self._timeout = test.timeout
        self._elections: list[int] = []  # how long each failover took
        self._last_writer = self.leader
        self._leader_left_at = 0
        self._stops: list[int] = []  # the ids of kills and pauses
        self._degraded: set[str] = set()  # the servers that have had disk errors since they were last killed

    @property
    def step_records(self) -> tuple[StepRecord, ...]:
        return tuple(self.records)

    @property
    def extent(self) -> Extent:
        return Extent(len(self.records), len(self._plan.narrow or self._plan.combined), "steps")

    def began(self, unit: Unit, now: int) -> bool:
        fault = unit.fault
        absent = unit.nodes if fault.family in STOPS else self._cut_off_by(unit)
        if fault.unit in self.faults:
            self.faults[fault.unit] = absent
        if self._last_writer in absent:
            self._leader_left_at = now
        if fault.family in STOPS:
            self._stops.append(fault.unit)
        if fault.family in FILE_ERRORS:
            self._degraded.update(unit.nodes)
        elif fault.family in KILLS:
            self._degraded.difference_update(unit.nodes)
        return False

    def ended(self, unit: int, now: int) -> None:
        self.faults.pop(unit, None)

    def _run_steps(self) -> Steps:
        yield from self.sleep(INSTANT_NS)
        if not (yield from self.serve(self._max_wait)):
            return
        yield from self._walk()

        # Look for damage from the last step: first in the remaining majority, then at every server.
        if (yield from self.restore_service()):
            yield from self.read_keys(self.leader)
            self.heal()
            yield from self.sleep(self.election_time)
            yield from self.read_elsewhere()

    @abstractmethod
    def _walk(self) -> Steps:
        """Perform the steps. If service does not return without faults, stop and leave it to the liveness check."""

    def _begin_step(self, seed: int) -> None:
        self.random.seed(seed)
        self.records.append(StepRecord(self._now))

    # Servers

    @property
    def present(self) -> list[str]:
        """The members that may be part of the majority, as far as the walk's own faults go."""
        return [name for name in self.members if name not in self.absent] or self.members

    @property
    def absent(self) -> list[str]:
        return [name for name in self.members if any(name in names for names in self.faults.values())]

    @property
    def _has_majority(self) -> bool:
        return len(self.absent) < len(self.members) / 2

    def others(self, server: str) -> list[str]:
        return [name for name in self.members if name != server]

    def is_running(self, server: str) -> bool:
        state = self.packets.servers[server]
        return state.up and not state.blocked

    def _is_serving(self, server: str) -> bool:
        return self.is_running(server) and not self.packets.servers[server].start_attempts

    def contact_for(self, server: str) -> str:
        """Return the server itself if it has clients. Otherwise return one that has, such as a gateway."""
        contacts = self.requests.contacts
        return server if server in contacts else self.random.choice([*filter(self.is_running, contacts)] or contacts)

    def _cut_off_by(self, partition: Unit) -> tuple[str, ...]:
        """Return the members that cannot exchange messages with a majority."""
        cut = {frozenset(link) for link in partition.grudge}
        reach = {name: sum({name, other} not in cut for other in self.members) for name in self.members}
        return tuple(name for name, count in reach.items() if count <= len(self.members) / 2)

    # Times

    @property
    def now(self) -> int:
        return self._now

    @property
    def brief_time(self) -> int:
        """A time within which a working server very likely responds."""
        if not self.requests.success_count:
            return self._timeout
        return BRIEF_LATENCIES * (self.requests.latency + search_tuning.MIN_TIMEOUT_NS)

    @property
    def election_time(self) -> int:
        """The length of a failover that needs a timeout. It is the upper quartile, because a handover needs none."""
        lengths = sorted(self._elections) or [ASSUMED_ELECTION_NS]
        return lengths[len(lengths) * 3 // 4]

    @property
    def election_limit(self) -> int:
        """A time within which a connected majority very likely serves again."""
        if not self._elections:
            return self._max_wait
        return min(self._max_wait, max(search_tuning.MIN_ELECTION_NS // 2, 3 * self.election_time))

    def sleep(self, time: int, until: Condition = bool) -> Steps:
        """Wait for this time, or until just after the condition holds. The default, `bool()`, never does.

        Nothing may begin at the very time of an event. A shrunk run has fixed times, and could swap the two. A read
        would also count as concurrent with the write that has just been acknowledged.
        """
        end = self._now + time
        yield Until(end, until)
        if self._now < end:
            yield Until(self._now + INSTANT_NS)

    def await_packets(
        self, count: int, timeout: int, among: Iterable[str] = (), ending: Ending = "packets", until: Condition = bool
    ) -> Attempt:
        """Wait for packets between the present servers, or these. Return whether they came."""
        self.packets.begin(count, [*among] or self.present, self._now, ending)
        yield from self.sleep(timeout, lambda: self.packets.is_complete or until())
        return self.packets.is_complete

    # Faults

    def new_fault(self, at: int | Trigger, *, lasts: int = UNTIL_UNDONE, heals: bool = True, **fields: Any) -> Fault:
        """Make a fault that is about to begin. If it `heals`, it ends at the next `heal`, or else after `lasts`."""
        fault = Fault(unit=next(self._unit_ids), at=at, lasts=lasts, **fields)
        if heals:
            self.faults[fault.unit] = ()
        return fault

    def inject(self, **fields: Any) -> Generator[Until, None, int]:
        """Begin a fault, and return its id. The fault model may weaken it."""
        fault = self.new_fault(self._now, **fields)
        self._outbox.append(Inject(fault))
        yield from self.sleep(INSTANT_NS)
        return fault.unit

    def isolate(self, server: str) -> Generator[Until, None, int]:
        return self.inject(family="partition", shape="isolate", on=server)

    def restart(self, servers: str, *, loses_power: bool = False) -> Steps:
        family = "power" if loses_power else "kill"
        delay = search_tuning.instant_delay(family)
        yield from self.inject(family=family, on=servers, delay=delay, lasts=QUICK_RESTART_NS)

    def heal(self, units: Iterable[int] | None = None) -> None:
        """End these faults, or all. No packet passes before a fault that is injected next."""
        for unit in [*(self.faults if units is None else units)]:
            if self.faults.pop(unit, None) is not None:
                self._outbox.append(Undo(unit))

    def repair(self) -> Steps:
        """End all faults, and restart a server that may refuse requests because of its disk errors."""
        self.heal()
        yield from self._restart_degraded()

    def _restart_degraded(self) -> Steps:
        for server in sorted(self._degraded):
            yield from self.restart(server)
        self._degraded.clear()

    def start_all(self) -> Steps:
        """Wait until no server counts as down, because the fault model may allow only one."""
        self.heal(self._stops)
        yield from self._restart_degraded()
        deadline = self._now + self.election_limit
        while self._now < deadline and not all(map(self._is_serving, self.members)):
            yield from self.sleep(POLL_NS)  # A server that becomes ready does not wake the runner.

    # Requests

    def write(self, server: str, timeout: int = 0) -> TargetedRequest:
        contact = self.contact_for(server)
        return self.requests.write(contact, timeout or self._timeout_at(contact))

    def read(self, server: str) -> TargetedRequest:
        """Read the key of the last acknowledged write."""
        contact = self.contact_for(server)
        return self.requests.read(contact, self._timeout_at(contact))

    def finish(self, requests: Sequence[TargetedRequest], until: Condition = bool) -> Attempt:
        """Wait briefly for the requests, and return whether any has succeeded."""
        yield from self.sleep(2 * self.brief_time, lambda: until() or all(each.is_over for each in requests))
        self.requests.drop_unsent()
        return any(request.has_succeeded for request in requests)

    def write_until(self, is_done: Condition, most: int) -> Steps:
        """Write at the leader, a few times at once, as long as that succeeds."""
        width = self.random.randint(1, min(3, most))
        for _ in range(0, most, width):
            has_written = yield from self.finish([self.write(self.leader) for _ in range(width)], is_done)
            if is_done() or not has_written:
                return

    def write_to_compact(self, has_compacted: Condition) -> Steps:
        """Write until a server compacts its files. If many writes are not enough, do not try again in this run."""
        if not self.may_compact:
            return
        acknowledged = self.requests.success_count
        yield from self.write_until(has_compacted, MAX_WRITES)
        self.may_compact = bool(has_compacted()) or self.requests.success_count - acknowledged < MAX_WRITES

    def read_keys(self, server: str) -> Steps:
        for key in self.requests.recent_keys:
            yield from self.finish([self.requests.read_key(self.contact_for(server), key, self.brief_time)])

    def read_elsewhere(self) -> Steps:
        """Read the last acknowledged write at every server but the leader, including those that are cut off."""
        readers = [name for name in self.requests.contacts if name != self.leader and self.is_running(name)]
        yield from self.finish([self.read(name) for name in readers])

    def serve(self, timeout: int, *, stops_at_commit: bool = False) -> Attempt:
        """Wait until a new write is acknowledged, or with `stops_at_commit` only until its response is sent.

        Requests cost CPU time, so there are none while the servers are silent. But a server that seems to have won
        gets one at once, because a deposed leader is dangerous only for a short time.
        """
        started_at = self._now
        writes: list[TargetedRequest] = []

        def is_served() -> bool:
            return any(write.has_succeeded for write in writes)

        def probe(*, reads: bool = False) -> None:
            if not any(write.server == self.leader and not write.is_over for write in writes):
                if reads:  # A new leader may not know yet what its predecessor has committed.
                    self.read(self.leader)
                writes.append(self.write(self.leader))

        self.packets.broadcaster = ""
        if self.leader in self.present:
            probe()
        while not is_served() and self._now < started_at + timeout:
            waited = self._now - started_at
            gap = max(self.election_time, waited) // PROBES_PER_ELECTION
            has_broadcast = yield from self.await_packets(1, gap, ending="broadcast", until=is_served)
            if is_served() or (has_broadcast and stops_at_commit and self.packets.has_responded):
                break
            self.leader = self._likely_leader()
            if self.packets.first_speaker or waited > self.election_time or len(self.present) == 1:
                probe(reads=has_broadcast)
        self.requests.drop_unsent()
        if not is_served() and self._now >= started_at + timeout:
            self._leader_left_at = 0
            return False
        self._record_leader(self._likely_leader(is_served=True))
        return True

    def restore_service(self) -> Attempt:
        """Wait until clients are served. If the active faults prevent that, end them."""
        while not self._has_majority:
            yield from self.sleep(self.random.choice((self.brief_time, self.election_time)))
            if separating := [unit for unit, absent in self.faults.items() if absent]:
                self.heal([self.random.choice(separating)])
        if (self.faults or self._degraded) and (yield from self.serve(self.election_limit)):
            return True
        yield from self.repair()
        return (yield from self.serve(self._max_wait))

    def _timeout_at(self, contact: str) -> int:
        """Wait for several elections, because a late response may be the only sign of damage. Keep one client free."""
        return self.election_limit if self.requests.idle_clients(contact) > 1 else self.brief_time

    def _likely_leader(self, *, is_served: bool = False) -> str:
        """Traffic is the best evidence, because a polled role may be outdated, and a follower may forward writes."""
        present, responder = self.present, self.packets.responder
        if is_served and responder in present and is_leader(self.packets.servers[responder]):
            return responder
        if self.packets.broadcaster in present:
            return self.packets.broadcaster
        return likely_leader(self.packets.servers, present, self.packets.first_speaker or self.leader)

    def _record_leader(self, leader: str) -> None:
        if leader != self._last_writer and self._leader_left_at:
            self._elections.append(self._now - self._leader_left_at)
        self.leader = self._last_writer = leader
        self._leader_left_at = 0
