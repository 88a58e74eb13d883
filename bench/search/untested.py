"""Lists what no search of an external store can reach, because its declaration rules that out."""

from typing import Final

from splitbrain.nemesis.family import type_of
from splitbrain.nemesis.selection import allowed, is_swarm
from splitbrain.support.lists import listed
from splitbrain.systems.traits import could_retry_requests, keeps_data_on_disk

from ..checking.runs.declarations import declaration_with
from ..definition import catalogue
from ..setup.setup import Setup
from .walks import Walks

FAULT_LABELS: Final = {
    "partition": "partitions",
    "pause": "pauses",
    "kill": "kills",
    "power": "power failures",
    "files.errors": "disk errors",
    "clock.jump": "clock jumps",
}


def never_tested(setup: Setup) -> list[str]:
    """Return phrases such as "retries (pass `retry=True` to the client)". A bundled system gets no such advice."""
    test, system, model = setup.test, setup.system, setup.fault_model
    if not (setup.is_traced and Walks().applies(setup) and is_swarm(test.faults)):
        return []
    families = [family for family in FAULT_LABELS if family not in allowed(model)]
    fields = {
        field: least
        for family in families
        for field, least in type_of(family).enabled_by
        if not any(getattr(tolerance, field) for tolerance in model.groups.values())
    }

    advice = {}
    if families:
        faults = listed(FAULT_LABELS[family] for family in families)
        advice[faults] = f"if the system tolerates them, declare `{declaration_with(setup, **fields)}`"
        if not keeps_data_on_disk(system):
            advice[faults] = f"{advice[faults]} instead of `durable=False`"
    if could_retry_requests(system):
        advice["retries"] = "pass `retry=True` to the client"
    if not model.admin:
        advice["administrative operations"] = "declare `admin=`"
    if catalogue.bundled(test.system):
        return [*advice]
    return [f"{label} ({remedy})" for label, remedy in advice.items()]
