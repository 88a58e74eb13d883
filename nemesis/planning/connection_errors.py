"""Adds faults that make calls fail to a store's schedule: rejecting partitions, and connection resets.

A partition that drops packets only delays TCP, so a caller without a timeout waits and its error handling never runs.
"""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.systems.random_streams import stream
from splitbrain.systems.traits import serves_during_faults

from ..fault import Fault
from ..plan import Plan
from ..selection import allowed, is_swarm
from .parameters import Parameters
from .schedule import plan as schedule

REJECTING_SHARE: Final = 1 / 2
"""The share of partitions that reject. The others are still needed, because only they deliver requests late."""
RESET_SHARE: Final = 1 / 2
"""The share of runs with the default faults that also get `packets.reset`."""


def with_connection_errors(plan: Plan, test: Parameters) -> Plan:
    """Return the plan with these faults. They have their own random streams, so all other draws stay the same."""
    # Leave handwritten schedules and applications (interdependent services) unchanged.
    # `can_reset` means external programs on a network that can reset connections.
    if not test.can_reset or test.schedule or not serves_during_faults(test.model):
        return plan
    random = stream(test.seed, "nemesis", "rejections")
    faults = [
        replace(fault, reject=random.random() < REJECTING_SHARE) if fault.family == "partition" else fault
        for fault in plan.faults
    ]
    return replace(plan, faults=(*faults, *_resets(test, faults)))


def _resets(test: Parameters, others: Sequence[Fault]) -> list[Fault]:
    """Return the resets to add to `others`. Only the default random faults (`swarm`) get any."""
    if not is_swarm(test.faults) or "packets.reset" not in allowed(test.model.among(test.groups)):
        return []
    if any(fault.family == "links.hold" for fault in others):  # A reset would discard the held responses.
        return []
    random = stream(test.seed, "nemesis", "resets")
    if random.random() >= RESET_SHARE:
        return []
    resets = schedule(
        "packets.reset", model=test.model, groups=test.groups, messages=(), duration=test.expected_time, random=random
    )
    first_unit = 1 + max((fault.unit for fault in others), default=-1)
    return [replace(fault, unit=unit) for unit, fault in enumerate(resets, first_unit)]
