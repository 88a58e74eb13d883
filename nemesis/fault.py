"""Faults as data: a scheduled `Fault` and its `Trigger`, the injected `Unit`, and the observed `Effect`."""

from typing import TYPE_CHECKING, Final, Literal

import msgspec
from msgspec.structs import force_setattr

from splitbrain.histories.operation import Value
from splitbrain.support.units import Duration, length_of

from .loss import Loss
from .selectors import parts_of, reference_in
lazy from .family import type_of

KnownFamily = Literal[
    "partition", "kill", "pause", "messages.loss", "messages.duplicate", "messages.delay", "messages.hold", "crash",
    "disk.loss", "disk.reorder", "disk.torn", "clock.drift", "clock.jump", "admin", "cpu.slow", "files.limit",
    "files.errors", "files.full", "packets.loss", "packets.delay", "packets.duplicate", "packets.reorder",
    "packets.corrupt", "packets.bandwidth", "packets.reset", "links.hold", "clients.timeout", "power", "upgrade",
    "old-messages", "patient-clients", "members", "corruption", "requests.delay", "requests.loss", "deploy", "idle",
    "stall",
]  # fmt: skip
"""The names that editors complete, in the order in which the types are listed and sampled."""

if TYPE_CHECKING:
    type Family = KnownFamily | str  # The name of a fault type (family.py). Editors complete the literals.
else:
    Family = str

# The less obvious events: `writes` is between two writes, and `point` is a crash point or a suspension point. `served`
# is when all clients are served again after fault injection. `return` is the end of an outage. `caught` is when a
# request fault intercepts its request or response.
TriggerEvent = Literal[
    "invoke", "complete", "role", "before_send", "after_send", "deliver", "sync_start", "sync_done", "start", "stop",
    "writes", "served", "outage", "failover", "return", "point", "caught", "first_start",
]  # fmt: skip

OUTAGE_EVENTS: Final = ("outage", "failover", "return")
"""The trigger events that occur during an outage."""

UNNUMBERED: Final = -1
"""The `unit` of a fault until a test numbers it."""
TIME_FIELDS: Final = ("at", "lasts", "delay", "jitter", "by", "linger", "timeout")
TRIGGER_TIME_FIELDS: Final = ("after", "wait")
"""The fields of `Fault` and of `Trigger` that hold times."""


class Trigger(msgspec.Struct, frozen=True, kw_only=True, gc=False, forbid_unknown_fields=True):
    """An event that begins or ends a fault. This one kills the next server that is elected leader:

    >>> election = Trigger(moment="role", type="leader")
    >>> kill = Fault(family="kill", on="trigger", at=election, lasts="200ms")
    >>> run("raft", time="2s", faults=[kill]).record.effects[0].count
    1

    Args:
        moment: The kind of event: see docs/reference/faults.md#triggers.
        type: Counts only events of this operation, role, message class or crash point. Empty counts all.
        n: The matching event at which it fires, from 1.
        after: Earlier events do not count.
        node: Counts only events at these nodes: comma-separated names, or the docs/reference/faults.md#targets
            `primaries`, `followers`, `role:NAME`, `unit:3`, `others:3` or `rest:3`. Empty counts all.
        follows: The number of another fault. Only events after its start count.
        wait: The delay between the event and the fault. The events `outage`, `failover` and `return` use only this
            field and `follows`.
    """

    moment: TriggerEvent
    type: str = ""
    n: int = 1
    after: int = 0
    node: str = ""
    follows: int | None = None
    wait: int = 0

    if TYPE_CHECKING:

        def __init__(
            self, *, moment: TriggerEvent, type: str = "", n: int = 1, after: Duration = 0, node: str = "",
            follows: int | None = None, wait: Duration = 0,
        ) -> None: ...  # fmt: skip

    def __post_init__(self) -> None:
        if not type(self.after) is type(self.wait) is int:
            _convert_times(self, TRIGGER_TIME_FIELDS)


