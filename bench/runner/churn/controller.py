"""Runs quorum churn: keeps changing the majority, so that it depends on servers with stale or incomplete state.

A run is a list of *scenes*, each of which takes one server away. For example, n1 leads, n2 follows and n3 is absent.
`Scene(writes=2, packets=3, leaves="leader", restarts="survivor", stranded=1)` then runs as follows:

1. `_read_and_write`: clients wait for service, read earlier writes, and write twice.
2. `_run_scene`: a further write starts, and the controller waits for the third packet between n1 and n2.
3. `_change_majority`: n3 returns, n2 restarts, and n1 is cut off. n1 gets one *stranded* write, which cannot commit.

A scene with `writes=0` skips part 1, so it can end in the middle of the election that the previous scene caused.
Counting packets reaches such moments without any knowledge of the protocol. `scene.ends_at` selects which ones count:
all ("packets"), those that make a server commit ("response"), or also those that elect it ("broadcast").

Methods that wait are coroutines (stepped.py): read `yield from` as `await`, and `yield Until(time, condition)` as a
wait for whichever comes first. In `requests.read(server, timeout)` and the like, None means the test's timeout.
"""

from collections.abc import Callable, Generator, Mapping, Sequence
from itertools import cycle, islice
from typing import Final

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.cluster.leader_inference import is_leader, likely_leader
from splitbrain.nemesis.family import KILLS
from splitbrain.nemesis.fault import Family, Unit
from splitbrain.nemesis.injection.packet_count import PacketCount
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.scene import DepartureFault, Scene
from splitbrain.nemesis.selection import limit
from splitbrain.reports.metrics.churn import QuorumChange
from splitbrain.systems.system import FaultModel

from ...definition.test import Test
from ...runtimes.actions import Undo
from ..controllers.interface import Until
from ..controllers.stepped import UNTIL_UNDONE, SteppedController, Steps
from ..progress import Extent
from .requests import ChurnRequests, TargetedRequest

SIDE_FAULT_NS: Final = UNTIL_UNDONE - 1
"""Like `UNTIL_UNDONE`, for faults other than a departure. The shrinker counts scenes by that exact duration."""

Attempt = Generator[Until, None, bool]
"""A coroutine that returns whether clients were served."""


