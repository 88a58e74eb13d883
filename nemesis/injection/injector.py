"""Starts and ends faults, on request or when a trigger fires, and records their effects.

The injector is independent of the runtime, which supplies primitives such as killing a server (`FaultPrimitives`).
A `Unit` is a fault with resolved targets. Its id is `Fault.unit`.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome, Value
from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import FaultModel

from ..effects import add_losses, begin
from ..family import CLOCKS, KILLS, PROCESSES, STORAGE
from ..fault import Effect, Fault, FaultLocation, Trigger, TriggerEvent, Unit
from ..loss import Loss
from ..selection import tolerates
from ..selectors import reference_in
from .armed import ArmedFault
from .cluster_state import PRIMARY_ROLES, ClusterState
from .crash_point_selector import CrashPointSelector
from .expected_exits import exceeds, excuse_of
from .interface import Listener
from .model_callbacks import bind_admin_inputs, bind_spare_check
from .point_kinds import Point, kind_of
from .points import Points
from .primitives import FaultPrimitives, Named, ServerState, require
from .targets import resolve
from .thread_suspender import ThreadSuspender

ADMIN = "admin"
"""The name of the node that runs administrative operations."""

RESTART_DELAY_NS = 1_000_000_000
"""The delay before restarting a server whose exit is explained by a fault."""

_FAILOVER_TRIGGER = Trigger(moment="role", node="primaries")
"""Watches for a new leader during an outage. It is compared by identity, and neither starts nor ends a fault."""

_NEEDS_SIMULATOR = "this disk is real: use --mode simulated"


class FaultInjector:
    """Injects faults through a runtime's primitives. A fault counts as active as soon as its primitive is called.

    The runtime calls `fire` for every event that a trigger could match. It may skip this while `armed` is empty, which
    saves the simulator one call per message.

    A killed server counts as unavailable until it serves requests, not merely until it runs. It may be killed once more
    during startup, and is then spared so that it can recover. Handwritten faults (`by_hand`) hit it regardless.
    """

    def __init__(
        self,
        levers: FaultPrimitives,
        listener: Listener,
        *,
        groups: Mapping[str, str],
        clients: Sequence[str],
        model: FaultModel,
        seed: int,
        beyond_tolerance: bool,
        by_hand: bool = False,
    ) -> None:
        self.effects: dict[int, Effect] = {}
        self.armed: list[ArmedFault] = []
        self.moments: set[TriggerEvent] = set()
        """The event kinds that the armed triggers wait for. The simulator reports only these and role changes."""
        self.role_changes: list[tuple[int, str, str]] = []
        """The time, server and new role of each observed role change."""
        self.points = Points()
        self._suspender: ThreadSuspender | None = None
        self._logged_roles: dict[str, str] = {}
        self._active: dict[int, Unit] = {}
        self._deferred_units: set[int] = set()
        """Units whose trigger has fired, and whose start or end is scheduled."""
        self._targets: dict[int, tuple[str, ...]] = {}
        """Each unit's target nodes, for selectors such as `unit:3`."""
        self._servers_with_data_loss: frozenset[str] = frozenset()  # Hit by `disk.loss` or `corruption` in this run.
        self._leaders: dict[str, bool] = {}
        """Every leader so far, the most recently elected last, and whether it was still leading when last observed."""
        self._stopped_by: dict[str, int] = {}
        """The last unit to kill or pause each server. Only the end of that unit resumes or restarts the server."""
        self._exited: set[str] = set()
        """Servers that exited without being killed, and await a restart."""
        self._restarting: dict[str, int] = {}
        """For each restarted server that does not serve yet, the unit that killed it."""
        self._losing_power: set[str] = set()
        self._primitives = levers
        self._time = levers.time
        self._servers = levers.servers
        self._server_states = levers.servers.seen
        self._listener = listener
        self._groups = groups
        self._clients = tuple(clients)
        self._model = model.among(groups)
        self._seed = seed
        self._may_exceed_model = beyond_tolerance
        self._units_exceeding_model: set[int] = set()
        self._is_handwritten = by_hand

    def inject(
        self, fault: Fault, trigger: str | None = None, writes: str = "", place: FaultLocation | None = None
    ) -> None:
        """Resolve the fault's targets and start it.

        `trigger` is the node at which its trigger fired, in the write sequence `writes` or at the location `place`.
        """
        with self._time.standstill():
            random = stream(self._seed, "nemesis", str(fault.unit))
            cluster = self._observe_cluster(trigger)
            unit = resolve(fault, cluster, self._model, random, beyond_tolerance=self._may_exceed_model)
            if self._may_exceed_model and exceeds(unit, cluster, self._model):
                self._units_exceeding_model.add(fault.unit)
            if place and trigger in unit.nodes:
                unit = replace(unit, place=place)
            if writes and unit.nodes == (trigger,):
                unit = replace(unit, writes=writes)
            self.begin(unit)

    def begin(self, unit: Unit) -> None:
        """Start a fault whose targets are already resolved."""
        fault = unit.fault
        effect = self.effects[fault.unit] = begin(unit, self._time.now)
        self._active[fault.unit] = unit
        self._targets[fault.unit] = unit.chosen
        self._carry_out(unit, effect)
        if fault.until is not None and not fault.until_served:
            self._add_trigger(ArmedFault(fault, fault.until, ends=True))
        if unit.deposes:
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

    def follow(self, aimer: CrashPointSelector | None, staller: ThreadSuspender | None = None) -> None:
        """Count disk events until `heal`. `aimer` may add a fault at each point; `staller` suspends threads."""
        self.points.begin(aimer)
        if aimer is not None:
            aimer.see(self._server_states, self._groups)
            self._subscribe_to_points(*aimer.kinds)
        if staller is not None:
            self._suspender = staller
            staller.join(self, self._primitives)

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
        for name in sorted(self._exited):
            self._restart_exited(name)

    def exited(self, name: str) -> str:
        """Handle a server that exited without being killed. Return the fault family that explains the exit, or "".

        The server restarts after `RESTART_DELAY_NS` if the exit is explained, and otherwise at `heal`. A server with a
        corrupted file stays down, because it would find the same corruption again.
        """
        self._servers.kill(name, "kill")
        if self.is_damaged(name):
            return "corruption"
        self._exited.add(name)
        if family := self.excuse(name):
            self._time.call(RESTART_DELAY_NS, self._restart_exited, name)
        return family

    def is_damaged(self, name: str) -> bool:
        """Return whether `corruption` hit the server. It may then exit, which is better than returning wrong data."""
        corruptions = (effect for effect in self.effects.values() if effect.family == "corruption" and effect.count)
        return any(name in effect.targets for effect in corruptions)

    def serves(self, name: str) -> None:
        """Record that a server is ready. If it is recovering from a kill, the kill's effect lasts until now."""
        if name in self._restarting:
            unit_id = self._restarting.pop(name)
            self.effects[unit_id].stopped = self._time.now

    def excuse(self, name: str) -> str:
        """Return the family of a fault that permits the server to exit, or "" (see `excuse_of`)."""
        if self.is_damaged(name):
            return "corruption"
        tolerance = self._model.tolerance(self._groups.get(name, ""))
        effects = [effect for effect in self.effects.values() if effect.count or effect.targets]
        on_server = (effect for effect in effects if name in effect.targets)
        untolerated = {effect.unit for effect in on_server if not tolerates(tolerance, effect.family, self._model)}
        return excuse_of(name, effects, untolerated | self._units_exceeding_model, self._time.now)

    def roles(self) -> dict[str, str]:
        """Return the role that each live server reports for itself."""
        return {name: server.believes() for name, server in self._live_servers().items()}

    def note_roles(self) -> None:
        """Update `role_changes`. This never affects target selection, so it can be called at any time."""
        for name, server in self._server_states.items():
            role = server.believes() if server.up else ""
            if role != self._logged_roles.get(name):
                self._log_role_change(name, role)

    def at_point(self, name: str, point: Point) -> bool:
        """Count a traced server's visit to a point. Return whether it must stop there, because a fault is due."""
        point_triggers = (armed for armed in self.armed if armed.trigger.moment == "point")
        matching = [armed for armed in point_triggers if self._matches(armed.trigger, point.site, name)]
        if self._suspender:
            self._suspender.see(name, point)
        due = self.points.reach(name, point, matching, self._time.now)
        if due is not None and due not in self.armed:  # The `CrashPointSelector` has just created this fault.
            self._add_trigger(due)
        return due is not None

    def fire_at_disk(self, moment: TriggerEvent, type_: str, node: Named) -> bool:
        """Handle a traced server's disk event, or its stop after `at_point`. Return whether a trigger fired."""
        previously_armed = self.armed[:]
        if moment != "point":
            self.points.count(node.name, moment, type_)
            self.fire(moment, type_, node)
        elif due := self.points.due.pop(node.name, None):
            armed, point = due
            is_starting = bool(self._server_states[node.name].tries)
            location = FaultLocation(
                server=node.name, site=point.site, operation=point.operation, words=point.place, in_recovery=is_starting
            )
            self._go(armed, node.name, location=location)
        return self.armed != previously_armed

    def fire(self, moment: TriggerEvent, type_: str, node: Named) -> None:
        """Count an event for each matching trigger, and fire every trigger that reaches its `n`."""
        if moment == "role":
            self._record_role(node.name, type_)
        for armed in tuple(self.armed):
            trigger = armed.trigger
            if trigger.moment != moment or not self._matches(trigger, type_, node.name):
                continue
            if armed.fault.family == "upgrade" and not armed.ends and not self._are_all_serving():
                continue
            armed.seen += 1
            if armed.seen == trigger.n:
                self._go(armed, node.name)

    def fire_in_writes(self, writes: str, occurrences: int, node: Named) -> None:
        """Fire at most one trigger for a handler's write sequence, which has occurred `occurrences` times in this run.

        A trigger that names a sequence waits for its n-th match. Any other waits for a sequence seen at most n times.
        """
        for armed in self.armed:
            trigger = armed.trigger
            if trigger.moment != "writes" or not self._matches(trigger, writes, node.name):
                continue
            armed.seen += 1
            is_due = (armed.seen >= trigger.n) if trigger.type else (occurrences <= trigger.n)
            if is_due:
                self._go(armed, node.name, writes)
                return

    def administered(self, op: Invocation, outcome: Outcome, output: Value, error: str | None) -> None:
        """Record the outcome of an administrative operation."""
        unit_id = -1 - op.operation  # See `_invoke_admin_operation`.
        effect = self.effects[unit_id]
        effect.count = int(outcome == "ok")
        effect.detail += f": {' '.join(filter(None, (outcome, error)))}"

    def given_up(self) -> None:
        """Count an operation that a client abandoned as an effect of each active `clients.timeout` fault."""
        for unit_id, unit in self._active.items():
            if unit.fault.family == "clients.timeout":
                self.effects[unit_id].count += 1

    # Triggers

    def _subscribe_to_points(self, *kinds: str) -> None:
        if simulator := self._primitives.simulator:
            for kind in kinds:
                simulator.ask_at(kind)

    def _set_armed(self, triggers: list[ArmedFault]) -> None:
        # Update in place, because the runtime holds references to these collections.
        self.armed[:] = triggers
        self.moments.clear()
        self.moments.update([armed.trigger.moment for armed in triggers])

    def _matches(self, trigger: Trigger, type_: str, node: str) -> bool:
        """Return whether an event passes the trigger's filters. The caller has already compared `moment`."""
        if trigger.type not in ("", type_) or self._time.now < trigger.after:
            return False
        if trigger.follows is not None and trigger.follows not in self.effects:
            return False
        return not trigger.node or self._selects(trigger.node, node)

    def _add_trigger(self, armed: ArmedFault) -> None:
        """Arm a trigger. If it waits for a unit's start or end that has already happened, fire it at once."""
        trigger = armed.trigger
        if trigger.moment == "role":
            for server in self._live_servers().values():
                server.role = server.believes()  # Only later role changes count.
        self._set_armed([*self.armed, armed])
        predecessor = self.effects.get(-1 if trigger.follows is None else trigger.follows)
        if predecessor is None:
            return
        if trigger.moment == "start" or (trigger.moment == "stop" and predecessor.stopped):
            self._go(armed, None)

    def _fire_dependent_triggers(self, moment: TriggerEvent, unit_id: int) -> None:
        for armed in tuple(self.armed):
            if armed.trigger.moment == moment and armed.trigger.follows == unit_id:
                self._go(armed, None)

    def _go(self, armed: ArmedFault, node: str | None, writes: str = "", location: FaultLocation | None = None) -> None:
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

    def _selects(self, selector: str, name: str) -> bool:
        if selector in ("primaries", "followers") and selector not in self._server_states:  # A server's name wins.
            server = self._server_states.get(name)
            if server is None or not server.up:
                return False
            is_leader = server.believes() in PRIMARY_ROLES
            return is_leader if selector == "primaries" else not is_leader
        reference = reference_in(selector)
        if reference.kind == "role":
            return self._role_of(name) == reference.name
        if reference.unit is not None:  # For example, `unit:3`, `others:3` or `rest:3`.
            targets = self._targets.get(reference.unit, ())
            if reference.kind == "rest":
                leaders_last = sorted(targets, key=lambda target: self._role_of(target) in PRIMARY_ROLES)
                return name in leaders_last[1:]
            return name in targets if reference.kind == "unit" else name not in targets
        return name in [item.strip() for item in selector.split(",")]

    def _role_of(self, name: str) -> str:
        server = self._server_states.get(name)
        return server.believes() if server is not None and server.up else ""

    # Starting and ending units

    def _carry_out(self, unit: Unit, effect: Effect) -> None:
        """Apply a unit to its nodes and links."""
        fault, links = unit.fault, self._primitives.links
        if fault.family == "idle":
            for name in unit.nodes:
                require(self._primitives.simulator, fault.family).skip(name, fault.delay)
        elif fault.family in CLOCKS:
            self._skew_clocks(unit)
        elif fault.family in PROCESSES:
            for name in unit.nodes:
                require(self._primitives.resources, fault.family).hamper(name, fault, effect)
        elif fault.family == "admin" and unit.input is not None:
            self._time.call(0, self._invoke_admin_operation, unit)
        elif fault.family != "stall":
            self._stop_servers(unit, effect)
        if fault.family in ("disk.loss", "corruption"):
            self._servers_with_data_loss |= set(unit.nodes)
        for src, dst in unit.grudge:
            if fault.family == "partition" and not fault.reject:
                links.cut(src, dst, effect)
            else:
                links.disturb(src, dst, fault, effect)

    def _end(self, unit_id: int) -> bool:
        """Disarm or end a unit. Return False if it was not active, or is permanent."""
        if self.armed:
            self._set_armed([armed for armed in self.armed if armed.fault.unit != unit_id])
        self._deferred_units.discard(unit_id)
        unit = self._active.get(unit_id)
        if unit is None or (unit.fault.family == "crash" and unit.nodes):
            return False
        del self._active[unit_id]
        self.effects[unit_id].stopped = self._time.now
        for src, dst in unit.grudge:
            self._primitives.links.mend(src, dst, unit_id)
        if unit.amounts:
            self._skew_clocks(unit, undo=True)
        if unit.operation:
            self._abandon_admin_operation(unit_id)
        if self._suspender:
            self._suspender.ended(unit_id)
        if self._losing_power:
            self._cut_power(unit)
        for name in unit.nodes:
            if unit.fault.family in PROCESSES:
                require(self._primitives.resources, unit.fault.family).relieve(name, unit_id)
            elif self._stopped_by.get(name) == unit_id:
                self._resume_or_restart(name)
        self._fire_dependent_triggers("stop", unit_id)
        return True

    def _skew_clocks(self, unit: Unit, *, undo: bool = False) -> None:
        """Apply or undo a clock fault. Undoing reverses a jump, but keeps the offset that a drift has accumulated."""
        clocks = require(self._primitives.clocks, unit.fault.family)
        for name, amount in zip(unit.nodes, unit.amounts, strict=False):
            if unit.fault.family == "clock.drift":
                clocks.drift(name, 0 if undo else amount)
            else:
                clocks.jump(name, -amount if undo else amount)

    def _stop_servers(self, unit: Unit, effect: Effect) -> None:
        """Kill or pause the unit's servers. A power failure kills them after a delay, during which they still write."""
        family = unit.fault.family
        losses: list[Loss] = []
        for name in unit.nodes:
            self._stopped_by[name] = effect.unit
            if family == "power":
                self._servers.pause(name)
                if reason := require(self._primitives.power, family).track_writes(name):
                    effect.downgraded = f"{name} was only killed, since {reason}"
                elif not self._model.traced and self._tolerates_torn_writes(name):
                    effect.downgraded = f"no write is torn, since {_NEEDS_SIMULATOR}"
                if unit.fault.rate and self._primitives.simulator:
                    self._primitives.simulator.lose_all(name)
                self._losing_power.add(name)
                self._servers.resume(name)
            elif family in KILLS:
                self._servers.kill(name, family)
                losses += self._damage_disk(name, effect)
            else:
                self._servers.pause(name)
        add_losses(effect, losses)
        if family == "power":
            self._time.call(unit.fault.disk_stall, self._cut_power, unit)

    def _tolerates_torn_writes(self, name: str) -> bool:
        tolerance = self._model.tolerance(self._groups[name])
        return tolerance.torn or tolerance.reorder

    def _damage_disk(self, name: str, effect: Effect) -> Sequence[Loss]:
        """Apply the fault to a killed server's files. Return the files that lost unsynced changes."""
        family, power = effect.family, self._primitives.power
        if family == "corruption":
            damage = require(power, family).corrupt(name, stream(self._seed, family, str(effect.unit), name))
            if damage:
                effect.detail += f" (damaged {name}/{damage})"
            else:
                effect.count -= 1
                effect.downgraded = f"{name} was only killed, since it has no data files"
        elif self._primitives.disks:
            return self._primitives.disks.lose_unsynced(name, family)
        elif power and family in STORAGE:
            if self._model.traced and family != "disk.loss":
                return power.drop_writes(name)
            reason = "no real server can lose its disk" if family == "disk.loss" else _NEEDS_SIMULATOR
            effect.downgraded = f"{name} was only killed, since {reason}"
        return ()

    def _cut_power(self, unit: Unit) -> None:
        unit_id = unit.fault.unit
        names = [name for name in unit.nodes if name in self._losing_power and self._stopped_by.get(name) == unit_id]
        self._losing_power.difference_update(names)
        for name in names:
            self._servers.kill(name, "power")
        if names:
            power = require(self._primitives.power, "power")
            add_losses(self.effects[unit_id], [loss for name in names for loss in power.drop_writes(name)])

    def _resume_or_restart(self, name: str) -> None:
        unit_id = self._stopped_by.pop(name)
        server = self._server_states[name]
        if server.up:
            self._servers.resume(name)
            return
        self._exited.discard(name)
        self._servers.start(name)
        if server.tries:  # It does not serve yet.
            if name in self._restarting:
                # It was killed again during startup, so the earlier kill's effect lasted until this one began.
                self.effects[self._restarting[name]].stopped = self.effects[unit_id].started
            self._restarting[name] = unit_id

    def _restart_exited(self, name: str) -> None:
        if name in self._exited and name not in self._stopped_by:
            self._exited.remove(name)
            self._servers.start(name)

    def _invoke_admin_operation(self, unit: Unit) -> None:
        """Invoke the unit's operation under the number `-1 - unit_id`, unless the unit has already ended."""
        unit_id, now = unit.fault.unit, self._time.now
        if unit_id in self._active:
            op = Invocation(operation=-1 - unit_id, process=0, f=unit.operation, input=unit.input, time=now, node=ADMIN)
            require(self._primitives.admin, "admin").invoke(op)

    def _abandon_admin_operation(self, unit_id: int) -> None:
        """If the operation is still open, mark its outcome as unknown: it may take effect later, or never."""
        admin = self._primitives.admin
        if admin is not None and admin.open == -1 - unit_id:
            self.effects[unit_id].detail += ": info"
            admin.discard()

    # Cluster state for target selection

    def _live_servers(self) -> dict[str, ServerState]:
        return {name: server for name, server in self._server_states.items() if server.up}

    def _log_role_change(self, name: str, role: str) -> None:
        self._logged_roles[name] = role
        self.role_changes.append((self._time.now, name, role))

    def _record_role(self, name: str, role: str) -> None:
        if role != self._logged_roles.get(name):
            self._log_role_change(name, role)
        is_leader = role in PRIMARY_ROLES
        if is_leader and not self._leaders.get(name):
            self._leaders.pop(name, None)  # Move a re-elected leader to the end.
        if is_leader or name in self._leaders:
            self._leaders[name] = is_leader

    def _are_all_serving(self) -> bool:
        cluster = self._observe_cluster(None)
        return cluster.up - cluster.paused - cluster.starting == set(self._groups)

    def _observe_cluster(self, trigger_node: str | None) -> ClusterState:
        """Record every server's current role, and return the cluster's state."""
        live = self._live_servers()
        roles = {name: server.believes() for name, server in live.items()}
        start_attempts: dict[str, int] = {}
        if not self._is_handwritten:
            start_attempts = {name: server.tries for name, server in live.items() if server.tries}
        serving = frozenset(roles).difference(self._losing_power, start_attempts)
        # From its second start attempt on, a server is in neither set, so it is not killed again.
        starting = frozenset(name for name, attempts in start_attempts.items() if attempts == 1) - self._losing_power
        for name in self._groups:
            self._record_role(name, roles.get(name, ""))
        nodes_by_family: defaultdict[str, frozenset[str]] = defaultdict(frozenset)
        for unit in self._active.values():
            if unit.nodes:
                nodes_by_family[unit.fault.family] |= {*unit.nodes}
        return ClusterState(
            groups=self._groups,
            clients=self._clients,
            up=serving | starting,
            starting=starting,
            paused=frozenset(name for name, server in live.items() if server.blocked),
            roles=roles,
            leaders=tuple(self._leaders),
            trigger=trigger_node,
            spare=bind_spare_check(self._model, self._model.spare, live),
            spare_disk=bind_spare_check(self._model, self._model.spare_disk, live),
            crashed=nodes_by_family["crash"],
            lost=self._servers_with_data_loss,
            drifting=nodes_by_family["clock.drift"],
            jumped=nodes_by_family["clock.jump"],
            hampered={family: nodes for family, nodes in nodes_by_family.items() if family in PROCESSES},
            hit=self._targets,
            sent=self._primitives.sent,
            administer=bind_admin_inputs(self._model, self._primitives.admin, live),
        )
