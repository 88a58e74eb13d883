"""Starts and ends faults, on request or when a trigger fires, and records their effects.

The injector works in every mode, because each `FaultType` acts only through the mode's `FaultPrimitives`. For example,
the fault "kill the leader at the second election" passes through these methods:

1. `arm` stores its trigger. A fault with a fixed start time begins at step 3.
2. `fire` counts the elections that the runtime reports, until the second one.
3. `inject` resolves `leader` to a server. The result is a `Unit`: a fault with its targets.
4. `begin` kills that server, and records an `Effect` for the report.
5. `undo` ends the fault, which restarts the server. `heal` does so for all faults.

An integer called `unit`, such as `Fault.unit`, is a fault's id. A *point* is a place where the tracer can stop an
external program. A fault there takes two calls: `at_point` decides to stop the server, and `fire_at_disk` starts the
fault once it has stopped.
"""

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome, Value
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import FaultModel

from ..cluster.primitives import FaultPrimitives, Named
from ..cluster.role_log import RoleLog
from ..cluster.server_lifecycle import ServerLifecycle
from ..effects import new_effect
from ..family import FILE_ERRORS, PERMANENT, type_of
from ..fault import Effect, Fault, FaultLocation, Trigger, TriggerEvent, Unit
from ..faults.admin import operation_number
from ..faults.fault_type import Injection
from ..selection import tolerates
from .armed import ArmedFault
from .cluster_observer import ClusterObserver
from .expected_exits import DISK_ERRORS, DISK_STALL, fault_explaining_exit, follows_time_skip
from .interface import Listener
from .point_kinds import Point, kind_of
from .point_selector import PointSelector
from .points import PointTracker
from .targets import resolve
from .thread_suspender import ThreadSuspender
from .trigger_matcher import TriggerMatcher

BUSY_POLL_INTERVAL_NS = 100 * MILLISECOND
"""How often the injector retries ending a fault that is still busy, such as a deploy during the shutdown."""

_FAILOVER_TRIGGER = Trigger(moment="role", node="primaries")
"""Watches for a new leader during an outage. It is compared by identity, and neither starts nor ends a fault."""


