"""Runs crash-point injection, which kills a server or cuts its power just before a file operation (a *crash point*).

Many file operations occur only in rare situations, such as a compaction or a catch-up. This controller provokes them
with *moves*, one method each. Meanwhile, `CrashPointSelector` decides independently where to stop a server:

    moves    depose ────── idle ── burst ─────── restart ──── lag ─────── depose …
    selector       kill kill    kill   power kill       kill         kill

Moves need no knowledge of the server. Each starts once all servers are ready and all clients were served. If that does
not happen, the fault phase ends, so that no further fault repairs the system or hides the cause.

Moves are coroutines (stepped.py): `yield Until(time, condition)` waits for whichever comes first.
"""

from collections.abc import Callable, Iterator, Mapping
from itertools import product
from typing import Final

from splitbrain.nemesis.cluster.leader_inference import is_leader, likely_leader
from splitbrain.nemesis.fault import Family, Unit
from splitbrain.nemesis.injection.crash_point_selector import CrashPointSelector
from splitbrain.nemesis.plan import Aim, Move
from splitbrain.nemesis.search_tuning import (
    BURST_OPERATIONS,
    DOWNTIME_NS,
    FILL_OPERATIONS,
    FINAL_MOVE,
    INSTANT_NS,
    MAX_MOVE_ROUNDS,
    MIN_FAULTS_PER_ROUND,
    OPERATIONS_BEFORE_UPGRADE,
    RECOVERY_TIMEOUT_NS,
    REJOIN_NS,
    RUSH_REQUESTS,
    STUCK_AFTER_NS,
    TIME_SKIP_NS,
    instant_delay,
)
from splitbrain.support.units import NEVER, SECOND
from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import FaultModel

from ...definition.test import Test
from ...runtimes.actions import Action, Undo
from ..controllers.interface import Until
from ..controllers.stepped import UNTIL_UNDONE, SteppedController, Steps
from ..progress import Extent
from ..requests.backoff import Backoff
from .requests import CrashPointRequests


