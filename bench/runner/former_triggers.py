"""Keeps the meaning that planners 1 to 6 gave to `role:` and `rest:` in a trigger, so that their runs replay."""

from typing import Final, TypeVar

from msgspec.structs import replace

from splitbrain.nemesis.fault import Trigger
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.selectors import reference_in

NO_NODE: Final = "(none)"

When = TypeVar("When")


def with_former_triggers(plan: Plan) -> Plan:
    """Return the plan with triggers in which `role:NAME` matches no node, and `rest:N` means `others:N`."""
    faults = (replace(fault, at=_former(fault.at), until=_former(fault.until)) for fault in plan.faults)
    return replace(plan, faults=tuple(faults))


def _former(when: When) -> When | Trigger:
    if not isinstance(when, Trigger):
        return when
    reference = reference_in(when.node)
    former_selectors = {"role": NO_NODE, "rest": f"others:{reference.name}"}
    return replace(when, node=former_selectors.get(reference.kind, when.node))
