"""The rows of the report's fault table.

An `Effect` is the injector's record of a fault, and a `Span` is the fault's interval in the history.
"""

from collections.abc import Sequence

import msgspec

from splitbrain.nemesis.fault import Effect

from ...formatting.fault_spans import Span
from ...formatting.times import TimeFormat


class FaultRow(msgspec.Struct, frozen=True):
    """`remark` says how the fault differed from the planned one."""

    unit: int | None
    family: str
    targets: str
    active: str  # The time interval, such as `0.500–2.000 s`.
    effect: str  # Such as `3 nodes killed`.
    remark: str


def fault_rows(effects: Sequence[Effect], faults: Sequence[Span], clock: TimeFormat) -> list[FaultRow]:
    """Build the rows from a run's `effects`, or from `faults` for an imported history, which has no effects."""
    if effects:
        return [_effect_row(effect, clock) for effect in _in_order(effects, faults)]
    return [_span_row(fault, clock) for fault in sorted(faults, key=lambda fault: fault.start)]


def _in_order(effects: Sequence[Effect], faults: Sequence[Span]) -> list[Effect]:
    """Return the effects with their times from the history, in start order. Faults that never began come last.

    In real time, a fault is written to the history slightly after it starts. Traces and plots show that later time.
    """
    recorded = {fault.unit: fault for fault in faults}
    timed = [
        msgspec.structs.replace(effect, started=fault.start, stopped=fault.stop)
        if (fault := recorded.get(effect.unit))
        else effect
        for effect in effects
    ]
    return sorted(timed, key=lambda effect: (effect.started is None, effect.started))


def _effect_row(effect: Effect, clock: TimeFormat) -> FaultRow:
    return FaultRow(
        unit=effect.unit,
        family=effect.family,
        targets=effect.detail or ", ".join(effect.targets),
        active=clock.between(effect.started, effect.stopped),
        effect=effect.done,
        remark=effect.downgraded,
    )


def _span_row(fault: Span, clock: TimeFormat) -> FaultRow:
    return FaultRow(
        unit=fault.unit,
        family=fault.family,
        targets=", ".join(fault.targets) or fault.detail,
        active=clock.between(fault.start, fault.stop),
        effect="",
        remark=fault.detail if fault.targets else "",
    )