class CrashPointController(SteppedController):
    """Runs the moves, while the runtime reports crash points to the selector."""

    def __init__(self, test: Test, aim: Aim, model: FaultModel, requests: CrashPointRequests, first_unit: int) -> None:
        self._failover = model.failover or RECOVERY_TIMEOUT_NS
        super().__init__(
            test, Backoff(requests), first_unit, max(RECOVERY_TIMEOUT_NS, model.liveness or 0, 2 * self._failover)
        )
        self.selector = CrashPointSelector(aim, model, self._unit_ids, test.seed)
        # Stop no server before an initial blackout: a restart makes all files durable, which would hide missing syncs.
        self.selector.is_held = aim.moves[:1] in (("blackout",), ("fill",))
        self._aim = aim
        self._requests = requests
        self._has_failovers = model.failover != 0  # None means an unknown failover time, and 0 no failover.
        self._disturbed_at = 0
        """When a fault last began or ended."""
        self._power_fails_at = NEVER
        """The end of the current disk stall."""
        self._begun_moves = 0
        self._operations = sorted(model.admin)
        self._random = stream(test.seed, "nemesis", "maintenance")
        self._under_load: int | None = None
        """The active fault that writes should overlap."""

    @property
    def extent(self) -> Extent:
        if self._aim.most:
            return Extent(len(self.selector.faults), self._aim.most, "crash points")
        return Extent(self._begun_moves, len(self._aim.moves), "steps")

    def begin(self, now: int) -> None:
        super().begin(now)
        self._disturbed_at = now

    def actions(self, now: int) -> list[Action]:
        if now >= self._power_fails_at:  # The reads during the stall came from memory, so they showed no loss.
            self._power_fails_at = NEVER
            self._requests.read_all()
        waited = now - max(self._requests.served_since, self._disturbed_at)
        # While clients are not served, the selector stops no other server than its last one.
        self.selector.is_stalled = waited > STUCK_AFTER_NS and bool(self.selector.faults)
        return super().actions(now)

    def began(self, unit: Unit, now: int) -> bool:
        self._disturbed_at = now
        if unit.nodes and unit.fault.unit != self._under_load:
            self._requests.read_all()
            if unit.fault.family == "power" and unit.fault.disk_stall > INSTANT_NS:
                self._power_fails_at = now + unit.fault.disk_stall
        return False

    def ended(self, unit: int, now: int) -> None:
        self._disturbed_at = now
        if unit == self._under_load:
            self._under_load = None
            self._requests.read_all()

    # The sequence of moves

    def _run_steps(self) -> Steps:
        if self._upgrades:
            yield from self._upgrade()
        for move in self._moves():
            yield from self._await_recovery()
            if not self._has_recovered():
                return
            self._begun_moves += 1
            yield from _MOVES[move](self)
        yield from self._await_recovery()

    def _moves(self) -> Iterator[Move]:
        """Repeat `aim.moves` for a few rounds, or until the selector has injected its limit of `aim.most` faults.

        A final restart shows damage that a server notices only when it reads its files again.
        """
        selector = self.selector
        repeated = [move for move in self._aim.moves if move in _MOVES and move != FINAL_MOVE]
        for _ in range(MAX_MOVE_ROUNDS if self._aim.most else 1):
            faults_before = len(selector.faults)
            yield from (move for move in repeated if not (selector.faults and selector.is_done))
            if len(selector.faults) - faults_before < MIN_FAULTS_PER_ROUND:
                selector.level += 1  # Also admit crash points that were tried more often, or are less promising.
        if selector.faults and "restart" in self._aim.moves:
            yield "restart"
        if FINAL_MOVE in self._aim.moves:
            yield FINAL_MOVE

    def _await_recovery(self) -> Steps:
        """Wait at least a second after the last fault, and then until the system has recovered or time runs out."""
        disturbed_at = self._disturbed_at
        yield Until(disturbed_at + SECOND)
        # Let the restarted server get back to the step in which it was stopped.
        yield Until(disturbed_at + REJOIN_NS, lambda: not self.selector.interrupted_step)
        yield Until(disturbed_at + self._max_wait, lambda: self._disturbed_at != disturbed_at or self._has_recovered())
        if self._disturbed_at != disturbed_at:  # Another fault began or ended meanwhile, so start over.
            yield from self._await_recovery()

    def _has_recovered(self) -> bool:
        are_ready = all(server.up and not server.start_attempts for server in self.selector.servers.values())
        return are_ready and self._requests.served_since > self._disturbed_at and self._requests.has_read_all

    # The moves

    def _upgrade(self) -> Steps:
        """Let the old version store data. Then upgrade each server, and stop it during the new version's start."""
        selector = self.selector
        was_held = selector.is_held
        yield from self._fill(OPERATIONS_BEFORE_UPGRADE)
        for name in self._server_names:
            selector.watch_upgrade(name)
            self._inject(family="upgrade", on=name, lasts=DOWNTIME_NS)
            yield from self._sleep(DOWNTIME_NS)
            yield from self._await_recovery()
            if not self._has_recovered():
                break
        selector.watch_upgrade("")
        selector.is_held = was_held

    def _fill(self, operations: int = FILL_OPERATIONS) -> Steps:
        """Store some data before any fault, so that even a short run has something to lose."""
        self.selector.is_held = True
        yield from self._burst(operations)
        self.selector.is_held = False

    def _depose(self) -> Steps:
        """Isolate the leader with unreplicated writes, which it must discard when it returns."""
        if len(self._server_names) < 2 or not self._has_failovers:
            return
        # Without roles, the best guess is the server that acknowledged the latest write.
        by_writes = not self._leader()
        old_leader = self._likely_leader(guess=self._last_writer() if by_writes else "")
        started_at = self._now

        def is_replaced() -> bool:
            others = (name for name in self.selector.replicas if name != old_leader)
            has_written = by_writes and any(self.selector.last_writes.get(name, 0) > started_at for name in others)
            return has_written or bool(self._leader(excluding=old_leader))

        partition = self._inject(family="partition", shape="isolate", on=old_leader, lasts=UNTIL_UNDONE)
        yield Until(self._now + self._failover, is_replaced)
        if is_replaced() or not by_writes:
            yield from self._await_successes(4)
        self._outbox.append(Undo(partition))
        yield from self._sleep(SECOND)

    def _idle(self) -> Steps:
        """Skip time, so that the slow timers of snapshots, purges and checkpoints fire."""
        self._inject(family="idle", delay=TIME_SKIP_NS, lasts=DOWNTIME_NS)
        yield from self._sleep(SECOND)

    def _burst(self, operations: int = BURST_OPERATIONS) -> Steps:
        """Send a burst of requests, so that files fill up and are rotated or compacted."""
        self._requests.is_burst = True
        yield from self._await_successes(operations)
        self._requests.is_burst = False

    def _restart(self) -> Steps:
        """Restart a server to exercise its recovery code, preferring the one that was stopped last."""
        self._inject(family="kill", on=self.selector.last_server or self._likely_leader(), lasts=DOWNTIME_NS)
        yield from self._sleep(2 * DOWNTIME_NS)

    def _blackout(self) -> Steps:
        """Cut the power at an arbitrary moment, which exposes a server that never syncs."""
        self._stop("power", "all")
        yield from self._sleep(2 * DOWNTIME_NS)
        self.selector.is_held = False

    def _lag(self) -> Steps:
        """Keep a follower down while the others write and compact, so that it must catch up."""
        if len(self._server_names) < 3:
            return
        follower = [name for name in self._server_names if name != self._leader()][-1]
        kill_id = self._inject(family="kill", on=follower, lasts=UNTIL_UNDONE)
        yield from self._burst()
        if "idle" in self._aim.moves:
            yield from self._idle()
        self._outbox.append(Undo(kill_id))
        yield from self._sleep(SECOND)

    def _depend(self) -> Steps:
        """Make the cluster rely on the server that was stopped last, so that the others cannot hide its damage.

        For example, that `survivor` is n1. It takes writes with n3 (`partners`) while n2 (`behind`) is cut off. Then n3
        is cut off, n2 returns, and n1 restarts. Within the new majority, only n1's files have those writes.
        """
        survivor = self.selector.last_server
        if len(self._server_names) < 3 or not survivor:
            return
        others = [name for name in self._server_names if name != survivor]
        behind = others[: len(others) // 2]
        partners = others[-(len(others) // 2) :]

        first_partition = self._inject(family="partition", shape="isolate", on=",".join(behind), lasts=UNTIL_UNDONE)
        yield from self._await_successes(BURST_OPERATIONS // 5)

        second_partition = self._inject(family="partition", shape="isolate", on=",".join(partners), lasts=UNTIL_UNDONE)
        self._outbox.append(Undo(first_partition))
        for _ in range(2):  # The first restart may only repair or remove files, and the second finds what is left.
            self._inject(family="kill", on=survivor, lasts=DOWNTIME_NS)
            yield from self._sleep(2 * SECOND)
        yield Until(self._now + self._max_wait, lambda: self._requests.has_read_all)
        yield from self._await_successes(BURST_OPERATIONS // 10)
        self._outbox.append(Undo(second_partition))
        yield from self._sleep(SECOND)

    def _administer(self) -> Steps:
        """Call each operation in turn on the leader and on any server. A restart then shows damage to its files."""
        kill, power = self._aim.at_changes, self._aim.at_syncs
        turns = (("primaries", kill), ("primaries", power), ("one", kill))
        for (on, stop), operation in product(turns, self._operations):
            yield from self._maintain(stop, family="admin", type=operation, on=on)

    def _deploy(self) -> Steps:
        """Shut the leader down several times, so that it also finds the files of an earlier shutdown."""
        self.selector.awaits_shutdowns = True
        for _ in range(2):
            yield from self._maintain(None, family="deploy", on="primaries")
        if self._aim.at_syncs and self._has_recovered():  # Cut the power before a restart makes its files durable.
            self.selector.is_held = True
            deploy = self._inject(family="deploy", on="primaries", lasts=SECOND + DOWNTIME_NS)
            yield from self._sleep(SECOND)
            yield from self._stop_targets_of(deploy, self._aim.at_syncs)

    def _maintain(self, stop: Family | None, **fields: str) -> Steps:
        """Inject a fault under load. Repeat it while crash points interrupt it, so that it gets further each time."""
        is_interrupted = True
        while is_interrupted and self._has_recovered():
            crash_point_faults = len(self.selector.faults)
            fault_id = self._inject(**fields, lasts=DOWNTIME_NS)
            yield from self._overlap_with_requests(fault_id)
            is_interrupted = len(self.selector.faults) > crash_point_faults
            if stop and not is_interrupted:
                yield from self._stop_targets_of(fault_id, stop)
            self.selector.interrupted_step = ""  # The server will not get back to it by itself.
            yield from self._await_recovery()

    def _stop_targets_of(self, fault_id: int, family: Family) -> Steps:
        self._stop(family, f"unit:{fault_id}")
        yield from self._sleep(2 * DOWNTIME_NS)

    def _stop(self, family: Family, on: str, lasts: int = DOWNTIME_NS) -> None:
        self._inject(family=family, on=on, delay=instant_delay(family), lasts=lasts)

    def _overlap_with_requests(self, fault_id: int) -> Steps:
        """Send requests as a fault starts, and wait for its end. Clients then read all keys."""
        self._under_load = fault_id
        self._requests.rush = self._random.randint(*RUSH_REQUESTS)
        yield Until(self._now + self._max_wait, lambda: self._under_load is None)

    @property
    def _server_names(self) -> list[str]:
        return list(self.selector.servers)

    def _await_successes(self, operations: int) -> Steps:
        """Wait for this number of further successful operations, or until time runs out."""
        target = self._requests.successes + operations
        yield Until(self._now + self._max_wait, lambda: self._requests.successes >= target)

    def _last_writer(self) -> str:
        """The replica that has acknowledged the latest write, or else the first one."""
        return max(self.selector.replicas, key=lambda name: self.selector.last_writes.get(name, 0))

    def _leader(self, excluding: str = "") -> str:
        """A server that believes that it leads; "" if there is none."""
        servers = self.selector.servers.items()
        return next((name for name, server in servers if name != excluding and is_leader(server)), "")

    def _likely_leader(self, guess: str = "") -> str:
        return likely_leader(self.selector.servers, self._server_names, guess)


_MOVES: Final[Mapping[Move, Callable[[CrashPointController], Steps]]] = {
    "admin": CrashPointController._administer,
    "deploy": CrashPointController._deploy,
    "depose": CrashPointController._depose,
    "fill": CrashPointController._fill,
    "idle": CrashPointController._idle,
    "burst": CrashPointController._burst,
    "restart": CrashPointController._restart,
    "blackout": CrashPointController._blackout,
    "lag": CrashPointController._lag,
    "depend": CrashPointController._depend,
}
