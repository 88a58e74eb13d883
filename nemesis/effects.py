"""Counts and describes the effects of faults, and detects runs in which no fault had an effect.

A `Fault` is a schedule entry, and `fault.unit` is its id. A `Unit` is that fault with its resolved targets: `nodes`, or
a `grudge` of directed (source, destination) links. An `Effect` records what it did.
"""

from collections.abc import Iterable, Sequence

from splitbrain.support.units import SECOND

from .family import UNDISTURBING, type_of
from .fault import Effect, Fault, Unit


def new_effect(unit: Unit, now: int) -> Effect:
    """Create the effect of a fault that starts now. Nodes count at once; traffic and resource faults count later."""
    return Effect(
        unit=unit.fault.unit,
        family=unit.fault.family,
        started=now,
        targets=unit.nodes or tuple(sorted(set().union(*unit.grudge))),
        count=type_of(unit.fault.family).initial_count(unit),
        downgraded=unit.downgraded,
        detail=describe_targets(unit),
        writes=unit.writes,
        place=unit.place,
    )


def disturbing_faults(faults: Iterable[Fault]) -> list[Fault]:
    """Return the faults that disturb the system during the fault phase. The others test its recovery."""
    return [fault for fault in faults if not fault.after_heal and fault.family not in UNDISTURBING]


def none_had_effect(faults: Sequence[Fault], effects: Iterable[Effect]) -> bool:
    """Return whether disturbing faults were scheduled, but none had an effect or was `moot` (nothing to affect)."""
    counted = {fault.unit for fault in disturbing_faults(faults)}
    others = {fault.unit for fault in faults} - counted
    return bool(counted) and not any(effect.count or effect.moot for effect in effects if effect.unit not in others)


def coverage_name(effect: Effect) -> str:
    """Return the name under which reports count a fault, such as `kill` or `admin.compact`."""
    return type_of(effect.family).coverage_name(effect)


def describe_targets(unit: Unit) -> str:
    """Describe a fault's targets, as in `{s1} / {s2, s3}`."""
    return type_of(unit.fault.family).describe(unit)


def describe_effect(effect: Effect) -> str:
    """Summarize an effect, as in `partition {s1} / {s2, s3} from 1.200 s to 1.900 s: 34 messages dropped`."""
    if effect.started is None:
        return f"{effect.family}: never fired"
    until = "on" if effect.stopped is None else f"to {effect.stopped / SECOND:.3f} s"
    note = f" ({effect.downgraded})" if effect.downgraded else ""
    note += f"; {effect.place.server} {effect.place.words}" if effect.place else ""
    return f"{effect.family} {effect.detail} from {effect.started / SECOND:.3f} s {until}: {effect.done}{note}"
