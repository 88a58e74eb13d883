"""Keeps liveness probes from repairing diverged replicas before the adapter's `differences` compares them.

Comparing before the probes would blame correct systems: a replica may apply old writes only once a new one commits.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

import msgspec

from splitbrain.systems.database import READS
from splitbrain.systems.groups import defines
from splitbrain.systems.system import System

from ...definition.generators import Request
from ...definition.test import Test
from ...definition.workload import Calls, key_names

WORKLOADS: Final = ("register", "readers", "read_write", "kv", "objects")
"""Their probes overwrite a value, and are valid for any key."""


def with_spare_key(calls: Calls, test: Test, system: System) -> Calls:
    """Move the writing probes to one more key, which also gets a final read. The final writes test the other keys."""
    if not (compares_replicas(system) and test.workload in WORKLOADS):
        return calls
    if not (calls.final and isinstance(calls.final, tuple)):
        return calls
    key = key_names(msgspec.structs.replace(test, keys=test.keys + 1))[-1]

    def moved(probe: Callable[[], Request]) -> Request:
        request = probe()
        return request if request.f in READS else replace(request, key=key)

    probes = tuple(partial(moved, probe) for probe in calls.probes)
    return replace(calls, probes=probes, final=(*calls.final, replace(calls.final[0], key=key)))


def compares_replicas(system: System) -> bool:
    return system.database is not None and defines(system.database, "differences")
