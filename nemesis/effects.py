"""Counts and describes the effects of faults, and detects runs in which no fault had an effect.

A `Fault` is a schedule entry, and `fault.unit` is its id. A `Unit` is that fault with its resolved targets: `nodes`, or
a `grudge` of directed (source, destination) links. An `Effect` records what it did.
"""

from collections.abc import Iterable, Sequence
from functools import lru_cache

from splitbrain.histories.operation import Value
from splitbrain.support.units import MILLISECOND, SECOND

from .display import format_fault_detail
from .family import KILLS, REQUESTS, RESOURCE_FAULTS, Family
from .fault import BETWEEN_WRITES, NO_TARGET, REJECTING_SUFFIX, Effect, Fault, Unit
from .loss import Loss
from .topology import Grudge, sides


def new_effect(unit: Unit, now: int) -> Effect:
    """Create the effect of a fault that starts now. Nodes count at once; traffic and resource faults count later."""
    return Effect(
        unit=unit.fault.unit,
        family=unit.fault.family,
        started=now,
        targets=unit.nodes or tuple(sorted(set().union(*unit.grudge))),
        count=0 if unit.fault.family in RESOURCE_FAULTS else len(unit.nodes),
        downgraded=unit.downgraded,
        detail=describe_targets(unit),
        writes=unit.writes,
        place=unit.place,
    )


def disturbing_faults(faults: Iterable[Fault]) -> list[Fault]:
    """Return the faults that disturb the system during the fault phase. The others test its recovery."""
    return [fault for fault in faults if not fault.after_heal and fault.family != "patient-clients"]


def none_had_effect(faults: Sequence[Fault], effects: Iterable[Effect]) -> bool:
    """Return whether disturbing faults were scheduled, but none had an effect or was `moot` (nothing to affect)."""
    counted = {fault.unit for fault in disturbing_faults(faults)}
    others = {fault.unit for fault in faults} - counted
    return bool(counted) and not any(effect.count or effect.moot for effect in effects if effect.unit not in others)


def add_losses(effect: Effect, losses: Sequence[Loss]) -> None:
    """Record the files that have lost unsynced changes. The detail names three, torn ones first."""
    if not losses:
        return
    named = sorted(losses, key=lambda loss: not loss.is_torn)[:3]
    more = f" and {len(losses) - 3} more" if len(losses) > 3 else ""
    effect.detail += f" (unsynced changes of {', '.join(map(str, named))}{more} lost)"
    effect.losses += tuple(losses)


def describe_targets(unit: Unit) -> str:
    """Describe a fault's targets, as in `s1 | s2 s3 (halves)`. The history stores this text (see display.py)."""
    fault = unit.fault
    if unit.operation:  # An administrative operation.
        return f"{unit.operation} {format_input(unit.input)}" if unit.input is not None else NO_TARGET
    if unit.amounts:  # A clock fault, with one amount per node.
        errors = [format_clock_error(amount, fault.family) for amount in unit.amounts]
        return ", ".join(f"{name} {amount}" for name, amount in zip(unit.nodes, errors, strict=True))
    if unit.nodes and unit.writes and fault.family in KILLS:  # `writes` names the interrupted write sequence.
        return f"{' '.join(unit.nodes)} {BETWEEN_WRITES} ({unit.writes})"
    if fault.family == "idle":
        return f"{fault.delay / SECOND / 3600:.3g} hours"
    if fault.family == "patient-clients":
        return (
            f"every second client, for {format_milliseconds(fault.timeout)}" if fault.timeout else "without a timeout"
        )
    if unit.nodes:
        return " ".join(unit.nodes) + (f" for {fault.rate:.0%} of the time" if fault.family == "cpu.slow" else "")
    if fault.family == "clients.timeout":
        return f"after {format_milliseconds(fault.client_timeout)}"
    if not unit.grudge:
        return NO_TARGET
    if fault.family in REQUESTS:
        return _describe_request_fault(fault)
    return _describe_link_fault(unit)


