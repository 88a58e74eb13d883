"""Loads and validates handwritten fault schedules, which are JSON lists of faults."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec

from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories import files
from splitbrain.support.units import SHORTEST, length_of

from .family import CLOCKS, DISKS, FAMILIES, PACKETS, REQUESTS, Family
from .fault import OF_OUTAGE, TIMES, TRIGGER_TIMES, Fault, Trigger
from .injection.point_kinds import kind_of
from .injection.targets import BY_SUCCESSION, DIRECTIONS, MESSAGES
from .partitions import SHAPES
from .selection import NONE, PATTERNS, SWARM
from .selectors import REFERRING, reference_in

SELECTORS = ("one", "minority", "majority", "primaries", "all", "group", "trigger", *BY_SUCCESSION)
RATED: Sequence[Family] = (
    *(family for family in FAMILIES if family.startswith("messages.")),
    *(family for family in PACKETS if family not in ("packets.delay", "packets.bandwidth")),
    *DISKS,
    "old-messages",
)
"""Families with a probability for each message, packet or call."""
SHARES: Sequence[Family] = ("clock.drift", "cpu.slow")
"""Families whose `rate` is below 1."""
DELAYED: Sequence[Family] = (
    "messages.delay",
    "clock.jump",
    "packets.delay",
    "packets.reorder",
    "clients.timeout",
    "power",
    "idle",
)
"""Families that must have a `delay`."""
AMOUNTS: Mapping[str, Sequence[Family]] = {
    "rate": (*RATED, *SHARES, *REQUESTS, "links.hold", "power"),
    "delay": (*DELAYED, "messages.duplicate", "requests.delay", "old-messages"),
    "jitter": ("packets.delay",),
    "bandwidth": ("packets.bandwidth", "links.hold"),
}
"""The fault types that accept each numeric field."""
ON_LINKS = ("messages.", "packets.", "links.", "old-messages")


def is_plan(faults: str) -> bool:
    """Return whether a `--faults` value names a schedule file rather than fault types."""
    first = faults.partition(",")[0].partition(".")[0]
    families = {name.partition(".")[0] for name in (*FAMILIES, *PATTERNS, SWARM, NONE)}
    return faults.lower().endswith(".json") or (first not in families and Path(faults).is_file())


def load_schedule(path: Path, nodes: Collection[str] | None = None) -> tuple[Fault, ...]:
    """Load a JSON list of objects with the fields of `Fault`. A time without a unit is in nanoseconds.

        [{"family": "partition", "shape": "isolate", "on": "primaries", "at": "500ms", "lasts": "700ms"},
         {"family": "kill", "on": "trigger", "at": {"moment": "role", "type": "primary", "n": 2}, "lasts": "0.3s"}]

    `unit` defaults to the fault's position. An entry with `times` and `every` expands to `times` faults that start
    `every` apart. `nodes` are the names that `on` may use, if they are known. Raises UsageError for an invalid fault.
    """
    try:
        text = files.read(path)
    except HistoryError as error:
        raise UsageError(
            f"{path}: cannot be read ({error.reason}); expected a JSON file with a list of faults"
        ) from None
    try:
        entries = msgspec.json.decode(text, type=list[dict[str, Any]])
    except msgspec.DecodeError as error:
        raise UsageError(f"{path}: not a JSON list of faults: {error}") from None
    entries = [_in_nanoseconds(path, position, entry) for position, entry in enumerate(entries)]
    repeated = (one for position, entry in enumerate(entries) for one in _repeated(path, position, entry))
    faults = tuple(_fault(path, position, entry) for position, entry in enumerate(repeated))
    require_sense(faults, nodes, str(path))
    return faults


def require_sense(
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
        _require_family(where, position, fault.family)
        try:
            msgspec.convert(msgspec.to_builtins(fault), Fault)
        except msgspec.ValidationError as error:
            raise UsageError(f"{where}: fault {position}: {error}") from None
        for problem in _complaints(fault, nodes, units):
            raise UsageError(f"{where}: fault {position}: {problem}")
        if fault.in_outage and isinstance(fault.at, Trigger) and fault.at.follows in non_outages:
            advice = "set its `outage` field, or use the moments `start` and `stop`"
            raise UsageError(f"{where}: fault {position}: unit {fault.at.follows} is not an outage: {advice}")
    if len(units) != len(faults):
        raise UsageError(f"{where}: two faults have the same `unit`; each must be unique")


def _complaints(fault: Fault, nodes: Collection[str] | None, units: Collection[int]) -> Iterator[str]:
    """Yield an error message for each invalid value of a fault."""
    yield from _aim(fault, nodes, units)
    for moment in (fault.at, fault.until):
        if isinstance(moment, Trigger):
            yield from _moment(moment, nodes, units)
        elif moment is not None and moment < 0:
            yield "begins before time 0"
    if fault.after_heal and fault.family not in ("kill", "pause"):
        yield "only a kill or a pause can wait for the moment `served`"
    if fault.in_first_start and (fault.family, fault.on) != ("kill", "trigger"):
        yield 'only a kill with "on": "trigger" can wait for the moment `first_start`'
    if fault.until_served and not fault.after_heal:
        yield "only a fault that begins at the moment `served` can end at it"
    if fault.until is not None and fault.until.moment in ("writes", "point"):
        yield f"a fault cannot end at the moment `{fault.until.moment}`: choose another `until`"
    if fault.until is not None and fault.until.moment in OF_OUTAGE:
        yield f"a fault cannot end at the moment `{fault.until.moment}`: use `stop`, or `role` for a failover"
    if fault.outage and isinstance(fault.at, Trigger) and fault.at.moment in ("outage", "failover"):
        yield "outages cannot overlap: start this one at the other's `return`, or remove `outage`"
    if fault.family == "stall" and not _is_at_stall_point(fault):
        yield (
            'a stall needs "on": "trigger" and an `at` trigger with the moment `point`, a `type` that starts with '
            '"stall: " and no `wait`; for random stalls, use --faults stall'
        )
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
    yield from _shape(fault)
    yield from _amounts(fault)
    if (
        fault.type
        and not fault.family.startswith("messages.")
        and fault.family not in ("admin", "old-messages", *REQUESTS)
    ):
        yield f"a {fault.family} has no `type`"
    if isinstance(fault.at, int) and 1 < fault.at + fault.lasts < SHORTEST:  # A recorded fault may last 1 ns.
        yield f'lasts is {fault.lasts} ns: expected a duration with a unit, such as "{fault.lasts}s"'


def _is_at_stall_point(fault: Fault) -> bool:
    at = fault.at
    is_at_once = isinstance(at, Trigger) and at.moment == "point" and kind_of(at.type) == "stall" and not at.wait
    return is_at_once and fault.on == "trigger"


def _amounts(fault: Fault) -> Iterator[str]:
    """Yield error messages for `rate`, `delay`, `jitter` and `bandwidth`."""
    family = fault.family
    if (family in RATED or (family in ("links.hold", *REQUESTS) and fault.rate)) and not 0 < fault.rate <= 1:
        yield "`rate` must be above 0 and at most 1"
    if family == "power" and fault.rate not in (0, 1):
        yield "the `rate` of a power failure must be 1 (lose all unsynced data) or omitted"
    if family in SHARES and not 0 < fault.rate < 1:
        yield "`rate` must be above 0 and below 1"
    if fault.delay < 0 or (family in DELAYED and not fault.delay):
        yield '`delay` must be a positive duration, such as "50ms"'
    if not 0 <= fault.jitter <= fault.delay:
        yield "`jitter` must be between 0 and `delay`"
    if fault.bandwidth < 0 or (family == "packets.bandwidth" and not fault.bandwidth):
        yield "`bandwidth` must be a positive number of bytes per second"
    for name, families in AMOUNTS.items():
        if getattr(fault, name) and family not in families:
            yield f"a {family} has no `{name}`"


def _aim(fault: Fault, nodes: Collection[str] | None, units: Collection[int]) -> Iterator[str]:
    if "trigger" in fault.ends and not isinstance(fault.at, Trigger):
        yield "`on` is trigger, but `at` is a time; use a trigger for `at`, or choose a different target"
    for selector in fault.ends:
        if selector not in SELECTORS:
            yield from _names(selector, nodes, units, SELECTORS)


def _moment(trigger: Trigger, nodes: Collection[str] | None, units: Collection[int]) -> Iterator[str]:
    if trigger.after < 0 or trigger.wait < 0:
        yield "begins before time 0"
    if trigger.n < 1:
        yield "`n` counts from 1"
    if trigger.node not in ("", "primaries", "followers"):
        yield from _names(trigger.node, nodes, units, ("primaries", "followers"))
    if trigger.follows is not None and trigger.follows not in units:
        yield f"follows unit {trigger.follows}, which does not exist"
    if trigger.moment in ("start", "stop") and trigger.follows is None:
        yield f"`{trigger.moment}` needs `follows`, the ID of the fault that starts or stops"
    if trigger.moment == "caught" and trigger.follows is None:
        yield "`caught` needs `follows`, the ID of a requests.delay or requests.loss fault"
    if trigger.moment in OF_OUTAGE and trigger.follows is None:
        yield f"`{trigger.moment}` needs `follows`, the ID of the outage"


def _names(on: str, nodes: Collection[str] | None, units: Collection[int], selectors: Collection[str]) -> Iterator[str]:
    """Yield an error message if a selector refers to an unknown node or fault."""
    reference = reference_in(on)
    if reference.kind:
        if reference.kind != "role" and reference.unit not in units:
            yield f"{on!r}: there is no unit {reference.name}"
        return
    unknown = [each.strip() for each in on.split(",") if nodes is not None and each.strip() not in nodes]
    if unknown:
        references = ", ".join(f"{kind}:…" for kind in REFERRING)
        yield f"no node {unknown[0]!r}; use {', '.join(selectors)}, {references}, or {', '.join(nodes or ())}"


def _shape(fault: Fault) -> Iterator[str]:
    if fault.family in REQUESTS:
        if fault.shape not in ("", "requests", "replies"):
            yield f"the `shape` of {fault.family} must be requests or replies, not {fault.shape!r}"
    elif len(fault.ends) > 1:
        if not fault.family.startswith(("partition", *ON_LINKS)):
            yield f"a {fault.family} does not act on links; `on` must be a single selector, without >"
        if fault.shape:
            yield "`on` already selects the links; remove `shape`"
    elif fault.family == "partition":
        if fault.shape not in SHAPES:
            problem = f"no partition shape {fault.shape!r}" if fault.shape else "a partition needs a `shape`"
            yield f"{problem}; use one of {', '.join(SHAPES)}"
    elif fault.family.startswith(ON_LINKS):
        if fault.shape not in MESSAGES:
            yield f"unknown message shape {fault.shape!r}; use one of {', '.join(filter(None, MESSAGES))}, or omit it"
    elif fault.family in CLOCKS:
        if fault.shape not in DIRECTIONS:
            yield f"unknown clock direction {fault.shape!r}; use ahead or behind, or omit `shape`"
    elif fault.shape:
        yield f"a {fault.family} has no `shape`"


def _in_nanoseconds(path: Path, position: int, entry: dict[str, Any]) -> dict[str, Any]:
    """Convert an entry's times to nanoseconds. As in `Fault`, a numbered entry with integer times is unchanged."""
    is_recorded = "unit" in entry and not any(isinstance(entry.get(name), str | float) for name in TIMES)

    def converted(name: str, raw: Any) -> Any:
        if isinstance(raw, dict) and name in ("at", "until"):
            return {inner: converted(inner, value) for inner, value in raw.items()}
        stays = type(raw) is int and (raw < 0 or is_recorded)
        return length_of(name, raw) if name in (*TIMES, *TRIGGER_TIMES, "every") and not stays else raw

    try:
        return {name: converted(name, raw) for name, raw in entry.items()}
    except UsageError as error:
        raise UsageError(f"{path}: fault {position}: {error}") from None


