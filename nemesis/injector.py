"""Begins and ends faults at their times or triggers, and records the effect of each, in any world.

The world decides how a node is killed or a link is cut (`Controls`, `Wire`).
"""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from random import Random
from typing import Any, Generic, Protocol, TypeVar

from ..histories.event import Invocation
from ..histories.operation import Outcome, Value
from ..systems.random_streams import stream
from ..systems.system import FaultModel
from .cluster import PRIMARY_ROLES, Cluster
from .effects import begin
from .family import CLOCKS, KILLS, PROCESSES, Family
from .fault import Effect, Fault, Moment, Trigger, Unit
from .resolve import resolve
from .selection import tolerates

ADMIN = "admin"
"""The name of the node that carries out administrative operations."""

AGAIN = 1_000_000_000
"""How long after its end a server is started again that has ended by itself, where a fault excuses that (nanoseconds).
"""


class Wire(Protocol):
    """One direction between two nodes, on which faults act. It counts in the given effect what a fault did there."""

    def cut(self, effect: Effect) -> None: ...
    def disturb(self, fault: Fault, effect: Effect) -> None: ...
    def mend(self, unit: int) -> Sequence[Any]: ...


class Target(Protocol):
    """A node, as faults see it. `blocked` while it is paused; `open` is the operation that a client works on.

    `node` is what the fault model's questions are about.
    """

    stopped_by: int | None
    role: str

    @property
    def name(self) -> str: ...
    @property
    def is_client(self) -> bool: ...
    @property
    def up(self) -> bool: ...
    @property
    def blocked(self) -> bool: ...
    @property
    def open(self) -> int | None: ...
    @property
    def node(self) -> Any: ...
    @property
    def links(self) -> Mapping[str, Wire]: ...
    def believes(self) -> str: ...


T = TypeVar("T", bound=Target)
C = TypeVar("C", bound=Target, contravariant=True)


class Listener(Protocol):
    """Is told of the units that a trigger has begun or ended."""

    def began(self, unit: Unit) -> None: ...
    def ended(self, unit: int) -> None: ...


class Controls(Protocol[C]):
    """What can be done to nodes in a world."""

    @property
    def now(self) -> int: ...
    @property
    def reports(self) -> Listener: ...
    def attach(self, faults: "Faults[Any]") -> None:
        """Tell `faults` from now on of every moment that a trigger may wait for, at least while something is armed,
        and of the answers to administrative operations: those have negative numbers."""
        ...

    def standstill(self) -> AbstractContextManager[None]:
        """All nodes stand still, so that what is known of them is true while a fault is aimed and begun."""
        ...

    def call(self, delay: int, function: Callable[..., None], *arguments: object) -> None: ...
    def kill(self, host: C, family: Family) -> None: ...
    def start(self, host: C) -> None: ...
    def pause(self, host: C) -> None: ...
    def resume(self, host: C) -> None: ...
    def hamper(self, host: C, fault: Fault, effect: Effect) -> None: ...
    def relieve(self, host: C, unit: int) -> None: ...
    def drift(self, host: C, gain: int) -> None: ...
    def jump(self, host: C, step: int) -> None: ...
    def forward(self, link: Any, unit: int, parcels: Sequence[Any]) -> None: ...
    def invoke(self, host: C, op: Invocation) -> None: ...
    def discard(self, host: C) -> None: ...


class Armed:
    """A fault that waits for its trigger, to begin or to end, and how often the trigger's moment came so far."""

    def __init__(self, fault: Fault, trigger: Trigger, ends: bool) -> None:
        self.fault = fault
        self.trigger = trigger
        self.ends = ends
        self.seen = 0