class ChurnController(SteppedController):
    """The runtime reports packets to `packet_count`. `changes` records how each scene ended."""

    def __init__(
        self, test: Test, plan: Plan, model: FaultModel, groups: Mapping[str, str], requests: ChurnRequests
    ) -> None:
        max_wait = 2 * model.failover if model.failover else search_tuning.RECOVERY_TIMEOUT_NS
        super().__init__(test, requests, len(plan.faults), max_wait)
        scenes = plan.walk
        self.packet_count = PacketCount(
            needs_sends=model.traced and any(scene.ends_at != "packets" for scene in scenes)
        )
        self._members = [name for name, group in groups.items() if scenes[0].group in ("", group)]
        self._tolerances = [model.tolerance(groups[name]) for name in self._members]
        self.changes: list[QuorumChange] = []
        self._scenes = scenes
        self._begun_scenes = 0
        self._outdated = [*groups] if self._upgrades else []
        """The servers that still run the old version."""
        self._requests = requests
        self._timeout = test.timeout
        self._absent: dict[str, int] = {}
        """The fault id of each absent server, in the order in which they left."""
        self._last_restart: int | None = None  # a fault id
        self._leader = ""
        """The server that leads, or that has begun the election."""
        self._changed_at = 0
        """When the set of absent servers last changed."""
        self._longest_wait = 0
        """The longest time from such a change to an acknowledged write."""

    @property
    def reported_changes(self) -> tuple[QuorumChange, ...]:
        return tuple(self.changes)

    @property
    def extent(self) -> Extent:
        return Extent(self._begun_scenes, len(self._scenes), "steps")

    def began(self, unit: Unit, now: int) -> bool:
        """After a kill, read the latest keys at the killed servers again, because they may have lost them."""
        if unit.fault.family in KILLS:
            pending_reads = self._requests.pending_reads
            pending_reads.add(unit.nodes, pending_reads.written[-search_tuning.KEYS_AFTER_RESTART :], now)
        if unit.fault.unit == self._last_restart:  # The fault model may have spared some servers.
            restarted = unit.nodes if unit.fault.family in KILLS else ()
            self.changes[-1] = self.changes[-1]._replace(restarted=restarted, loses_power=unit.fault.family == "power")
        return False

    def ended(self, unit: int, now: int) -> None:
        """Do nothing, because client responses show when a server is back."""

    def _run_steps(self) -> Steps:
        """Run the scenes. If service stops, restore all servers. If that fails, leave it to the liveness check."""
        yield from self._sleep(search_tuning.INSTANT_NS)
        unserved_count = 0
        for number, scene in enumerate(self._scenes):
            self._begun_scenes += 1
            if scene.writes and not (yield from self._upgrade_share(number / len(self._scenes))):
                return
            if scene.writes and not (yield from self._read_and_write(scene)):
                unserved_count += 1
                yield from self._bring_all_back()
                if (
                    not (yield from self._read_and_write(scene))
                    or unserved_count == search_tuning.MAX_UNSERVED_MAJORITIES
                ):
                    return
            yield from self._run_scene(scene)
            yield from self._sleep(search_tuning.INSTANT_NS)

        # Look for damage from the last scene: first in the remaining majority, then at every server.
        yield from self._read_and_write(Scene(writes=1))
        yield from self._bring_all_back()
        yield from self._upgrade_share(1)
        yield from self._read_everywhere()

    # The requests

    def _read_and_write(self, scene: Scene) -> Attempt:
        """Wait for a leader, read what the last faults may have harmed, and write."""
        requests = self._requests
        if not (yield from self._until_served(requests.read, self._contactable)):
            return False
        yield from self._send_pending_reads()
        if not scene.keeps_key:
            requests.change_key()
        if not (yield from self._until_served(requests.write, self._contactable)):
            return False
        self._longest_wait = max(self._longest_wait, self._now - self._changed_at)

        # A new leader's first write replaces the stranded ones. Move on to another key, so that it stays readable.
        if not scene.keeps_key:
            requests.change_key()
        writers = islice(cycle(self._serving), scene.writes - 1)
        yield from self._await_requests([requests.write(server, self._short_timeout) for server in writers])

        # An absent server may still believe that it leads. The read stays open when the server returns.
        for server in self._absent:
            requests.read(server, None)
        yield from self._sleep(requests.latency + search_tuning.MIN_TIMEOUT_NS)
        return True

    def _strand_writes(self, scene: Scene, departing: str) -> None:
        """Send writes to the departing server. They cannot commit, so clients wait only until it has received them."""
        stranded = scene.stranded
        if stranded and not scene.keeps_key:
            self._requests.change_key()
        if stranded and scene.ends_at != "packets":  # One client keeps waiting, in case the server leads again.
            self._requests.write(departing, None)
            self._requests.skip_key()
            stranded -= 1
        for _ in range(stranded):
            self._requests.write(
                departing, min(self._timeout, 2 * self._requests.latency + search_tuning.MIN_TIMEOUT_NS)
            )

    def _until_served(self, send: Callable[[str, int | None], TargetedRequest], servers: Sequence[str]) -> Attempt:
        """Try the servers in turn until one succeeds. Requests cost CPU time, so back off during a long election."""
        started_at = self._now
        attempts = list[TargetedRequest]()

        def is_served() -> bool:
            return any(attempt.has_succeeded for attempt in attempts)

        # Servers that have served since the last change come first. Each has at most one open attempt.
        for server in cycle(sorted(servers, key=lambda name: name not in self._serving)):
            if is_served() or self._now >= started_at + self._max_wait:
                break
            gap = max(search_tuning.PROBE_GAP_NS, int(search_tuning.PROBE_GROWTH * (self._now - started_at)))
            if all(attempt.is_over for attempt in attempts if attempt.server == server):
                attempts.append(send(server, min(self._timeout, self._short_timeout + 2 * gap)))
            yield Until(self._now + gap, is_served)
        self._requests.drop_unsent()
        return is_served()

    def _send_pending_reads(self) -> Steps:
        """Read each key at the servers where it has not been read since its last write.

        A second round covers keys on which servers differed, and clients that reconnected.
        """
        for _ in range(2):
            reads = (self._requests.read_pending(server, self._short_timeout) for server in self._contactable)
            yield from self._await_requests([read for batch in reads for read in batch])

    def _read_everywhere(self) -> Steps:
        """Read at each server. Wait no longer than an election, because a server may respond only while it leads."""
        self._max_wait = self._election_timeout
        for server in self._contactable:
            yield from self._until_served(self._requests.read, [server])
        yield from self._send_pending_reads()

    def _await_requests(self, pending: Sequence[TargetedRequest]) -> Steps:
        """Wait for the requests. If one fails, drop the unsent requests for the same server."""
        end = self._now + self._election_timeout
        while pending and self._now < end:
            yield Until(end, lambda: any(request.is_over for request in pending))  # noqa: B023
            for request in pending:
                if request.is_over and not request.has_succeeded:
                    self._requests.drop_unsent(request.server)
            pending = [request for request in pending if not request.is_over]

    # The faults

    def _run_scene(self, scene: Scene) -> Steps:
        """Wait for the packet that ends the scene, and then change the majority."""
        if scene.ends_at != "packets":
            yield from self._await_trigger(scene)
        elif scene.writes:
            yield from self._count_in_writes(scene.packets)
        else:
            yield from self._count_in_election(scene.packets)
        self._change_majority(scene)

    def _await_trigger(self, scene: Scene) -> Steps:
        """Wait until a server is elected or commits. A commit needs a write, which goes to the likely leader."""
        packet_count = self.packet_count
        yield from self._find_leader() if scene.writes else self._sleep(search_tuning.BACKLOG_DRAIN_NS)
        packet_count.begin(scene.packets, self._present, self._now, scene.ends_at)
        deadline = self._now + self._election_timeout
        while not packet_count.is_complete and self._now < deadline:
            # In an election, the likely winner is the first server that sent any packet (`first_speaker`).
            if scene.writes or (scene.ends_at == "response" and packet_count.first_speaker):
                self._write_at(self._leader if scene.writes else packet_count.first_speaker)
            yield Until(self._now + search_tuning.PROBE_GAP_NS, lambda: packet_count.is_complete)
        yield from self._sleep(search_tuning.INSTANT_NS)
        self._leader = self._acting_leader(scene)

    def _write_at(self, guess: str) -> None:
        """Write at a server in a leading role, or else at the guessed leader if it has clients."""
        server = likely_leader(self.packet_count.servers, self._contactable, guess)
        self._requests.write(server, self._short_timeout)

    def _acting_leader(self, scene: Scene) -> str:
        """The receiver of the message that ended the scene, or else a server in a leading role."""
        if scene.ends_at != "packets" and self.packet_count.is_complete:
            _, receiver = self.packet_count.packets[-1]
            return receiver
        return likely_leader(self.packet_count.servers, self._present, self.packet_count.first_sender)

    def _count_in_writes(self, packets: int) -> Steps:
        """Start a write at the leader and one more request, and wait for this many packets between servers."""
        yield from self._find_leader()
        if serving := sorted(self._serving, key=lambda name: name == self._leader):  # The leader sorts last.
            self._requests.write(serving[-1], None)
            self._requests.send_workload_request(serving[0], self._short_timeout)
        yield from self._await_packets(packets, self._short_timeout)

    def _count_in_election(self, packets: int) -> Steps:
        """Wait for this many packets of an election, or of a catch-up if the leader stayed.

        The first server to send in an election is taken for the new leader.
        """
        if self._leader in self._absent:
            yield from self._sleep(search_tuning.BACKLOG_DRAIN_NS)
        yield from self._await_packets(packets, self._election_timeout)
        if self._leader not in self._present:
            self._leader = self.packet_count.first_sender or self._present[0]

    def _find_leader(self) -> Steps:
        """Identify the leader. It sends first while clients are idle. Roles are more reliable, but may be stale."""
        count = self.packet_count
        has_roles = self._has_roles
        count.begin(1, self._present, self._now)
        yield Until(
            self._now + search_tuning.MAX_ROLE_AGE_NS,
            lambda: count.is_complete and (self._is_leader(count.first_sender) or not has_roles),
        )
        self._leader = likely_leader(count.servers, self._present, count.first_sender)

    def _await_packets(self, packets: int, timeout: int) -> Steps:
        self.packet_count.begin(packets, self._present, self._now)
        yield Until(self._now + timeout, lambda: self.packet_count.is_complete)
        # A shrunk run has the fault at a fixed time, which must not be the packet's.
        yield from self._sleep(search_tuning.INSTANT_NS)

    def _change_majority(self, scene: Scene) -> None:
        """Take away the sender or the receiver of the last packet, after any return and restart."""
        leader, follower = self._last_packet_servers()
        departing, survivor = (leader, follower) if scene.leaves == "leader" else (follower, leader)
        self._requests.drop_unsent()
        self._changed_at = self._now
        returning = self._make_room(scene)
        self._restart(scene, survivor, returning)

        # Use the scene's fault type (`by`) if the fault model allows it, and otherwise a partition.
        fault_type = (
            scene.by if scene.by != "partition" and self._may_stop_another(scene.by, returning) else "partition"
        )
        shape = "isolate" if fault_type == "partition" else ""
        self._absent[departing] = self._inject(family=fault_type, shape=shape, on=departing, lasts=UNTIL_UNDONE)
        self._strand_writes(scene, departing)

        packets = len(self.packet_count.packets)
        ending = scene.ends_at if self.packet_count.is_complete else "packets"
        self.changes.append(QuorumChange(packets, bool(scene.writes), departing, fault_type, returning, ending=ending))

    def _make_room(self, scene: Scene) -> str:
        """Bring a server back if a whole minority is absent. Returns its name, or ""."""
        if len(self._absent) < self._minority_size:
            return ""
        returning = [*self._absent][0 if scene.returns == "first" else -1]
        self._outbox.append(Undo(self._absent.pop(returning)))
        return returning

    def _last_packet_servers(self) -> list[str]:
        """The two servers of the last packet, the leader first. Without a packet, any two."""
        talkers = self.packet_count.packets[-1] if self.packet_count.packets else self._present
        return sorted(talkers, key=lambda name: name != self._leader)[:2]

    def _may_stop_another(self, fault_type: DepartureFault, returning: str) -> bool:
        """Whether the fault model allows one more killed or paused server.

        The `returning` server runs at once if it was paused, but still counts as stopped if it was killed.
        """
        servers = self.packet_count.servers
        # A server with `start_attempts` is still starting, and a `blocked` one is paused.
        stopped = [
            name
            for name, server in servers.items()
            if not server.up or server.start_attempts or (server.blocked and name != returning)
        ]
        return all(len(stopped) < limit(fault_type, tolerance) for tolerance in self._tolerances)

    def _restart(self, scene: Scene, survivor: str, returning: str) -> None:
        """Inject the scene's restart if all servers are running. The fault model counts one as down until it serves."""
        target = {"nobody": "", "survivor": survivor, "absent": returning, "all": "all"}[scene.restarts]
        if target and self._are_all_running():
            family: Family = "power" if scene.loses_power else "kill"
            delay, lasts = search_tuning.instant_delay(family), search_tuning.QUICK_RESTART_NS
            self._last_restart = self._inject(family=family, on=target, delay=delay, lasts=lasts)

    def _upgrade_share(self, progress: float) -> Attempt:
        """Upgrade the servers that are due. Each mix of versions gets an equal share of the run, from one new on."""
        server_count = len(self.packet_count.servers)
        while self._outdated and server_count - len(self._outdated) <= progress * server_count:
            yield from self._bring_all_back()
            yield from self._await_restarts()
            if not (self._are_all_running() and (yield from self._read_and_write(Scene(writes=1)))):
                return False
            self._inject(family="upgrade", on=self._outdated.pop(0), lasts=search_tuning.DOWNTIME_NS)
            yield from self._sleep(search_tuning.DOWNTIME_NS)
            yield from self._await_restarts()
        return True

    def _await_restarts(self) -> Steps:
        """Poll, because a server that becomes ready does not wake the runner."""
        deadline = self._now + max(self._max_wait, search_tuning.RECOVERY_TIMEOUT_NS)
        while not self._are_all_running() and self._now < deadline:
            yield from self._sleep(search_tuning.PROBE_GAP_NS)

    def _bring_all_back(self) -> Steps:
        self._outbox += map(Undo, self._absent.values())
        self._absent.clear()
        self._changed_at = self._now
        yield from self._sleep(search_tuning.INSTANT_NS)

    # Observations of the system

    def _are_all_running(self) -> bool:
        servers = self.packet_count.servers.values()
        return all(server.up and not server.start_attempts and not server.blocked for server in servers)

    def _is_leader(self, name: str) -> bool:
        return is_leader(self.packet_count.servers[name])

    @property
    def _has_roles(self) -> bool:
        return any(server.role for server in self.packet_count.servers.values())

    @property
    def _minority_size(self) -> int:
        return (len(self._members) - 1) // 2

    @property
    def _present(self) -> list[str]:
        return [name for name in self._members if name not in self._absent]

    @property
    def _contactable(self) -> list[str]:
        """The present servers that have clients. They may be outside the churn group, as a gateway is."""
        return [name for name in dict.fromkeys(self._requests.pending_reads.contacts) if name not in self._absent]

    @property
    def _serving(self) -> list[str]:
        """The present servers that have served since the last change."""
        return [name for name in self._contactable if self._requests.served_at.get(name, -1) >= self._changed_at]

    @property
    def _election_timeout(self) -> int:
        """A time within which the system very likely elects a leader."""
        return min(self._max_wait, max(search_tuning.MIN_ELECTION_NS, 2 * self._longest_wait))

    @property
    def _short_timeout(self) -> int:
        """A timeout within which a working server very likely responds."""
        if not self._longest_wait:  # No write has been timed yet.
            return self._timeout
        return min(
            self._timeout,
            search_tuning.LATENCY_TIMEOUT_FACTOR * (self._requests.latency + search_tuning.MIN_TIMEOUT_NS),
        )
