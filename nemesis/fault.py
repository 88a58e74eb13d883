"""`Fault` describes one fault as data: its kind, its targets, its start and its duration."""

from typing import TYPE_CHECKING, Final, Literal

import msgspec
from msgspec.structs import force_setattr

from splitbrain.histories.operation import Value
from splitbrain.support.units import Duration, length_of

from .family import FAMILIES, Family

Moment = Literal[
    "invoke", "complete", "role", "before_send", "after_send", "deliver", "sync_start", "sync_done", "start", "stop",
    "writes", "served", "outage", "failover", "return",
]  # fmt: skip

OF_OUTAGE: Final = ("outage", "failover", "return")
"""The moments in the course of an outage."""

UNNUMBERED: Final = -1
"""The `unit` of a fault until a test numbers it."""
TIMES: Final = ("at", "lasts", "delay", "jitter", "by", "linger", "timeout")
TRIGGER_TIMES: Final = ("after", "wait")
"""The fields of `Fault` and of `Trigger` that hold times."""


class Trigger(msgspec.Struct, frozen=True, kw_only=True, gc=False, forbid_unknown_fields=True):
    """Fire at the n-th time that something happens, instead of at a time.

    `moment` says what: an operation is invoked or completed (`type` is its f), a node takes the role `type`, or, where
    nodes are ours, a message of class `type` is about to be sent, was sent, or is delivered, or a sync starts or has
    finished (`type` is the class whose handler asked for it). An empty `type` matches all. `after` is the earliest
    time that counts, in nanoseconds.

    `node` restricts this to a moment at certain nodes: node names joined by commas, `primaries` (a node that leads at
    that moment), `followers` (any other server), `unit:3` (those that unit 3 hit) or `others:3` (all but those); empty
    means any.

    Steps follow each other by `follows`: only what happens after that unit of the plan has begun counts. The moments
    `start` and `stop` are when the unit `follows` begins and ends. `wait` is how long after the moment the fault
    begins, in nanoseconds.

    The moment `writes` is in a simulated handler that writes more than once; a kill then falls between two of the
    writes. `type` names the sequence of writes, as `Effect.writes` does. Without a `type`, the trigger fires at the
    first sequence that came at most `n` times so far. For other programs in the simulator, `writes` is just before a
    change of a file: of the `type` `after_send` if the program has just sent something, and `other` before some others.

    The moments `outage`, `failover` and `return` are when the outage `follows` begins, when another server takes over,
    and when the outage ends. Of the other fields only `wait` counts. An outage may begin at the `return` of another.

    The moment `served` is after the heal, when clients were served again. After a kill or pause at this moment they
    ask once more. If its `until` is `served` too, a client asks while it is in force. It then takes away only as many
    of the servers `on` as the system promises to serve without, leaders first.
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
    """One fault and its undo, before it is known whom it hits.

    Give times as `"3s"` or as a timedelta; the fields hold nanoseconds. Without `unit`, a fault is numbered by its
    position in the schedule.

    `unit` numbers the faults of a run from 0. `on` is a selector: `one`, `minority`, `majority`, `primaries`, `all`,
    `trigger` (the node at which the trigger fired), `role:NAME` (those in that role), `group` (all of one group),
    `unit:3` (those that unit 3 hit), `others:3` (the servers that it did not hit) or node names joined by commas.
    `leader` is the latest server to lead, `ex-leader` the one before it, `followers` are the others, and `follower` is
    one of these. `rest:3` are those that unit 3 hit, without one that does not lead. `A > B` aims at the links from the
    nodes A to the nodes B only.

    `shape` is the name of a partition shape or, for faults of messages and packets, which of them: `requests` of
    clients, `replies` to them, those between `servers`, all if empty; `type` limits messages to a class. `at` is a time
    in nanoseconds or a trigger, `lasts` how long until it is undone, in nanoseconds, unless the trigger `until` comes
    first. At the time `by` it is over in any case, and its trigger no longer counts; 0: when all is healed.

    `rate` is the probability per message or packet, how much faster or slower clocks run at most (0.01: one percent),
    or for which share of the time slow servers stand still. `delay` is the largest extra delay per message or of its
    duplicate, how long packets are delayed, or how far clocks step at most, in nanoseconds. `jitter` is how much more
    or less packets may be delayed, in nanoseconds, `bandwidth` how many bytes pass in a second.
    For administrative operations `type` is the name of the operation; empty: one of them.

    For `links.hold`, `rate` is the share of connections (0: all) and `bandwidth` the pace of the release (0: a burst).
    For `clients.timeout`, `delay` is the timeout. For `power`, it is how long before the server its disk stops.

    The run waits for an `outage`: it begins once clients are served, and other faults come that much later. It ends
    after a failover, no sooner than `linger` after it, and `lasts` is its bound. With `linger` 0 it lasts in full.
    Operations that are invoked during a fault have the time `timeout`, if this is longer than the test's. For
    `patient-clients`, a `timeout` is how long every second client waits, and no answer is demanded.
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

    @property
    def after_heal(self) -> bool:
        """Whether it stops servers after the heal."""
        return isinstance(self.at, Trigger) and self.at.moment == "served"

    @property
    def in_outage(self) -> bool:
        """Whether it waits for a moment in the course of an outage."""
        return isinstance(self.at, Trigger) and self.at.moment in OF_OUTAGE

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
        selectors = (selector.partition(":") for selector in (*self.ends, *(trigger.node for trigger in triggers)))
        return {trigger.follows for trigger in triggers if trigger.follows is not None} | {
            int(number) for kind, _, number in selectors if kind in ("unit", "others", "rest")
        }


def _convert(part: Fault | Trigger, names: tuple[str, ...]) -> None:
    """Turn these fields into nanoseconds."""
    for name in names:
        given = getattr(part, name)
        if isinstance(given, Trigger):
            _convert(given, TRIGGER_TIMES)
        else:
            force_setattr(part, name, length_of(name, given))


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


class Effect(msgspec.Struct, kw_only=True, gc=False):
    """What one unit did: how often it mattered, and to what.

    `count` is the number of messages or packets dropped, delayed, kept back or duplicated, of nodes killed, stopped or
    whose clocks went wrong, or of administrative operations that were answered ok; of milliseconds that slow nodes
    stood still in all, of processes whose open files were limited, and of syncs and writes that failed. A unit with
    count 0 had no effect. `detail` names the targets in one phrase. `packets` says that packets were counted instead of
    messages. `moot` says that there was nothing that it could have had an effect on. `seen` has the symptoms in
    words, where a fault is known only by them; `count` is then the number of servers that showed one.
    `writes` names the sequence of writes that a kill has cut short.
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
