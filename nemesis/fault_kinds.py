"""The coarse *kinds* of faults, which say what a failure needs, and so tell bugs with one symptom apart."""

from collections.abc import Collection, Iterable
from typing import Final, get_args

from .family import type_of
from .fault import Effect
from .faults.fault_type import FaultKind as FaultKind

FAULT_KINDS: Final[tuple[FaultKind, ...]] = get_args(FaultKind)
"""The more specific kinds come first."""
RESTARTING_KINDS: Final = frozenset({"power", "disk error"})
"""Their server may restart, so they also expose the bugs that need a kill."""
DELAYING_KINDS: Final = frozenset({"network", "pause"})
"""Other servers see only late or lost messages."""


def kinds_of(effects: Iterable[Effect]) -> tuple[FaultKind, ...]:
    """Return the kinds of the faults that had an effect."""
    kinds = {type_of(effect.family).kind for effect in effects if effect.count}
    return tuple(kind for kind in FAULT_KINDS if kind in kinds)


def provides(present: Collection[str], required: Iterable[str]) -> bool:
    """Return whether a run with the `present` kinds can have a failure that needs the `required` ones."""
    available = {*present}
    if available & RESTARTING_KINDS:
        available.add("kill")
    if available & DELAYING_KINDS:
        available |= DELAYING_KINDS
    return available.issuperset(required)


def distinguishing(kinds: Iterable[str]) -> frozenset[str]:
    """Return the kinds by which the needs of two bugs differ.

    Messages are late without any fault too, so whether a run needs a partition for that is often a matter of chance.
    """
    specific = frozenset(kinds) - DELAYING_KINDS
    return specific - {"kill"} if specific & RESTARTING_KINDS else specific