def _describe_link_fault(unit: Unit) -> str:
    fault = unit.fault
    if fault.family == "links.hold":
        share = f", {fault.rate:.0%} of the connections" if fault.rate else ""
        pace = f", released at {fault.bandwidth / 1000:,.1f} kB/s" if fault.bandwidth else ""
        return describe_cut(unit.grudge) + share + pace
    if fault.family == "partition":
        return f"{describe_cut(unit.grudge)} ({fault.shape or 'one way'})" + (REJECTING_SUFFIX if fault.reject else "")
    links = "all" if fault.on == "all" else len(unit.grudge)
    shape = "messages between servers" if fault.shape == "servers" else fault.shape
    message_filter = f" of {' '.join(filter(None, (fault.type, shape)))}" if fault.type or shape else ""
    if fault.bandwidth:
        return f"{fault.bandwidth / 1000:,.1f} kB/s{message_filter} on {links} links"
    if fault.jitter:
        return (
            f"{format_milliseconds(fault.delay)} ± {format_milliseconds(fault.jitter)}{message_filter} on {links} links"
        )
    rate = f"{fault.rate:.1%}" if fault.rate else "all"
    max_delay = f" by up to {format_milliseconds(fault.delay)}" if fault.delay else ""
    return f"{rate}{message_filter}{max_delay} on {links} links"


def _describe_request_fault(fault: Fault) -> str:
    """Describe a request fault: the share and type of the requests or responses that it affects, and its delay."""
    noun = "answer" if fault.shape == "replies" else "request"
    share = f"{fault.rate:.0%} of the {noun}s" if fault.rate else f"one {noun}"
    preposition = " to" if fault.shape == "replies" else ""
    kind = f"{preposition} `{fault.type}`" if fault.type else ""
    return share + kind + (f", by {format_milliseconds(fault.delay)}" if fault.delay else "")


def format_clock_error(amount: int, family: Family) -> str:
    """Format a clock's drift or jump, as in `+0.50%` or `-20 ms`."""
    if family == "clock.drift":
        return f"{amount / SECOND:+.2%}"  # A drift is in nanoseconds per second.
    return ("+" if amount > 0 else "-") + format_milliseconds(abs(amount))


def format_milliseconds(time: int) -> str:
    """Format a duration in nanoseconds, as in `3.7 ms`."""
    return f"{time / MILLISECOND:.1f}".removesuffix(".0") + " ms"


def format_input(value: Value) -> str:
    """Format an operation's input. A tuple becomes `s1 s2`."""
    return " ".join(map(str, value)) if isinstance(value, tuple) else str(value)


@lru_cache(64)
def describe_cut(links: Grudge) -> str:
    """Summarize cut links: `s1 | s2 s3` for a partition, `s2 s3 → s1` for a one-way cut, or else as pairs."""
    components = sides(links)
    if components:
        return " | ".join(" ".join(side) for side in components)
    senders = sorted({src for src, _ in links})
    receivers = sorted({dst for _, dst in links})
    if len(links) == len(senders) * len(receivers):  # Every sender is cut off from every receiver.
        return f"{' '.join(senders)} → {' '.join(receivers)}"
    bidirectional = [f"{src}–{dst}" for src, dst in links if src < dst and (dst, src) in links]
    unidirectional = [f"{src} → {dst}" for src, dst in links if (dst, src) not in links]
    return ", ".join((*bidirectional, *unidirectional))


def describe_effect(effect: Effect) -> str:
    """Summarize an effect, as in `partition {s1} / {s2, s3} from 1.200 s to 1.900 s: 34 messages dropped`."""
    if effect.started is None:
        return f"{effect.family}: never fired"
    until = "on" if effect.stopped is None else f"to {effect.stopped / SECOND:.3f} s"
    note = f" ({format_fault_detail(effect.downgraded)})" if effect.downgraded else ""
    note += f"; {effect.place.server} {effect.place.words}" if effect.place else ""
    targets = format_fault_detail(effect.detail)
    return f"{effect.family} {targets} from {effect.started / SECOND:.3f} s {until}: {effect.done}{note}"
