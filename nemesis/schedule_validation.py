"""Validates a fault schedule that a user has written, in a file or in Python.

Each `_…_errors` function checks one aspect of a fault, and yields a message for each problem. Only the first message is
reported, so their order matters. `nodes` are the known node names, if any, and `units` the schedule's fault ids.
"""

from collections.abc import Collection, Iterator, Sequence

import msgspec

from splitbrain.errors import UsageError
from splitbrain.support.units import MIN_DURATION_NS

from .cluster.target_selection import SELECTORS
from .family import FAMILIES, type_of
from .fault import OUTAGE_EVENTS, Fault, Trigger
from .selectors import REFERENCE_KINDS, parts_of, reference_in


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
    yield from type_of(fault.family).errors(fault)
    yield from _field_errors(fault)

    if isinstance(fault.at, int) and 1 < fault.at + fault.lasts < MIN_DURATION_NS:  # A recorded fault may last 1 ns.
        yield f'lasts is {fault.lasts} ns: expected a duration with a unit, such as "{fault.lasts}s"'


def _event_errors(fault: Fault) -> Iterator[str]:
    """Check that this type of fault can begin and end at its trigger events."""
    extra_events = type_of(fault.family).extra_events
    if fault.after_heal and "served" not in extra_events:
        yield "only a kill, pause, partition or power failure can wait for the moment `served`"
    if fault.in_first_start and not ("first_start" in extra_events and fault.on == "trigger"):
        yield 'only a kill with "on": "trigger" can wait for the moment `first_start`'
    if fault.until_served and not fault.after_heal:
        yield "only a fault that begins at the moment `served` can end at it"
    if fault.until is not None and fault.until.moment in ("writes", "point"):
        yield f"a fault cannot end at the moment `{fault.until.moment}`: choose another `until`"
    if fault.until is not None and fault.until.moment in OUTAGE_EVENTS:
        yield f"a fault cannot end at the moment `{fault.until.moment}`: use `stop`, or `role` for a failover"
    if fault.outage and isinstance(fault.at, Trigger) and fault.at.moment in ("outage", "failover"):
        yield "outages cannot overlap: start this one at the other's `return`, or remove `outage`"


def _option_errors(fault: Fault) -> Iterator[str]:
    """Check the durations, and the flags `outage` and `reject`."""
    if fault.lasts <= 0:
        yield '`lasts` must be a positive duration, such as "2s"'
    if fault.outage and not type_of(fault.family).accepts("outage"):
        yield "only a partition, a kill or a pause can be an `outage`"
    if fault.reject and not type_of(fault.family).accepts("reject"):
        yield "`reject` only applies to partitions: remove it, or use packets.reset"
    if fault.linger and not fault.outage:
        yield "`linger` only applies to outages: add `outage` or remove `linger`"
    if fault.linger < 0 or fault.timeout < 0:
        yield "`linger` and `timeout` must not be negative"
    if fault.by and fault.by <= fault.begins:
        yield "`by` must be later than the start of the fault, or omitted"


def _field_errors(fault: Fault) -> Iterator[str]:
    """Check the fields that only some types have."""
    fault_type = type_of(fault.family)
    required = fault_type.required_fields
    if fault_type.rate_is_fraction and not 0 < fault.rate < 1:
        yield "`rate` must be above 0 and below 1"
    has_rate = "rate" in required or (fault.rate and fault_type.accepts("rate"))
    if has_rate and not 0 < fault.rate <= 1:
        yield "`rate` must be above 0 and at most 1"
    if "delay" in required and not fault.delay:
        yield f'{fault.family} needs the field `delay`: set it to a positive duration, such as "50ms"'
    if fault.delay < 0:
        yield '`delay` must be a positive duration, such as "50ms"'
    if not 0 <= fault.jitter <= fault.delay:
        yield "`jitter` must be between 0 and `delay`"
    if fault.bandwidth < 0 or ("bandwidth" in required and not fault.bandwidth):
        yield "`bandwidth` must be a positive number of bytes per second"
    for name in ("rate", "delay", "jitter", "bandwidth", "type"):
        if getattr(fault, name) and not fault_type.accepts(name):
            yield f"a {fault.family} has no `{name}`"


def _target_errors(fault: Fault, nodes: Collection[str] | None, units: Collection[int]) -> Iterator[str]:
    selectors = [part for end in fault.ends for part in parts_of(end)]  # `ends` are both sides of `A > B`.
    if "trigger" in selectors and not isinstance(fault.at, Trigger):
        yield "`on` is trigger, but `at` is a time; use a trigger for `at`, or choose a different target"
    for selector in selectors:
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
    unknown = [name for name in parts_of(on) if nodes is not None and name not in nodes]
    if unknown:
        references = ", ".join(f"{kind}:…" for kind in REFERENCE_KINDS)
        yield f"no node {unknown[0]!r}; use {', '.join(selectors)}, {references}, or {', '.join(nodes or ())}"
