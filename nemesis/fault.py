"""`Fault` describes one fault as data: its kind, its targets, its start and its duration."""

from typing import TYPE_CHECKING, Final, Literal

import msgspec
from msgspec.structs import force_setattr

from splitbrain.histories.operation import Value
from splitbrain.support.units import Duration, length_of

from .family import FAMILIES, Family
from .loss import Loss
from .selectors import reference_in

Moment = Literal[
    "invoke", "complete", "role", "before_send", "after_send", "deliver", "sync_start", "sync_done", "start", "stop",
    "writes", "served", "outage", "failover", "return", "point", "caught", "first_start",
]  # fmt: skip

OF_OUTAGE: Final = ("outage", "failover", "return")
"""The moments in the course of an outage."""

UNNUMBERED: Final = -1
"""The `unit` of a fault until a test numbers it."""
TIMES: Final = ("at", "lasts", "delay", "jitter", "by", "linger", "timeout")
TRIGGER_TIMES: Final = ("after", "wait")
"""The fields of `Fault` and of `Trigger` that hold times."""


class Trigger(msgspec.Struct, frozen=True, kw_only=True, gc=False, forbid_unknown_fields=True):
    """An event that begins or ends a fault: `Trigger(moment="role", type="leader", n=2)` is the second election.

    The manual's page on faults lists the moments, and what `type` selects for each of them.

    Args:
        moment: The kind of event, such as `invoke`, `role`, `after_send` or `sync_done`.
        type: Counts only events of this operation, role, message class or crash point. Empty counts all.
        n: The trigger fires at the n-th matching event.
        after: Events before this time do not count.
        node: Counts only events at these nodes: names joined by commas, `primaries` (a server that leads at that
            moment), `followers`, `unit:3` (the servers that fault 3 hit) or `others:3`. Empty counts all.
        follows: The number of another fault. Only events after its start count. The moments `start` and `stop` are the
            start and the end of that fault.
        wait: The time between the event and the start of the fault. The moments `outage`, `failover` and `return` use
            only this field and `follows`.
    """

    moment: Moment
    type: str = ""
    n: int = 1
    after: int = 0
    node: str = ""
    follows: int | None = None
    wait: int = 0

    if TYPE_CHECKING:

        def __init__(
            self, *, moment: Moment, type: str = "", n: int = 1, after: Duration = 0, node: str = "",
            follows: int | None = None, wait: Duration = 0,
        ) -> None: ...  # fmt: skip

    def __post_init__(self) -> None:
        if not type(self.after) is type(self.wait) is int:
            _convert(self, TRIGGER_TIMES)


class Fault(msgspec.Struct, frozen=True, kw_only=True, gc=False, forbid_unknown_fields=True):
    """One fault of a plan: `Fault(family="kill", on="leader", at="1s", lasts="2s")`.

    A fault's targets are chosen only when it begins. Give times as `"3s"` or as a timedelta; the fields then hold
    nanoseconds. The manual's page on faults lists the families, the targets and the shapes.

    Args:
        unit: The number of the fault, from 0. By default it is the fault's position in the plan.
        family: The kind of fault, such as `partition` or `kill`.
        at: When the fault begins: a time since the start, or a trigger.
        lasts: How long the fault lasts, unless `until` ends it earlier.
        on: The servers that it hits, such as `one`, `leader` or `s1,s2`. `A > B` selects the links from A to B.
        shape: For a partition, which links are cut. For faults of messages and packets, `requests`, `replies` or
            `servers`; empty means all traffic. For faults of clocks, `ahead` or `behind`; empty means either.
        rate: The probability for each message or packet. For `clock.drift`, the largest error (0.01 is one percent).
            For `cpu.slow`, the share of time in which a server is stopped. For `links.hold`, the share of connections
            (0 means all). For `power` in the simulator, 1 loses all unsynced data.
        delay: The largest extra delay of a message or its duplicate, or the delay of packets. For `clock.jump`, the
            largest jump. For `clients.timeout`, the timeout. For `power`, how long the disk stalls before the server
            stops. For `idle`, the time that is skipped. For `old-messages`, the interval at which any earlier messages,
            even lost ones, are delivered across partitions.
        jitter: How much the delay of packets varies, in both directions.
        bandwidth: Bytes per second. For `links.hold`, the speed at which held data is released (0 means at once).
        type: Limits a fault of messages to one message class. For `admin`, the name of the operation; empty chooses
            one. For a fault of requests, the first words of their kind, such as `POST /orders`; `*` chooses one.
        until: A trigger that ends the fault.
        by: The time at which the fault ends at the latest, and after which its trigger no longer fires. 0 means the
            heal.
        outage: Whether the fault is an outage. An outage begins once clients are served, postpones the other faults,
            and ends after a failover, or after `lasts` at the latest.
        linger: The least time that an outage continues after the failover. With 0, it continues for all of `lasts`.
        timeout: A longer timeout for the operations that are invoked during the fault. For `patient-clients`, every
            second client waits this long, and no answer is required.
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

    if TYPE_CHECKING:

        def __init__(
            self, *, unit: int = UNNUMBERED, family: Family, at: Duration | Trigger, lasts: Duration, on: str = "all",
            shape: str = "", rate: float = 0.0, delay: Duration = 0, jitter: Duration = 0, bandwidth: int = 0,
            type: str = "", until: Trigger | None = None, by: Duration = 0, outage: bool = False, linger: Duration = 0,
            timeout: Duration = 0,
        ) -> None: ...  # fmt: skip

    def __post_init__(self) -> None:
        """Convert the times of a handwritten fault, and raise UsageError for one that lacks its unit.

        A numbered fault with whole numbers stays as it is, because a drawn or recorded time may be very short.
        """
        times = (self.begins, self.lasts, self.delay, self.jitter, self.by, self.linger, self.timeout)
        if self.unit == UNNUMBERED or {*map(type, times)} != {int}:
            _convert(self, TIMES)
            if self.until is not None:
                _convert(self.until, TRIGGER_TIMES)

    @property
    def begins(self) -> int:
        """When it is injected, or its trigger begins to count (nanoseconds)."""
        return self.at.after if isinstance(self.at, Trigger) else self.at

    # The field `delay` is part of the format of plans. These are its meanings where it does not delay traffic.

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
        """Whether it stops servers after the heal."""
        return isinstance(self.at, Trigger) and self.at.moment == "served"

    @property
    def is_plain_delay(self) -> bool:
        """Whether it delays one request or answer, on any link, by a given time."""
        return self.family == "requests.delay" and self.on == "all" and bool(self.delay) and not self.rate

    @property
    def in_first_start(self) -> bool:
        """Whether it comes before the history begins."""
        return isinstance(self.at, Trigger) and self.at.moment == "first_start"

    @property
    def in_outage(self) -> bool:
        """Whether it waits for a moment in the course of an outage."""
        return isinstance(self.at, Trigger) and self.at.moment in OF_OUTAGE

    @property
    def blocks_writes(self) -> bool:
        """Whether a traced program's writes are blocked from its trigger on, before the fault itself begins."""
        return isinstance(self.at, Trigger) and self.at.moment == "writes" and self.at.wait > 0

    @property
    def until_served(self) -> bool:
        """Whether clients must be served while it is in force."""
        return self.until is not None and self.until.moment == "served"

    @property
    def ends(self) -> tuple[str, ...]:
        """The selectors in `on`: one, or those of the senders and of the receivers."""
        return tuple(selector.strip() for selector in self.on.split(">", 1))

    @property
    def refers_to(self) -> set[int]:
        """The units that this fault follows or ends with, or by whose targets it chooses its own."""
        triggers = [moment for moment in (self.at, self.until) if isinstance(moment, Trigger)]
        selectors = (*self.ends, *(trigger.node for trigger in triggers))
        units = (*(trigger.follows for trigger in triggers), *(reference_in(each).unit for each in selectors))
        return {unit for unit in units if unit is not None}


