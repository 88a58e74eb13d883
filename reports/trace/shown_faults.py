"""Chooses the faults that are key events, for Python nodes and external programs alike."""

from collections.abc import Collection, Hashable, Sequence
from typing import Final

from splitbrain.nemesis.family import CLOCKS, FILE_ERRORS, KILLS, OPERATIONS, STORAGE
from splitbrain.nemesis.fault import Effect

from ..events.schema import IMPORTANT, RELEVANT
from ..formatting.fault_spans import Span

MAX_FAULTS: Final = 10
"""Up to this many faults are all shown."""
SHOWN_FAULT: Final = "fault"
"""The reason of a key event that only this rule has selected."""
NEAREST_FAULTS: Final = 3
"""This many of the nearest faults are shown, however many kinds there are."""


def shown_faults[S: Span](
    faults: Sequence[S], effects: Sequence[Effect], moments: Collection[int], servers: Collection[str]
) -> dict[S, int]:
    """Return the faults to show, with their ranks. `faults` are those before the failure, in start order.

    If there are too many, keep the last one of each kind, so that no required kind is missing. Then fill up with those
    that are nearest to the `moments`. The other important events happened at these times, and on these `servers`.
    """
    effect_of: dict[int | None, Effect] = {effect.unit: effect for effect in effects}
    if len(faults) > MAX_FAULTS:
        faults = [fault for fault in faults if not _is_idle(effect_of.get(fault.unit))]
    last_of_kind = {_kind(fault, effect_of.get(fault.unit), servers): fault for fault in faults}
    shown = dict.fromkeys(last_of_kind.values(), RELEVANT)
    lasting = [fault for fault in shown if _lasting_targets(fault, servers)]
    nearest_first = sorted(faults, key=lambda fault: _remoteness(fault, moments))
    shown |= dict.fromkeys((*lasting, *nearest_first[:NEAREST_FAULTS]), IMPORTANT)
    others = [fault for fault in nearest_first if fault not in shown]
    return shown | dict.fromkeys(others[: max(0, MAX_FAULTS - len(shown))], RELEVANT)


def _is_idle(effect: Effect | None) -> bool:
    """An administrative operation may have changed something, even if it was not confirmed."""
    return effect is not None and not effect.count and effect.family not in OPERATIONS


def _kind(fault: Span, effect: Effect | None, servers: Collection[str]) -> Hashable:
    variant = effect and (effect.kind, bool(effect.losses), effect.place is not None)
    return fault.family, variant, _lasting_targets(fault, servers)


def _lasting_targets(fault: Span, servers: Collection[str]) -> frozenset[str]:
    """Return the servers on which the fault outlasts its end, as a restart or a lost sector does."""
    is_lasting = fault.family in (*KILLS, *CLOCKS, *FILE_ERRORS, *STORAGE)
    return frozenset(fault.targets).intersection(servers if is_lasting else ())


def _remoteness(fault: Span, moments: Collection[int]) -> tuple[int, ...]:
    """Order by the time to the nearest moment, then by the number of moments during the fault, then latest first."""
    gaps = [max(0, fault.start - moment, 0 if fault.stop is None else moment - fault.stop) for moment in moments]
    return min(gaps, default=0), -gaps.count(0), -fault.start