class Faults(Generic[T]):
    """Begins and ends units on a world's nodes, and reports those that a trigger began or ended.

    Two things are shared with the world's controls. `armed` is what waits for a trigger: while it is empty they need
    tell of no moment, which spares the simulator a call for every message. `effects` has what each unit did, by its
    number: messages that were dropped or delayed are counted there while the unit is in force.
    """

    def __init__(
        self,
        hosts: Mapping[str, T],
        groups: Mapping[str, str],
        model: FaultModel,
        seed: int,
        beyond_tolerance: bool,
        controls: Controls[T],
    ) -> None:
        self.effects: dict[int, Effect] = {}
        self.armed: list[Armed] = []
        self.moments: set[Moment] = set()
        """The moments that the triggers in `armed` wait for. The simulator reports no others, except roles."""
        self._active: dict[int, Unit] = {}
        """The units in force."""
        self._waiting: set[int] = set()
        """Units whose trigger has fired, and that begin or end a little later."""
        self._hit: dict[int, tuple[str, ...]] = {}
        """The nodes that each unit was aimed at, for selectors such as `unit:3`."""
        self._lost: frozenset[str] = frozenset()
        """The servers that have lost a disk in this run."""
        self._leaders: dict[str, bool] = {}
        """The servers that were seen to lead, the latest to begin last, and whether they still did when last seen."""
        self._hosts = hosts
        self._groups = groups
        self._clients = tuple(name for name, host in hosts.items() if host.is_client)
        self._model = model.among(groups)
        self._seed = seed
        self._beyond = beyond_tolerance
        self._controls = controls
        controls.attach(self)

    def inject(self, fault: Fault, trigger: str | None = None) -> Unit:
        """Resolve the fault and begin it; `trigger` is the node at which its trigger fired."""
        with self._controls.standstill():
            return self._inject(fault, trigger)

    def _inject(self, fault: Fault, trigger: str | None) -> Unit:
        random = stream(self._seed, "nemesis", str(fault.unit))
        unit = resolve(fault, self._cluster(trigger), self._model, random, beyond_tolerance=self._beyond)
        return self.begin(unit)

    def begin(self, unit: Unit) -> Unit:
        """Begin a fault whose targets are chosen."""
        fault = unit.fault
        effect = self.effects[fault.unit] = begin(unit, self._controls.now)
        self._active[fault.unit] = unit
        self._hit[fault.unit] = unit.chosen
        self._carry_out(unit, effect)
        if fault.until is not None:
            self._await(Armed(fault, fault.until, ends=True))
        self._step("start", fault.unit)
        return unit

    def undo(self, number: int) -> bool:
        """Disarm or end a unit; False if it was not in force, or never ends."""
        if self.armed:
            self._keep_armed([one for one in self.armed if one.fault.unit != number])
        self._waiting.discard(number)
        unit = self._active.get(number)
        if unit is None or (unit.fault.family == "crash" and unit.nodes):
            return False
        del self._active[number]
        self.effects[number].stopped = self._controls.now
        for src, dst in unit.grudge:
            link = self._hosts[src].links[dst]
            if parcels := link.mend(number):
                self._controls.forward(link, number, parcels)
        if unit.amounts:
            self._set_clocks(unit, back=True)
        if unit.operation:
            self._give_up(number)
        for name in unit.nodes:
            if unit.fault.family in PROCESSES:
                self._controls.relieve(self._hosts[name], number)
            self._go_on(self._hosts[name], number)
        self._step("stop", number)
        return True

    def heal(self) -> None:
        """Disarm every trigger and end every unit that ends."""
        self._keep_armed([])
        self._waiting.clear()
        for number in list(self._active):
            self.undo(number)

    def excuse(self, name: str) -> str:
        """The family of faults after which this server may end by itself, "" if there is none in this run.

        That is one that has hit it and of which the fault model promises nothing; beyond the model, any.
        """
        tolerance = self._model.tolerance(self._groups.get(name, ""))
        for effect in self.effects.values():
            hit = name in effect.targets and not tolerates(tolerance, effect.family, self._model)
            if hit or self._beyond:
                return effect.family
        return ""

    def arm(self, fault: Fault) -> None:
        """Wait for the fault's trigger."""
        assert isinstance(fault.at, Trigger)
        self._await(Armed(fault, fault.at, ends=False))

    def roles(self) -> dict[str, str]:
        """What the servers that are up believe to be."""
        return {host.name: host.believes() for host in self._servers()}

    def fire(self, moment: Moment, type_: str, host: T) -> None:
        """A moment has come at a node: begin or end the faults that waited for it."""
        if moment == "role":
            self._see(host.name, type_)
        for one in tuple(self.armed):
            trigger = one.trigger
            if trigger.moment != moment or trigger.type not in ("", type_) or self._controls.now < trigger.after:
                continue
            if trigger.follows is not None and trigger.follows not in self.effects:
                continue
            if trigger.node and not self._is_at(trigger.node, host):
                continue
            if one.fault.family == "upgrade" and not one.ends and not self._all_serve():
                continue
            one.seen += 1
            if one.seen == trigger.n:
                self._go(one, host.name)

    def administered(self, op: Invocation, outcome: Outcome, output: Value, error: str | None) -> None:
        """An administrative operation was answered."""
        effect = self.effects[-1 - op.operation]
        effect.count = int(outcome == "ok")
        effect.detail += f": {' '.join(filter(None, (outcome, error)))}"

    def given_up(self) -> None:
        """A client has given up on an operation."""
        for number, unit in self._active.items():
            self.effects[number].count += unit.fault.family == "clients.timeout"

    # Triggers

    def _keep_armed(self, armed: list[Armed]) -> None:
        self.armed[:] = armed
        self.moments.clear()
        self.moments.update([one.trigger.moment for one in armed])

    def _await(self, one: Armed) -> None:
        if one.trigger.moment == "role":
            for host in self._servers():
                host.role = host.believes()
        self._keep_armed([*self.armed, one])
        before = self.effects.get(-1 if one.trigger.follows is None else one.trigger.follows)
        if before is not None and (one.trigger.moment == "start" or (one.trigger.moment == "stop" and before.stopped)):
            self._go(one, None)

    def _step(self, moment: Moment, unit: int) -> None:
        """A unit has begun or ended: go on with those that follow it."""
        for one in tuple(self.armed):
            if one.trigger.moment == moment and one.trigger.follows == unit:
                self._go(one, None)

    def _go(self, one: Armed, node: str | None) -> None:
        if one not in self.armed:
            return  # what another one did was its end
        self._keep_armed([other for other in self.armed if other is not one])
        if one.ends or one.trigger.wait:
            # A unit ends between two events, since nodes that go on would do so in the middle of another's handler.
            self._waiting.add(one.fault.unit)
            self._controls.call(one.trigger.wait, self._go_later, one, node)
        else:
            self._controls.reports.began(self.inject(one.fault, node))

    def _go_later(self, one: Armed, node: str | None) -> None:
        number = one.fault.unit
        if number not in self._waiting:
            return
        self._waiting.discard(number)
        if not one.ends:
            self._controls.reports.began(self.inject(one.fault, node))
        elif self.undo(number):
            self._controls.reports.ended(number)

    def _is_at(self, selector: str, host: T) -> bool:
        if selector == "primaries":
            return bool(host.up) and not host.is_client and host.believes() in PRIMARY_ROLES
        kind, _, number = selector.partition(":")
        if number:
            return (host.name in self._hit.get(int(number), ())) == (kind == "unit")
        return host.name in [name.strip() for name in selector.split(",")]

    # What units do

    def _carry_out(self, unit: Unit, effect: Effect) -> None:
        family, number = unit.fault.family, unit.fault.unit
        if unit.amounts:
            self._set_clocks(unit)
        for name in unit.nodes if family not in CLOCKS else ():
            host = self._hosts[name]
            if family in PROCESSES:
                self._controls.hamper(host, unit.fault, effect)
                continue
            host.stopped_by = number
            if family in KILLS:
                self._controls.kill(host, family)
            else:
                self._controls.pause(host)
        if family == "disk.loss":
            self._lost |= set(unit.nodes)
        for src, dst in unit.grudge:
            link = self._hosts[src].links[dst]
            if family == "partition":
                link.cut(effect)
            else:
                link.disturb(unit.fault, effect)
        if family == "admin" and unit.input is not None:
            self._controls.call(0, self._administer, unit)

    def _set_clocks(self, unit: Unit, *, back: bool = False) -> None:
        """Make clocks wrong, or right again: one that drifted stays off, one that stepped steps back."""
        for name, amount in zip(unit.nodes, unit.amounts, strict=False):
            host = self._hosts[name]
            if unit.fault.family == "clock.drift":
                self._controls.drift(host, 0 if back else amount)
            else:
                self._controls.jump(host, -amount if back else amount)

    def _go_on(self, host: T, number: int) -> None:
        """Start or resume a node that the unit stopped, unless another unit killed it since."""
        if host.stopped_by != number:
            return
        host.stopped_by = None
        if host.up:
            self._controls.resume(host)
        else:
            self._controls.start(host)

    # Administrative operations

    def _administer(self, unit: Unit) -> None:
        number = unit.fault.unit
        if number in self._active:
            now = self._controls.now
            op = Invocation(operation=-1 - number, process=0, f=unit.operation, input=unit.input, time=now, node=ADMIN)
            self._controls.invoke(self._hosts[ADMIN], op)

    def _give_up(self, number: int) -> None:
        """An operation that is not answered by the end of its unit may take effect later, or never."""
        host = self._hosts.get(ADMIN)
        if host is not None and host.open == -1 - number:
            self.effects[number].detail += ": info"
            self._controls.discard(host)

    # What resolution sees

    def _servers(self) -> Sequence[T]:
        return [host for host in self._hosts.values() if not host.is_client and host.up]

    def _see(self, name: str, role: str) -> None:
        leads = role in PRIMARY_ROLES
        if leads and not self._leaders.get(name):
            self._leaders.pop(name, None)
        if leads or name in self._leaders:
            self._leaders[name] = leads

    def _all_serve(self) -> bool:
        cluster = self._cluster(None)
        return cluster.up - cluster.paused - cluster.starting == set(self._groups)

    def _cluster(self, trigger: str | None) -> Cluster:
        up = self._servers()
        roles = {host.name: host.believes() for host in up}
        for name in self._groups:
            self._see(name, roles.get(name, ""))
        wrong: defaultdict[str, frozenset[str]] = defaultdict(frozenset)
        for unit in self._active.values():
            if unit.nodes:
                wrong[unit.fault.family] |= {*unit.nodes}
        return Cluster(
            groups=self._groups,
            clients=self._clients,
            up=frozenset(roles),
            paused=frozenset(host.name for host in up if host.blocked),
            roles=roles,
            leaders=tuple(self._leaders),
            trigger=trigger,
            spare=self._question(self._model.spare, up),
            spare_disk=self._question(self._model.spare_disk, up),
            crashed=wrong["crash"],
            lost=self._lost,
            drifting=wrong["clock.drift"],
            jumped=wrong["clock.jump"],
            hampered={family: nodes for family, nodes in wrong.items() if family in PROCESSES},
            hit=self._hit,
            administer=self._drawing(up),
        )

    def _question(
        self, asked: Callable[[Mapping[str, Any], str], bool] | None, up: Sequence[T]
    ) -> Callable[[frozenset[str], str], bool] | None:
        """The fault model's question about the memory or disk of a node, put to the nodes that are up."""
        if asked is None:
            return None
        shown = self._shown(up)
        return lambda nodes, name: asked({one: shown[one] for one in shown if one in nodes}, name)

    def _drawing(self, up: Sequence[T]) -> Callable[[str, Random], Value] | None:
        """What draws inputs of administrative operations, while the node for them is free."""
        host = self._hosts.get(ADMIN)
        if host is None or host.open is not None:
            return None
        shown = self._shown(up)
        return lambda operation, random: self._model.admin[operation](shown, random)

    def _shown(self, up: Sequence[T]) -> Mapping[str, Any]:
        excerpt = self._model.excerpt
        return {host.name: host.node if excerpt is None else excerpt(host.node) for host in up}