class FaultInjector:
    """Injects faults through a runtime's primitives. A fault counts as active as soon as its primitive is called.

    The runtime calls `fire` for every event that a trigger could match. It may skip this while `armed` is empty, which
    saves the simulator one call per message.

    A killed server counts as unavailable until it serves requests, not merely until it runs. It may be killed once more
    during startup, and is then spared so that it can recover. Handwritten faults hit it regardless.
    """

    def __init__(
        self,
        primitives: FaultPrimitives,
        listener: Listener,
        *,
        groups: Mapping[str, str],
        clients: Sequence[str],
        model: FaultModel,
        seed: int,
        beyond_tolerance: bool,
        is_handwritten: bool = False,
    ) -> None:
        self.effects: dict[int, Effect] = {}
        self.armed: list[ArmedFault] = []
        self.armed_events: set[TriggerEvent] = set()
        """The event kinds that the armed triggers wait for. The simulator reports only these and role changes."""
        self.points = PointTracker()
        self._suspender: ThreadSuspender | None = None
        self._active: dict[int, Unit] = {}
        self._deferred_units: set[int] = set()
        """Units whose trigger has fired, and whose start or end is scheduled."""
        self._targets: dict[int, tuple[str, ...]] = {}
        """Each unit's target nodes, for selectors such as `unit:3`."""
        self._primitives = primitives
        self._time = primitives.time
        self._servers = primitives.servers
        self._server_states = primitives.servers.states
        self._listener = listener
        self._groups = groups
        self._model = model.among(groups)
        self._seed = seed
        self._may_exceed_model = beyond_tolerance
        self._units_exceeding_model: set[int] = set()
        self._matcher = TriggerMatcher(primitives, self.effects, self._targets)
        self._role_log = RoleLog()
        self._lifecycle = ServerLifecycle(primitives, self.effects, self._role_log)
        self._injection = Injection(primitives, self._lifecycle, groups, self._model, seed)
        self._observer = ClusterObserver(
            primitives,
            groups=groups,
            clients=clients,
            model=self._model,
            is_handwritten=is_handwritten,
            active=self._active,
            targets=self._targets,
            losing_power=self._lifecycle.losing_power,
            degraded=self._lifecycle.degraded,
            roles=self._role_log,
        )
        self.role_changes = self._role_log.changes

    def inject(
        self, fault: Fault, trigger: str | None = None, writes: str = "", location: FaultLocation | None = None
    ) -> None:
        """Resolve the fault's targets and start it, with the servers frozen as far as the mode allows.

        The optional arguments say where its trigger fired: at the node named `trigger`, and in a handler with the disk
        writes `writes` or at the point `location`.
        """
        with self._time.standstill():
            random = stream(self._seed, "nemesis", str(fault.unit))
            cluster = self._observer.observe(trigger, spares_restarts=not (location and location.in_upgrade))
            unit = resolve(fault, cluster, self._model, random, beyond_tolerance=self._may_exceed_model)
            if self._may_exceed_model and type_of(unit.fault.family).exceeds_model(unit, cluster, self._model):
                self._units_exceeding_model.add(fault.unit)
            if location and trigger in unit.nodes:
                unit = replace(unit, place=location)
            if writes and unit.nodes == (trigger,):
                unit = replace(unit, writes=writes)
            self.begin(unit)

    def begin(self, unit: Unit) -> None:
        """Start a fault whose targets are already resolved."""
        fault = unit.fault
        effect = self.effects[fault.unit] = new_effect(unit, self._time.now)
        self._active[fault.unit] = unit
        self._targets[fault.unit] = unit.chosen
        fault_type = type_of(fault.family)
        fault_type.start(unit, effect, self._injection)
        if fault_type.loses_durable_data:
            self._observer.servers_with_data_loss |= set(unit.nodes)
        if fault.family in FILE_ERRORS and fault.unit not in self._units_exceeding_model:
            for name in unit.nodes:
                self._lifecycle.record_disk_errors(name, effect)
        if fault.until is not None and not fault.until_served:  # The runner decides when clients are served.
            self._add_trigger(ArmedFault(fault, fault.until, ends=True))
        if unit.deposes:  # An outage that has hit a leader.
            self._add_trigger(ArmedFault(fault, _FAILOVER_TRIGGER, ends=False))
        self._fire_dependent_triggers("start", fault.unit)
        self._listener.began(unit)
        if self._suspender:
            self._suspender.began(fault)

    def arm(self, fault: Fault) -> None:
        """Inject the fault when its trigger fires."""
        assert isinstance(fault.at, Trigger)
        if fault.at.moment == "point":
            self._subscribe_to_points(kind_of(fault.at.type))
        self._add_trigger(ArmedFault(fault, fault.at, ends=False))

    def watch_points(self, selector: PointSelector | None, suspender: ThreadSuspender | None = None) -> None:
        """Count disk events until `heal`. `selector` may add a fault at each point; `suspender` suspends threads."""
        self.points.begin(selector)
        if selector is not None:
            selector.register_servers(self._server_states, self._groups)
            self._subscribe_to_points(*selector.kinds)
        if suspender is not None:
            self._suspender = suspender
            suspender.attach(self, self._primitives)

    def undo(self, unit: int) -> None:
        """Disarm or end a unit. A `crash` is permanent."""
        if self._end(unit):
            self._listener.ended(unit)

    def heal(self) -> None:
        """Disarm every trigger, end every unit except a `crash`, and restart the servers that await a restart."""
        self._set_armed([])
        self.points.end()
        if self._suspender:
            self._suspender.heal()
        self._deferred_units.clear()
        for unit_id in list(self._active):
            self._end(unit_id)
        self._lifecycle.restart_all_exited()
        self._lifecycle.restart_degraded()

    def is_busy(self) -> bool:
        """Return whether a fault cannot end yet. If so, `heal` must be called again later."""
        return any(type_of(unit.fault.family).is_busy(unit, self._injection) for unit in self._active.values())

    def exited(self, name: str, *, may_be_watchdog: bool = False) -> str:
        """Handle a server that exited without being killed. Return the result of `explain_exit`.

        The server restarts after a short delay if the exit is explained, and otherwise at `heal`. A server with a
        corrupted file stays down, because it would find the same corruption again.
        """
        self._servers.kill(name, "kill")
        self._role_log.record(self._time.now, name, "")
        reason = self.explain_exit(name, may_be_watchdog=may_be_watchdog)
        if not self.is_damaged(name) and reason != DISK_STALL:  # After a disk stall, the power failure restarts it.
            self._lifecycle.mark_exited(name, restarts_soon=bool(reason))
        return reason

    def explain_exit(self, name: str, *, may_be_watchdog: bool) -> str:
        """Like `exit_ignore_reason`, but a hanging sync explains an exit that may be deliberate, as `DISK_STALL`."""
        is_stalled = may_be_watchdog and self._lifecycle.has_hanging_sync(name) and not self.is_damaged(name)
        return DISK_STALL if is_stalled else self.exit_ignore_reason(name)

    def is_damaged(self, name: str) -> bool:
        """Return whether `corruption` hit the server. It may then exit, which is better than returning wrong data."""
        corruptions = (effect for effect in self.effects.values() if effect.family == "corruption" and effect.count)
        return any(name in effect.targets for effect in corruptions)

    def mark_serving(self, name: str) -> None:
        """Record that a server is ready. If it is recovering from a kill, the kill's effect lasts until now."""
        self._lifecycle.mark_serving(name)

    def exit_ignore_reason(self, name: str) -> str:
        """Return the fault type or `DISK_ERRORS` that permits the server to exit, or "" (see expected_exits.py)."""
        if self.is_damaged(name):
            return "corruption"
        tolerance = self._model.tolerance(self._groups.get(name, ""))
        effects = [effect for effect in self.effects.values() if effect.count or effect.targets]
        if tolerance.expiry and follows_time_skip(name, effects, self._time.now):
            return "idle"
        on_server = (effect for effect in effects if name in effect.targets)
        untolerated = {effect.unit for effect in on_server if not tolerates(tolerance, effect.family, self._model)}
        family = fault_explaining_exit(name, effects, untolerated | self._units_exceeding_model)
        return family or (DISK_ERRORS if self._lifecycle.has_had_disk_error(name) else "")

    def roles(self) -> dict[str, str]:
        """Return the role that each live server reports for itself."""
        return {name: server.believes() for name, server in self._observer.live_servers().items()}

    def unavailable_servers(self) -> frozenset[str]:
        return self._lifecycle.degraded().union(name for name, server in self._server_states.items() if not server.up)

    def has_starting_servers(self) -> bool:
        return any(server.up and server.start_attempts for server in self._server_states.values())

    def note_roles(self) -> None:
        """Update `role_changes`. This never affects target selection, so it can be called at any time."""
        self._observer.log_roles()

    def at_point(self, name: str, point: Point) -> bool:
        """Count a traced server's visit to a point. Return whether it must stop there, because a fault is due."""
        point_triggers = (armed for armed in self.armed if armed.trigger.moment == "point")
        matching = [armed for armed in point_triggers if self._matcher.matches(armed.trigger, point.site, name)]
        if self._suspender:
            self._suspender.observe_point(name, point)
        due = self.points.reach(name, point, matching, self._time.now)
        if due is not None and due not in self.armed:  # The `PointSelector` has just created this fault.
            self._add_trigger(due)
        return due is not None

    def fire_at_disk(self, event: TriggerEvent, type_: str, node: Named) -> bool:
        """Handle a traced server's disk event, or its stop after `at_point`. Return whether a trigger fired."""
        previously_armed = self.armed[:]
        if event == "sync_start":
            self._lifecycle.record_sync_start(node.name)
        if event != "point":
            self.points.count(node.name, event, type_)
            self.fire(event, type_, node)
        elif due := self.points.due.pop(node.name, None):
            armed, point = due
            is_starting = bool(self._server_states[node.name].start_attempts)
            location = FaultLocation(
                server=node.name,
                site=point.site,
                operation=point.operation,
                words=point.description,
                in_recovery=is_starting,
                in_upgrade=self.points.is_upgrading(node.name),
            )
            self._fire_trigger(armed, node.name, location=location)
        return self.armed != previously_armed  # A trigger is disarmed when it fires.

    def fire(self, event: TriggerEvent, type_: str, node: Named) -> None:
        """Count an event for each matching trigger, and fire every trigger that reaches its `n`."""
        if event == "role":
            self._observer.record_role(node.name, type_)
        for armed in tuple(self.armed):
            trigger = armed.trigger
            if trigger.moment != event or not self._matcher.matches(trigger, type_, node.name):
                continue
            needs_all_servers = type_of(armed.fault.family).waits_for_all_servers and not armed.ends
            if needs_all_servers and not self._observer.are_all_serving():
                continue
            armed.match_count += 1
            if armed.match_count == trigger.n:
                self._fire_trigger(armed, node.name)

    def fire_in_writes(self, writes: str, occurrences: int, node: Named) -> None:
        """Fire at most one trigger that waits to interrupt a handler between its disk writes.

        `writes` names the handler's sequence of writes, which has occurred `occurrences` times in this run. A trigger
        whose `type` names a sequence fires at its n-th match. Any other fires in a rare one, seen at most n times.
        """
        for armed in self.armed:
            trigger = armed.trigger
            if trigger.moment != "writes" or not self._matcher.matches(trigger, writes, node.name):
                continue
            armed.match_count += 1
            is_due = (armed.match_count >= trigger.n) if trigger.type else (occurrences <= trigger.n)
            if is_due:
                self._fire_trigger(armed, node.name, writes)
                return

    def record_admin_outcome(self, op: Invocation, outcome: Outcome, output: Value, error: str | None) -> None:
        """Record the outcome of an administrative operation."""
        effect = self.effects[operation_number(op.operation)]
        effect.count = int(outcome == "ok")
        response = error or ("" if output is None else f"({output!r:.160})")
        effect.detail += f": {outcome} {response}".rstrip()

    def record_client_timeout(self) -> None:
        """Count an operation that a client abandoned as an effect of each active `clients.timeout` fault."""
        for unit_id, unit in self._active.items():
            if unit.fault.family == "clients.timeout":
                self.effects[unit_id].count += 1

    # Triggers

    def _subscribe_to_points(self, *kinds: str) -> None:
        if simulator := self._primitives.simulator:
            for kind in kinds:
                simulator.report_points(kind)

    def _set_armed(self, triggers: list[ArmedFault]) -> None:
        # Update in place, because the runtime holds references to these collections.
        self.armed[:] = triggers
        self.armed_events.clear()
        self.armed_events.update([armed.trigger.moment for armed in triggers])

    def _add_trigger(self, armed: ArmedFault) -> None:
        """Arm a trigger. If it waits for a unit's start or end that has already happened, fire it at once."""
        trigger = armed.trigger
        if trigger.moment == "role":
            for server in self._observer.live_servers().values():
                server.role = server.believes()  # Only later role changes count.
        self._set_armed([*self.armed, armed])
        # Look up the fault that the trigger follows. Without one, the unused id -1 finds nothing.
        predecessor = self.effects.get(-1 if trigger.follows is None else trigger.follows)
        if predecessor is None:
            return
        if trigger.moment == "start" or (trigger.moment == "stop" and predecessor.stopped):
            self._fire_trigger(armed, None)

    def _fire_dependent_triggers(self, moment: TriggerEvent, unit_id: int) -> None:
        for armed in tuple(self.armed):
            if armed.trigger.moment == moment and armed.trigger.follows == unit_id:
                self._fire_trigger(armed, None)

    def _fire_trigger(
        self, armed: ArmedFault, node: str | None, writes: str = "", location: FaultLocation | None = None
    ) -> None:
        """Fire a trigger: disarm it, then start or end its fault, immediately or after the trigger's `wait`."""
        if armed not in self.armed:
            return  # Another trigger's action has disarmed it.
        self._set_armed([other for other in self.armed if other is not armed])
        if armed.trigger is _FAILOVER_TRIGGER:
            self._check_failover(armed.fault, node)
        elif armed.ends or armed.trigger.wait:
            # Always end a unit between two events. Otherwise its nodes would resume inside another node's handler.
            self._deferred_units.add(armed.fault.unit)
            self._time.call(armed.trigger.wait, self._run_deferred, armed, node)
            if armed.fault.blocks_writes and not armed.ends and node and self._primitives.writes:
                # Double the wait, so that the write is still blocked when the fault starts.
                self._primitives.writes.block_writes(node, 2 * armed.trigger.wait)
        else:
            self.inject(armed.fault, node, writes, location)

    def _check_failover(self, outage: Fault, leader: str | None) -> None:
        """Report a failover if the new leader is an unaffected member of an affected group. Otherwise keep waiting."""
        targets = self._targets[outage.unit]
        if leader not in targets and self._groups.get(leader or "") in {self._groups[name] for name in targets}:
            self._listener.failed_over(outage.unit)
        else:
            self._add_trigger(ArmedFault(outage, _FAILOVER_TRIGGER, ends=False))

    def _run_deferred(self, armed: ArmedFault, node: str | None) -> None:
        unit_id = armed.fault.unit
        if unit_id not in self._deferred_units:
            return  # Cancelled by `undo` or `heal`.
        self._deferred_units.discard(unit_id)
        if armed.ends:
            self.undo(unit_id)
        else:
            self.inject(armed.fault, node)

    def _end(self, unit_id: int) -> bool:
        """Disarm or end a unit. Return False if it was not active, is permanent, or will end later."""
        unit = self._active.get(unit_id)
        if unit is not None and type_of(unit.fault.family).is_busy(unit, self._injection):
            self._time.call(BUSY_POLL_INTERVAL_NS, self.undo, unit_id)
            return False
        if self.armed:
            self._set_armed([armed for armed in self.armed if armed.fault.unit != unit_id])
        self._deferred_units.discard(unit_id)
        if unit is None or (unit.fault.family in PERMANENT and unit.nodes):
            return False

        del self._active[unit_id]
        effect = self.effects[unit_id]
        effect.stopped = self._time.now
        if self._suspender:
            self._suspender.ended(unit_id)
        type_of(effect.family).end(unit, effect, self._injection)
        self._fire_dependent_triggers("stop", unit_id)
        return True
