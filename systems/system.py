"""`System` declares a system under test: its nodes, its fault model, its monitors and its planted bugs."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import timedelta
from random import Random
from typing import Any, Final, Protocol, TypeAlias

from splitbrain.errors import UsageError
from splitbrain.histories.argument_errors import mistaken
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.support.units import length_of

from .cluster import RunningCluster
from .database import Database
from .node import ClientNode, Context, Message, Node

TRANSACTIONAL: Final = ("append", "rw", "write_skew", "long_fork")
"""The workloads of a system that runs `txn` operations on lists and registers."""

Draw: TypeAlias = Callable[[Mapping[str, Any], Random], Value]
"""Draws the input of an administrative operation, given the servers that are up; None: there is nothing to do now."""


Share: TypeAlias = int | Callable[[int], int]
"""How many of a group: a number, or what gives it from how many there are, such as `minority`."""


def everyone(servers: int) -> int:
    """All servers of the group."""
    return servers


def minority(servers: int) -> int:
    """As many as can be missing from a majority: none of one or two, one of three, two of five."""
    return max(0, (servers - 1) // 2)


def one_of_many(servers: int) -> int:
    """One server, unless that is more than a minority."""
    return min(1, minority(servers))


def one_or_minority(servers: int) -> int:
    """A minority, but one at least: where nobody is served without it, and all is well once it is back."""
    return max(1, minority(servers))


@dataclass(frozen=True)
class Tolerance:
    """The faults that the servers of one group promise to survive: `Tolerance(kill=1, pause=1)`.

    The default faults stay within the tolerance. Instead of a number of servers you can give a function of the group's
    size, as in `crash=minority`. Servers that are crashed, removed or without a disk also count as killed, so `kill`
    must allow them too.

    Args:
        kill: Number of servers that may be down at the same time, and restart later.
        pause: Number of servers that may be paused at the same time.
        cut: Whether partitions are allowed, and lost, late, duplicated and reordered messages.
        crash: Number of servers that may stop permanently. A server that has lost its disk counts as one of them.
        lose: Number of disks that may be lost in a run. If the fault model has `spare_disk`, the number that may be
            lost at the same time.
        reorder: Whether a kill may keep any subset of the unsynced writes. Otherwise it keeps only a prefix.
            For a simulated database it allows the fault `disk.reorder`, and lets each power failure leave zeros in
            place of any appended data, and reorder the changes of file names, as Btrfs does.
        torn: Whether the last write that survives a kill may be incomplete. For a simulated database it allows
            the fault `disk.torn`. Its fault `power` tears writes even without this.
        drift: How much faster or slower clocks may run. 0.01 is one percent.
        jump: How far clocks may jump, in nanoseconds.
        power: For databases, the number of servers that may lose power at the same time. It may exceed `kill`.
        away: Number of servers that may be down while the others still serve clients. This is tested after the heal,
            when `FaultModel.repair` has passed. `crash` implies this promise.
        members: Number of servers that may be removed from the cluster at the same time.
        zeros: Whether a simulated power failure may leave zeros at the end of a file in place of an unsynced append,
            as ext4 does. Turn it off for a server that needs a repair by hand then.
        deploy: Whether the servers of a simulated application may be shut down in turn. `kill` implies this.
    """

    kill: Share = 0
    pause: Share = 0
    cut: bool = True
    crash: Share = 0
    lose: Share = 0
    reorder: bool = False
    torn: bool = False
    drift: float = 0.0
    jump: int = 0
    power: Share = 0
    away: Share = 0
    members: Share = 0
    zeros: bool = True
    deploy: bool = False

    def among(self, servers: int) -> "Tolerance":
        """This tolerance for a group of so many servers, with numbers in place of functions such as `minority`."""

        def number(share: Share) -> int:
            return share(servers) if callable(share) else share

        return replace(
            self,
            kill=number(self.kill),
            pause=number(self.pause),
            crash=number(self.crash),
            lose=number(self.lose),
            power=number(self.power),
            members=number(self.members),
            away=number(self.away),
        )


@dataclass(frozen=True)
class FaultModel:
    """Which faults a system promises to survive, as data: the default swarm draws only from it.

    `groups` maps each group of nodes to what it tolerates; clients are never killed or paused, only their links.
    `spare` says whether the system can do without the memory of a node just now (given all server nodes that are up):
    a kill that it forbids is downgraded. `spare_disk` says the same of its disk. `liveness` is the time after heal
    within which newly invoked operations are answered (nanoseconds), None if that is not promised. `note` says in one
    sentence what lies outside.

    `fifo` says that links keep the order of messages. `reliable` says that they lose and repeat none between nodes
    that are up: a cut link then keeps its messages until it is mended. `leaders` says that servers lead (`role` says
    "leader" or "primary"), so that the default faults pursue whoever does.

    `admin` are the administrative operations (adding a server, moving a shard) that may happen at any time, by name,
    with what draws their input. The nemesis hands them to the deployment's `admin` node as it hands operations to
    clients, one at a time; they are not part of the history, and their answers are recorded as the effect of a fault.

    `excerpt` says what `spare`, `spare_disk` and `admin` must know of a node, as plain data of the type that it is
    annotated to return (scalars, tuples, msgspec's structures). It is called where the node is, and they are given what
    it has returned in place of the nodes. Without it they cannot ask about servers on other machines, whose memory
    does not come here.

    `foreign` says that the servers are programs that the bench cannot look into: their messages cannot be disturbed
    one by one, and what happens in them is no moment for a trigger. `tempo` is how many times longer faults last than
    those of bundled systems, for systems that take as much longer to notice them.

    `swarm` are the families that faults are drawn from where nobody has named any, all that the model allows if there
    are none; the others happen by name. `shapes` are the shapes of the partitions that are drawn, with their weights,
    the bench's if there are none. `interval` is how long faults last, and how long it is quiet after them, on average
    (nanoseconds), anything from nothing to twice that, whether or not clients are served; 0 lets each run draw it.
    `rest` is the part of the time that faults leave out, for systems that refuse everybody while one server is away:
    others keep clients waiting, who then ask later. `holds` is cleared by the bench where links cannot hold data.

    `retries` says that clients repeat a request until it is answered. Then `liveness` also holds for the operations
    that began before the heal. `repair` is the time that a system which serves needs to restore its redundancy, before
    `Tolerance.away` holds (nanoseconds).

    `failover` is the longest time that servers take to replace one that is away (nanoseconds): 0 if they never do, None
    if that is not known. It bounds how long a fault waits for a failover.

    `traced` is set by the bench where it sees the writes and syncs of other programs, so that kills are aimed at them.
    `sockets` is set for simulated services. Although their links are `reliable`, their datagrams may be repeated, and a
    kill may lose the data that they have sent into a partition.

    `application` says that the servers are services that depend on each other, so that clients may not be served while
    one is away. Runs test their recovery, and some have a few long faults.

    `last_partition` adds one partition by itself after the drawn faults, for a system that seldom serves under them.
    """

    groups: Mapping[str, Tolerance]
    liveness: int | None
    note: str
    spare: Callable[[Mapping[str, Any], str], bool] | None = None
    fifo: bool = False
    spare_disk: Callable[[Mapping[str, Any], str], bool] | None = None
    reliable: bool = False
    leaders: bool = False
    admin: Mapping[str, Draw] = field(default_factory=dict)
    foreign: bool = False
    tempo: float = 1.0
    excerpt: Callable[[Node], Any] | None = None
    swarm: tuple[str, ...] = ()
    shapes: Mapping[str, int] = field(default_factory=dict)
    interval: int = 0
    rest: float = 0.0
    holds: bool = True
    retries: bool = False
    repair: int = 0
    failover: int | None = None
    traced: bool = False
    sockets: bool = False
    application: bool = False
    last_partition: bool = False

    def __post_init__(self) -> None:
        """Raises UsageError for groups that tolerate nothing that is known, and for a `liveness` in seconds."""
        groups: Any = self.groups
        if not isinstance(groups, Mapping) or not all(isinstance(each, Tolerance) for each in groups.values()):
            raise UsageError(
                "FaultModel.groups must map group names to tolerances, as in {'server': Tolerance(kill=1)}"
            )
        for name in ("liveness", "interval", "repair", "failover"):
            if isinstance(given := getattr(self, name), str | timedelta):
                object.__setattr__(self, name, length_of(name, given))
        if self.liveness is not None and (type(self.liveness) is not int or self.liveness < _SHORTEST):
            raise UsageError(f'liveness is {self.liveness!r}: expected a duration with a unit, such as "5s", or None')
        if self.failover not in (None, 0) and (type(self.failover) is not int or self.failover < _SHORTEST):
            raise UsageError(
                f'failover is {self.failover!r}: expected a duration such as "30s", 0 for no failover, or None'
            )

    def tolerance(self, group: str) -> Tolerance:
        """The tolerance of a group. The servers of a group that is not named may only be cut off."""
        return self.groups.get(group, _ONLY_CUTS)

    def among(self, groups: Mapping[str, str]) -> "FaultModel":
        """This fault model for given servers, with their groups by name: every tolerance then holds plain numbers."""
        sizes = Counter(groups.values())
        return replace(self, groups={group: its.among(sizes[group]) for group, its in self.groups.items()})


_ONLY_CUTS: Final = Tolerance()
_SHORTEST: Final = 1_000_000
"""Nanoseconds: whoever promises an answer in less means another unit."""


@dataclass(frozen=True)
class Remarks:
    """A platform's observations of a run. `unseeded` names libraries whose random numbers the seed does not control."""

    warnings: tuple[str, ...] = ()
    unseeded: tuple[str, ...] = ()


class Platform(Protocol):
    """What nodes run on that are whole programs (systems/services). It takes the place of the guard that keeps other
    nodes to their ctx: a simulation enters it before nodes run, and leaves it after."""

    def __enter__(self) -> object: ...
    def __exit__(self, *error: object) -> None: ...
    @property
    def starting(self) -> bool:
        """Whether the run must still wait for the servers to be ready."""
        ...

    def fix_task_order(self) -> None:
        """Never hold a server up, so that it finishes with each message before it takes the next."""
        ...

    def know_reads(self, is_read: Callable[[Invocation], bool]) -> None:
        """Learn which operations change nothing. These fail, also where nobody knows whether they have happened."""
        ...

    def killed(self, node: Node, context: Context, fault: str) -> None:
        """Say by `context` what the machine of a node says that a fault of this family has just killed."""
        ...

    def memory(self, node: Node) -> Mapping[str, object]:
        """What a node remembers, by name, for reports: changes of it are told."""
        ...

    def kind_of_write(self, key: str, value: object) -> str:
        """A write to a node's storage, in words that similar writes share."""
        ...

    def unheard(self, message: Message) -> Message | None:
        """What the machine of a node that is down answers to a message, None for nothing."""
        ...

    def close(self, nodes: Iterable[Node]) -> Remarks:
        """The run is over, in which these nodes were up at last."""
        ...


@dataclass(frozen=True)
class Deployment:
    """The nodes of one run: constructors by node name, and the group of each server.

    Constructors are called again at every restart, so they hold configuration only. Names of clients are the world's:
    c0, c1, …, and `admin` for the one that carries out the administrative operations of the fault model, if any.
    `platform` is what they run on in the simulated world, None for nodes that need nothing but their ctx.
    """

    servers: Mapping[str, Callable[[], Node]]
    groups: Mapping[str, str]
    client: Callable[[], ClientNode]
    admin: Callable[[], ClientNode] | None = None
    platform: Platform | None = None
    client_options: tuple[str, ...] = ()
    """The options of a test that `client` takes as keyword arguments."""
    shard_path: Callable[[str], tuple[object, ...]] | None = None
    """For a sharded system, the attributes and keys under which a server has the shard of a key while it serves it,
    such as `("store", "shards", 3)`. A report then shows which group owned the key over time."""

    def __post_init__(self) -> None:
        """Raises UsageError for servers without names."""
        if not isinstance(self.servers, Mapping):
            raise mistaken("Deployment.servers must map names to constructors, as in {'s1': Server}", self.servers)


@dataclass(frozen=True)
class Broken:
    """A monitor's finding: an invariant does not hold.

    The sentence is the title of the report. Say in plain words what happened, as in "the primary s1 answered before its
    backup had accepted the request".

    `reason` is a short identifier such as `"early-reply"`. Failures with the same invariant and reason count as one
    bug. The default is the sentence without its numbers, quoted values and parentheses.
    """

    sentence: str
    reason: str = ""


class Monitor(Protocol):
    """An invariant over the internal state of simulated servers.

    A monitor is any object with the attributes `name`, `initial` and `events`, and the method `observe(state, event,
    node, node_id)`. `events` is a frozenset of message classes; add `str` for timers and starts. Splitbrain calls
    `observe` each time that a server has handled one of these events.

    `observe` receives the monitor's own state, the event (a message, a timer's name or "start") and the server, which
    it must not change. It returns the monitor's next state, or `Broken("what happened")` if the invariant is violated.
    Each run begins with a copy of `initial` as the state, so `observe` may change the state in place.
    """

    @property
    def name(self) -> str: ...
    @property
    def initial(self) -> object: ...
    @property
    def events(self) -> frozenset[type]: ...
    def observe(self, state: Any, event: Any, node: Any, node_id: str) -> object | Broken: ...


class NamedWorkload(Protocol):
    """A `splitbrain.Workload`."""

    @property
    def name(self) -> str: ...


@dataclass(frozen=True)
class Bug:
    """A planted bug: what it breaks, in one sentence, and the public finding or lab mistake it is modelled on."""

    name: str
    breaks: str


@dataclass(frozen=True, repr=False)
class System:
    """A system under test.

    `deploy(servers, bug)` gives the nodes of a run: `servers` is the number of replicas, `bug` the name of a planted
    bug or None. `workloads` are the names of the workloads it can serve, the default first.

    `database` is what runs in place of the nodes where these are programs that people run. `program` names the one
    program that runs as every server, given by the user, where servers speak Maelstrom's protocol. `options` are the
    settings that a user may choose, with the values that they can have, the default first. `defaults` are defaults of a
    test (time, rate, timeout, operations, clients, keys) that suit it better than the bench's. `processes` is the same
    system made of programs, which runs in its place in worlds where servers are processes. `cluster` describes
    the servers if they already run.

    `isolation` is the level by which its transactions are judged, or a level for each value of its option `isolation`.
    `adapters` take the place of `database` for some workloads, by the name of the workload. `own_workloads` has those
    of the `workloads` that were given as objects. `world` is the world of a test that names none, if it is not the
    usual one.
    """

    name: str
    summary: str
    deploy: Callable[[int, str | None], Deployment]
    fault_model: FaultModel
    workloads: tuple[str, ...]
    servers: int = 3
    monitors: tuple[Monitor, ...] = ()
    bugs: Mapping[str, Bug] = field(default_factory=dict)
    database: Database | None = None
    program: str = ""
    options: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    defaults: Mapping[str, int] = field(default_factory=dict)
    processes: "System | None" = None
    isolation: str | Mapping[str, str] = "strict-serializable"
    adapters: Mapping[str, Database] = field(default_factory=dict)
    cluster: RunningCluster | None = None
    own_workloads: Mapping[str, "NamedWorkload"] = field(default_factory=dict)
    world: str | None = None

    def __post_init__(self) -> None:
        """Take a single workload. Raises UsageError for a fault model or monitors that are none."""
        given: Any = self.workloads
        workloads = (given,) if isinstance(given, str) else tuple(given) if isinstance(given, Iterable) else (given,)
        if not all(isinstance(each, str) for each in workloads):
            raise mistaken("`workloads` must be names, such as 'register', or 'my_module:workload' for your own", given)
        object.__setattr__(self, "workloads", workloads)
        if not isinstance(self.fault_model, FaultModel):
            raise mistaken("System.fault_model must be a splitbrain.FaultModel", self.fault_model)
        for monitor in self.monitors:
            if not all(hasattr(monitor, name) for name in ("name", "initial", "events", "observe")):
                raise mistaken("a monitor must have `name`, `initial`, `events` and `observe`", monitor)

    def level(self, options: Mapping[str, str]) -> str:
        """The isolation level that the system promises with these options. Raises UsageError if it names none."""
        from splitbrain.checkers.transactions import level_named

        if isinstance(self.isolation, str):
            return level_named(self.isolation)
        chosen = options.get("isolation", self.options.get("isolation", ("",))[0])
        if chosen not in self.isolation:
            raise UsageError(f"{self.name}: `isolation` has no level for the option isolation={chosen}: add one")
        return level_named(self.isolation[chosen])

    def __repr__(self) -> str:
        """Its name and summary in a line."""
        return f"<System: {self.name}, {self.summary}>"
