"""The labelled fields for the faults on which a failure depends, and for the point from which it is inevitable."""

from collections import Counter
from collections.abc import Iterable
from typing import Final

from splitbrain.nemesis.effects import coverage_name
from splitbrain.nemesis.fault import REJECTING_SUFFIX, Effect

from ..events.schema import Event, Field
from ..formatting.labels import fault_name
from ..terminal.event_table import milliseconds

MAX_LISTED: Final = 8


def faults_field(effects: Iterable[Effect], origin: int, label: str = "Required faults") -> Field:
    """Return a field such as `Required faults: partition at 72.0 ms, kill at 130.5 ms`, listing the last faults."""
    in_order = sorted(effects, key=lambda effect: effect.started or 0)
    names = [f"{fault_label(effect)} at {milliseconds((effect.started or 0) - origin)} ms" for effect in in_order]
    # Simultaneous faults of one type, such as the two directions of a partition, would look like a repetition.
    names = [name if count == 1 else f"{count} × {name}" for name, count in Counter(names).items()]
    if len(names) > MAX_LISTED:
        return Field(label, f"{len(in_order)} in total, ending with {', '.join(names[-MAX_LISTED // 2 :])}")
    return Field(label, ", ".join(names) or "none")


def no_return_field(event: Event, origin: int) -> Field:
    return Field("Point of no return", f"{milliseconds(event.time - origin)} ms", event.id)


def fault_label(effect: Effect) -> str:
    """Name a fault in a list without targets, as in `kill` or `partition (rejecting)`."""
    name = fault_name(coverage_name(effect))
    return name + REJECTING_SUFFIX if effect.detail.endswith(REJECTING_SUFFIX) else name
