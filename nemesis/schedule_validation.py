"""Validates a fault schedule that a user has written, in a file or in Python.

Each `_…_errors` function checks one aspect of a fault, and yields a message for each problem. Only the first message is
reported, so their order matters. `nodes` are the known node names, if any, and `units` the schedule's fault ids.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence

import msgspec

from splitbrain.errors import UsageError
from splitbrain.support.units import MIN_DURATION_NS

from .family import CLOCKS, FAMILIES, FILE_ERRORS, PACKETS, REQUESTS, Family
from .fault import OUTAGE_EVENTS, Fault, Trigger
from .injection.point_kinds import kind_of
from .injection.targets import CLOCK_SHAPES, MESSAGE_SHAPES, SUCCESSION_SELECTORS
from .partitions import SHAPES
from .selectors import REFERENCE_KINDS, reference_in

SELECTORS = ("one", "minority", "majority", "primaries", "all", "group", "trigger", *SUCCESSION_SELECTORS)
WITH_PROBABILITY: Sequence[Family] = (
    *(family for family in FAMILIES if family.startswith("messages.")),
    *(family for family in PACKETS if family not in ("packets.delay", "packets.bandwidth")),
    *FILE_ERRORS,
    "old-messages",
)
"""Families with a probability for each message, packet or call."""
WITH_FRACTION: Sequence[Family] = ("clock.drift", "cpu.slow")
"""Families whose `rate` is below 1."""
WITH_DELAY: Sequence[Family] = (
    "messages.delay",
    "clock.jump",
    "packets.delay",
    "packets.reorder",
    "clients.timeout",
    "power",
    "idle",
)
"""Families that must have a `delay`."""
FAMILIES_BY_FIELD: Mapping[str, Sequence[Family]] = {
    "rate": (*WITH_PROBABILITY, *WITH_FRACTION, *REQUESTS, "links.hold", "power"),
    "delay": (*WITH_DELAY, "messages.duplicate", "requests.delay", "old-messages"),
    "jitter": ("packets.delay",),
    "bandwidth": ("packets.bandwidth", "links.hold"),
}
"""The fault types that accept each numeric field."""
LINK_FAULT_PREFIXES = ("messages.", "packets.", "links.", "old-messages")


def validate_schedule(
    faults: Sequence[Fault], nodes: Collection[str] | None, where: str, only: Collection[int] | None = None
) -> None:
    """Validate a schedule. Raise UsageError for the first invalid fault, with `where` as the message's prefix.

    With `only`, check only the faults with these ids.
    """
    units = {fault.unit for fault in faults}
    non_outages = {fault.unit for fault in faults if not fault.outage}
    for position, fault in enumerate(faults):
        if only is not None and fault.unit not in only:
            continue
        require_family(where, position, fault.family)
        try:
            msgspec.convert(msgspec.to_builtins(fault), Fault)  # A Struct's constructor does not check field types.
        except msgspec.ValidationError as error:
            raise UsageError(f"{where}: fault {position}: {error}") from None
        if problem := next(_fault_errors(fault, nodes, units), None):
            raise UsageError(f"{where}: fault {position}: {problem}")
        # `in_outage`: it waits for the start, failover or end of an outage.
        if fault.in_outage and isinstance(fault.at, Trigger) and fault.at.follows in non_outages:
            advice = "set its `outage` field, or use the moments `start` and `stop`"
            raise UsageError(f"{where}: fault {position}: unit {fault.at.follows} is not an outage: {advice}")
    if len(units) != len(faults):
        raise UsageError(f"{where}: two faults have the same `unit`; each must be unique")


def require_family(where: str, position: int, family: object) -> None:
    if not isinstance(family, str) or family not in FAMILIES:
        raise UsageError(f"{where}: fault {position}: unknown family {family!r}; use one of {', '.join(FAMILIES)}")


def _fault_errors(fault: Fault, nodes: Collection[str] | None, units: Collection[int]) -> Iterator[str]:
    yield from _target_errors(fault, nodes, units)

    if isinstance(fault.at, Trigger):
        yield from _trigger_errors(fault.at, nodes, units)
    elif fault.at < 0:
        yield "begins before time 0"
    if fault.until is not None:
        yield from _trigger_errors(fault.until, nodes, units)

    yield from _event_errors(fault)
    yield from _option_errors(fault)
    yield from _shape_errors(fault)
    yield from _amount_errors(fault)

    accepts_type = fault.family.startswith("messages.") or fault.family in ("admin", "old-messages", *REQUESTS)
    if fault.type and not accepts_type:
        yield f"a {fault.family} has no `type`"
    if isinstance(fault.at, int) and 1 < fault.at + fault.lasts < MIN_DURATION_NS:  # A recorded fault may last 1 ns.
        yield f'lasts is {fault.lasts} ns: expected a duration with a unit, such as "{fault.lasts}s"'


def _event_errors(fault: Fault) -> Iterator[str]:
    """Check that this type of fault can begin and end at its trigger events."""
    if fault.after_heal and fault.family not in ("kill", "pause"):
        yield "only a kill or a pause can wait for the moment `served`"
    if fault.in_first_start and (fault.family, fault.on) != ("kill", "trigger"):
        yield 'only a kill with "on": "trigger" can wait for the moment `first_start`'
    if fault.until_served and not fault.after_heal:
        yield "only a fault that begins at the moment `served` can end at it"
    if fault.until is not None and fault.until.moment in ("writes", "point"):
        yield f"a fault cannot end at the moment `{fault.until.moment}`: choose another `until`"
    if fault.until is not None and fault.until.moment in OUTAGE_EVENTS:
        yield f"a fault cannot end at the moment `{fault.until.moment}`: use `stop`, or `role` for a failover"
    if fault.outage and isinstance(fault.at, Trigger) and fault.at.moment in ("outage", "failover"):
        yield "outages cannot overlap: start this one at the other's `return`, or remove `outage`"
    if fault.family == "stall" and not _is_at_stall_point(fault):
        yield (
            'a stall needs "on": "trigger" and an `at` trigger with the moment `point`, a `type` that starts with '
            '"stall: " and no `wait`; for random stalls, use --faults stall'
        )


def _option_errors(fault: Fault) -> Iterator[str]:
    """Check the durations, and the flags `outage` and `reject`."""
    if fault.lasts <= 0:
        yield '`lasts` must be a positive duration, such as "2s"'
    if fault.outage and fault.family not in ("partition", "kill", "pause"):
        yield "only a partition, a kill or a pause can be an `outage`"
    if fault.reject and fault.family != "partition":
        yield "`reject` only applies to partitions: remove it, or use packets.reset"
    if fault.linger and not fault.outage:
        yield "`linger` only applies to outages: add `outage` or remove `linger`"
    if fault.linger < 0 or fault.timeout < 0:
        yield "`linger` and `timeout` must not be negative"
    if fault.by and fault.by <= fault.begins:
        yield "`by` must be later than the start of the fault, or omitted"


def _is_at_stall_point(fault: Fault) -> bool:
    at = fault.at
    is_at_once = isinstance(at, Trigger) and at.moment == "point" and kind_of(at.type) == "stall" and not at.wait
    return is_at_once and fault.on == "trigger"


def _amount_errors(fault: Fault) -> Iterator[str]:
    """Yield error messages for `rate`, `delay`, `jitter` and `bandwidth`."""
    family = fault.family
    has_optional_probability = family in ("links.hold", *REQUESTS) and fault.rate
    if (family in WITH_PROBABILITY or has_optional_probability) and not 0 < fault.rate <= 1:
        yield "`rate` must be above 0 and at most 1"
    if family == "power" and fault.rate not in (0, 1):
        yield "the `rate` of a power failure must be 1 (lose all unsynced data) or omitted"
    if family in WITH_FRACTION and not 0 < fault.rate < 1:
        yield "`rate` must be above 0 and below 1"
    if fault.delay < 0 or (family in WITH_DELAY and not fault.delay):
        yield '`delay` must be a positive duration, such as "50ms"'
    if not 0 <= fault.jitter <= fault.delay:
        yield "`jitter` must be between 0 and `delay`"
    if fault.bandwidth < 0 or (family == "packets.bandwidth" and not fault.bandwidth):
        yield "`bandwidth` must be a positive number of bytes per second"
    for name, families in FAMILIES_BY_FIELD.items():
        if getattr(fault, name) and family not in families:
            yield f"a {family} has no `{name}`"


def _target_errors(fault: Fault, nodes: Collection[str] | None, units: Collection[int]) -> Iterator[str]:
    if "trigger" in fault.ends and not isinstance(fault.at, Trigger):
        yield "`on` is trigger, but `at` is a time; use a trigger for `at`, or choose a different target"
    for selector in fault.ends:  # One selector, or both sides of `A > B`.
        if selector not in SELECTORS:
            yield from _selector_errors(selector, nodes, units, SELECTORS)


def _trigger_errors(trigger: Trigger, nodes: Collection[str] | None, units: Collection[int]) -> Iterator[str]:
    if trigger.after < 0 or trigger.wait < 0:
        yield "begins before time 0"
    if trigger.n < 1:
        yield "`n` counts from 1"
    if trigger.node not in ("", "primaries", "followers"):
        yield from _selector_errors(trigger.node, nodes, units, ("primaries", "followers"))
    if trigger.follows is not None and trigger.follows not in units:
        yield f"follows unit {trigger.follows}, which does not exist"
    if trigger.moment in ("start", "stop") and trigger.follows is None:
        yield f"`{trigger.moment}` needs `follows`, the ID of the fault that starts or stops"
    if trigger.moment == "caught" and trigger.follows is None:
        yield "`caught` needs `follows`, the ID of a requests.delay or requests.loss fault"
    if trigger.moment in OUTAGE_EVENTS and trigger.follows is None:
        yield f"`{trigger.moment}` needs `follows`, the ID of the outage"


def _selector_errors(
    on: str, nodes: Collection[str] | None, units: Collection[int], selectors: Collection[str]
) -> Iterator[str]:
    """Yield an error message if a selector refers to an unknown node or fault."""
    reference = reference_in(on)
    if reference.kind:  # For example, `role:leader` or `unit:3`.
        if reference.kind != "role" and reference.unit not in units:
            yield f"{on!r}: there is no unit {reference.name}"
        return
    unknown = [name.strip() for name in on.split(",") if nodes is not None and name.strip() not in nodes]
    if unknown:
        references = ", ".join(f"{kind}:…" for kind in REFERENCE_KINDS)
        yield f"no node {unknown[0]!r}; use {', '.join(selectors)}, {references}, or {', '.join(nodes or ())}"


def _shape_errors(fault: Fault) -> Iterator[str]:
    if fault.family in REQUESTS:
        if fault.shape not in ("", "requests", "replies"):
            yield f"the `shape` of {fault.family} must be requests or replies, not {fault.shape!r}"
    elif len(fault.ends) > 1:  # `on` has the form `A > B`.
        if not fault.family.startswith(("partition", *LINK_FAULT_PREFIXES)):
            yield f"a {fault.family} does not act on links; `on` must be a single selector, without >"
        if fault.shape:
            yield "`on` already selects the links; remove `shape`"
    elif fault.family == "partition":
        if fault.shape not in SHAPES:
            problem = f"no partition shape {fault.shape!r}" if fault.shape else "a partition needs a `shape`"
            yield f"{problem}; use one of {', '.join(SHAPES)}"
    elif fault.family.startswith(LINK_FAULT_PREFIXES):
        if fault.shape not in MESSAGE_SHAPES:
            shapes = ", ".join(filter(None, MESSAGE_SHAPES))
            yield f"unknown message shape {fault.shape!r}; use one of {shapes}, or omit it"
    elif fault.family in CLOCKS:
        if fault.shape not in CLOCK_SHAPES:
            yield f"unknown clock direction {fault.shape!r}; use ahead or behind, or omit `shape`"
    elif fault.shape:
        yield f"a {fault.family} has no `shape`"