class Fault(msgspec.Struct, frozen=True, kw_only=True, gc=False, forbid_unknown_fields=True):
    """One entry in a fault schedule. Its targets are chosen when it begins.

    >>> kill = Fault(family="kill", on="s2", at="1s", lasts="200ms")
    >>> run("raft", time="2s", faults=[kill]).record.effects[0].targets
    ('s2',)

    Args:
        unit: The fault's number. By default, its position in the schedule, from 0.
        family: The fault type: see docs/reference/faults.md#all-faults.
        at: When it begins: a time since the start, or a trigger.
        lasts: Its duration, unless `until` ends it earlier.
        on: The servers or links: see docs/reference/faults.md#targets.
        shape: For a partition, see docs/reference/faults.md#shapes. For message and packet faults, `requests`,
            `replies` or `servers`; for clock faults, `ahead` or `behind`. Empty means any.
        rate: The probability for each message or packet. For `clock.drift`, the maximum relative error. For `cpu.slow`,
            the fraction of time stopped. For `links.hold`, the fraction of connections (0 means all). For
            `files.errors` and `files.full`, the probability that a call fails. For simulated `power`, 1 loses all
            unsynced data.
        delay: The maximum extra delay of a message or its duplicate, or the delay of packets. For `clock.jump`, the
            maximum jump. For `clients.timeout`, the timeout. For `power`, the disk stall before the server stops. For
            `idle`, the skipped time. For `old-messages`, the interval of redelivery.
        jitter: How much the delay of packets varies, in both directions.
        bandwidth: Bytes per second. For `links.hold`, the speed at which held data is released (0 means at once).
        type: A message fault's only message class. For `admin`, the operation; empty chooses one. For a request fault,
            a prefix such as `POST /orders`; `*` chooses one.
        until: A trigger that ends the fault.
        by: Its latest end, after which its trigger no longer fires. 0 means the end of fault injection.
        outage: Whether it is an outage, which begins once clients are served, postpones other faults, and ends after a
            failover or `lasts`.
        linger: The minimum time that an outage continues after the failover. 0 means all of `lasts`.
        timeout: A longer timeout for operations invoked during the fault. For `patient-clients`, every second client
            waits this long, and no response is required.
        reject: Whether a partition refuses and resets the TCP connections of external programs, instead of dropping
            their packets.
    """

    unit: int = UNNUMBERED
    family: Family
    at: int | Trigger
    lasts: int
    on: str = "all"
    shape: str = ""
    rate: float = 0.0
    delay: int = 0
    jitter: int = 0
    bandwidth: int = 0
    type: str = ""
    until: Trigger | None = None
    by: int = 0
    outage: bool = False
    linger: int = 0
    timeout: int = 0
    reject: bool = False

    if TYPE_CHECKING:

        def __init__(
            self, *, unit: int = UNNUMBERED, family: Family, at: Duration | Trigger, lasts: Duration,
            on: str = "all", shape: str = "", rate: float = 0.0, delay: Duration = 0, jitter: Duration = 0,
            bandwidth: int = 0, type: str = "", until: Trigger | None = None, by: Duration = 0, outage: bool = False,
            linger: Duration = 0, timeout: Duration = 0, reject: bool = False,
        ) -> None: ...  # fmt: skip

    def __post_init__(self) -> None:
        """Convert a handwritten fault's times to nanoseconds. Raise UsageError for a time that lacks its unit.

        A numbered fault with integer times is left unchanged, because generated and recorded times may be very short.
        It also accepts such a time with a unit, as in `delay="1us"`.
        """
        times = (self.begins, self.lasts, self.delay, self.jitter, self.by, self.linger, self.timeout)
        if self.unit == UNNUMBERED or {*map(type, times)} != {int}:
            _convert_times(self, TIME_FIELDS, allows_short=self.unit != UNNUMBERED)
            if self.until is not None:
                _convert_times(self.until, TRIGGER_TIME_FIELDS)

    @property
    def begins(self) -> int:
        """The time at which the fault starts, or from which its trigger counts events (nanoseconds)."""
        return self.at.after if isinstance(self.at, Trigger) else self.at

    # `delay` is part of the stored format. These aliases name its meaning for faults that delay no traffic.

    @property
    def largest_jump(self) -> int:
        """For `clock.jump`."""
        return self.delay

    @property
    def client_timeout(self) -> int:
        """For `clients.timeout`."""
        return self.delay

    @property
    def disk_stall(self) -> int:
        """For `power`."""
        return self.delay

    @property
    def after_heal(self) -> bool:
        """Whether it stops servers after the fault phase."""
        return isinstance(self.at, Trigger) and self.at.moment == "served"

    @property
    def is_plain_delay(self) -> bool:
        """Whether it delays one request or response, on any link, by a given time."""
        return self.family == "requests.delay" and self.on == "all" and bool(self.delay) and not self.rate

    @property
    def in_first_start(self) -> bool:
        """Whether it occurs during the servers' first startup, before the history begins."""
        return isinstance(self.at, Trigger) and self.at.moment == "first_start"

    @property
    def in_outage(self) -> bool:
        """Whether an outage's start, failover or end triggers it."""
        return isinstance(self.at, Trigger) and self.at.moment in OUTAGE_EVENTS

    @property
    def blocks_writes(self) -> bool:
        """Whether a traced program's writes are blocked from its trigger on, before the fault itself begins."""
        return isinstance(self.at, Trigger) and self.at.moment == "writes" and self.at.wait > 0

    @property
    def until_served(self) -> bool:
        """Whether clients must be served while it is active."""
        return self.until is not None and self.until.moment == "served"

    @property
    def ends(self) -> tuple[str, ...]:
        """The selectors in `on`: a single one, or the senders and receivers of `A > B`."""
        return tuple(selector.strip() for selector in self.on.split(">", 1))

    @property
    def refers_to(self) -> set[int]:
        """The ids of the faults to which its triggers and selectors refer."""
        triggers = [trigger for trigger in (self.at, self.until) if isinstance(trigger, Trigger)]
        selectors = parts_of(",".join((*self.ends, *(trigger.node for trigger in triggers))))
        units = (*(trigger.follows for trigger in triggers), *(reference_in(selector).unit for selector in selectors))
        return {unit for unit in units if unit is not None}