def _convert(part: Fault | Trigger, names: tuple[str, ...]) -> None:
    """Turn these fields into nanoseconds."""
    for name in names:
        given = getattr(part, name)
        if isinstance(given, Trigger):
            _convert(given, TRIGGER_TIMES)
        else:
            force_setattr(part, name, length_of(name, given))


class Place(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The point of a server's work at which a fault began (aiming/site_kinds.py)."""

    server: str
    site: str
    operation: str
    """The call that did not happen, as in `remove snap/#.db`."""
    words: str
    """For example: after it created `log.7`, and before it wrote to `log.7`."""
    in_recovery: bool
    """Whether the server was starting."""


class Unit(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A fault with its resolved targets, as it was carried out.

    `nodes` are the nodes killed, paused, slow or limited, or whose clocks go wrong; `grudge` the directed links that
    drop, `(src, dst)`; faults of messages and packets act on `grudge` too. `chosen` are the nodes that were aimed at.
    `amounts` are, for each of `nodes`, how much faster its clock runs (parts per billion) or how far it steps
    (nanoseconds). `operation` and `input` are what an administrative operation asks for. `downgraded` says what the
    fault model made of a fault beyond it ("" if nothing).
    """

    fault: Fault
    nodes: tuple[str, ...] = ()
    grudge: tuple[tuple[str, str], ...] = ()
    downgraded: str = ""
    chosen: tuple[str, ...] = ()
    deposes: bool = False
    """Whether it is an outage that has hit a leader, so that roles will show the failover."""
    amounts: tuple[int, ...] = ()
    operation: str = ""
    input: Value = None
    writes: str = ""
    """The sequence of writes in which the fault's trigger fired."""
    place: Place | None = None


class Effect(msgspec.Struct, kw_only=True, gc=False):
    """What one unit did: how often it mattered, and to what.

    `count` is the number of messages or packets dropped, delayed, kept back or duplicated, of nodes killed, stopped or
    whose clocks went wrong, or of administrative operations that were answered ok; of milliseconds that slow nodes
    stood still in all, of processes whose open files were limited, and of syncs and writes that failed. A unit with
    count 0 had no effect. `detail` names the targets in one phrase. `packets` says that packets were counted instead of
    messages. `moot` says that there was nothing that it could have had an effect on. `seen` has the symptoms in
    words, where a fault is known only by them; `count` is then the number of servers that showed one.
    `writes` names the sequence of writes that a kill has cut short, and `place` the point at which a fault began.
    `losses` are the files of real programs that have lost unsynced changes.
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
    place: Place | None = None
    losses: tuple[Loss, ...] = ()
    kind: str = ""
    """The kind of request at which it was aimed."""

    @property
    def done(self) -> str:
        """What it did in words, such as `3 nodes killed`."""
        if not self.count:
            return "no effect"
        if self.seen:
            return self.seen
        words = FAMILIES[self.family].counts[self.count != 1]
        return f"{self.count:,} {words.replace('message', 'packet') if self.packets else words}"


ANY_CLASS: Final = "*"
"""The `type` of a fault of messages that is drawn when the fault begins, from the classes that were sent so far."""
NO_TARGET: Final = "no target"
"""How the detail of a fault begins that found nobody to hit."""
BETWEEN_WRITES: Final = "between two writes"
"""The words after the name of the server in the detail of such a kill."""