def _repeated(path: Path, position: int, entry: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Expand an entry's `times` and `every` into one entry per repetition."""
    times, every = entry.pop("times", None), entry.pop("every", None)
    if times is None and every is None:
        yield entry
        return
    if isinstance(entry.get("at"), dict):
        raise UsageError(
            f"{path}: fault {position}: a fault with a trigger cannot repeat: remove `times` and `every`, and list "
            "the fault several times, each with `follows` or `after` in its trigger"
        )
    if not (isinstance(times, int) and isinstance(every, int) and isinstance(entry.get("at"), int)):
        raise UsageError(f"{path}: fault {position}: `times` must be an integer, and `every` and `at` durations")
    if times < 1 or every < 1 or "unit" in entry:
        raise UsageError(f"{path}: fault {position}: `times` and `every` must be positive, and `unit` omitted")
    for number in range(times):
        yield {**entry, "at": entry["at"] + number * every}


def _require_family(where: str, position: int, family: object) -> None:
    if not isinstance(family, str) or family not in FAMILIES:
        raise UsageError(f"{where}: fault {position}: unknown family {family!r}; use one of {', '.join(FAMILIES)}")


def _fault(path: Path, position: int, entry: dict[str, Any]) -> Fault:
    _require_family(str(path), position, entry.get("family"))
    try:
        return msgspec.convert({"unit": position, **entry}, Fault)
    except msgspec.ValidationError as error:
        raise UsageError(f"{path}: fault {position}: {error}") from None