def _convert_times(part: Fault | Trigger, names: tuple[str, ...], *, allows_short: bool = False) -> None:
    """Convert the named fields to nanoseconds, in place."""
    for name in names:
        value = getattr(part, name)
        if isinstance(value, Trigger):
            _convert_times(value, TRIGGER_TIME_FIELDS)
        elif allows_short and isinstance(value, str):
            force_setattr(part, name, length_of(name, value, min_ns=0))
        else:
            force_setattr(part, name, length_of(name, value))


class FaultLocation(msgspec.Struct, frozen=True, kw_only=True, gc=False, omit_defaults=True):
    """The point in a server's execution at which a fault began (injection/point_kinds.py)."""

    server: str
    site: str
    operation: str
    """The call that did not happen, as in `remove snap/#.db`."""
    words: str
    """For example: after it created `log.7`, and before it wrote to `log.7`."""
    in_recovery: bool
    """Whether the server was starting."""
    in_upgrade: bool = False
    """Whether crash-point injection targeted the first start of a new version."""


class Unit(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """An injected fault with its resolved targets.

    Attributes:
        nodes: The nodes that were killed, paused, slowed, limited or clock-skewed.
        grudge: The directed `(src, dst)` links affected by a partition, message fault or packet fault.
        chosen: The nodes that were targeted.
        amounts: For each of `nodes`, its clock drift (parts per billion) or clock jump (nanoseconds).
        operation: The name of an administrative operation, whose argument is `input`.
        downgraded: How a fault outside the fault model was weakened, or "".
    """

    fault: Fault
    nodes: tuple[str, ...] = ()
    grudge: tuple[tuple[str, str], ...] = ()
    downgraded: str = ""
    chosen: tuple[str, ...] = ()  # Unlike `nodes`, also set for link faults. Selectors such as `unit:3` use it.
    deposes: bool = False
    """Whether it is an outage that has hit a leader, so that roles will show the failover."""
    unmatched: str = ""
    """The selector that fell back to a random server, if one did."""
    amounts: tuple[int, ...] = ()
    operation: str = ""
    input: Value = None
    other: str = ""
    """The second server of an administrative operation."""
    writes: str = ""
    """The sequence of writes in which the fault's trigger fired."""
    place: FaultLocation | None = None


class Effect(msgspec.Struct, kw_only=True, gc=False):
    """The observed effect of one fault.

    Attributes:
        count: Depending on the fault, the number of affected messages, packets, nodes or processes, successful
            administrative operations, failed syncs and writes, or total milliseconds suspended. 0 means no effect.
        detail: A short description of the targets.
        packets: Whether packets were counted instead of messages.
        moot: Whether there was nothing for the fault to affect.
        seen: The symptoms of a fault that is only observed indirectly. `count` is then the number of affected servers.
        writes: The write sequence that a kill interrupted.
        place: The crash point or location at which the fault began.
        losses: The files of external programs that lost unsynced changes.
    """

    unit: int
    family: Family
    started: int | None = None
    stopped: int | None = None
    targets: tuple[str, ...] = ()
    count: int = 0
    downgraded: str = ""
    detail: str = ""
    packets: bool = False
    moot: bool = False
    seen: str = ""
    writes: str = ""
    place: FaultLocation | None = None
    losses: tuple[Loss, ...] = ()
    kind: str = ""
    """The request type that the fault targeted, or the administrative operation that it called on a server."""
    restarted: int | None = None
    """When its server was restarted because of these disk errors, after fault injection."""

    @property
    def done(self) -> str:
        """A description of the effect, such as `3 nodes killed`."""
        if not self.count:
            return str(type_of(self.family).zero_count_label)
        if self.seen:
            return self.seen
        label = type_of(self.family).count_labels[self.count != 1]  # (singular, plural)
        return f"{self.count:,} {label.replace('message', 'packet') if self.packets else label}"


ANY_CLASS: Final = "*"
"""A `Fault.type` that is resolved when the fault starts, to a random message or request type sent so far."""
NO_TARGET: Final = "no target"
"""The start of `Effect.detail` for a fault that found no target."""
REJECTING_SUFFIX: Final = " (rejecting)"
"""The end of `Effect.detail` for a partition that rejects connections."""
BETWEEN_WRITES: Final = "between two writes"
"""The text that follows the server's name in `Effect.detail`, for a kill between two writes."""
