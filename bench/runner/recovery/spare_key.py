"""Keeps liveness probes from repairing diverged replicas before the adapter's `differences` compares them.

Comparing before the probes would blame correct systems: a replica may apply old writes only once a new one commits.
"""

from collections.abc import Callable, Collection
from dataclasses import replace
from functools import partial
from itertools import count

from splitbrain.histories.operation import Value
from splitbrain.systems.groups import defines
from splitbrain.systems.system import System

from ...definition.generators import Request
from ...definition.workload import Calls, key_name


def compares_replicas(system: System) -> bool:
    return system.database is not None and defines(system.database, "differences")


def with_spare_key(calls: Calls, used: Collection[Value], overwrites: Callable[[Request], bool]) -> Calls:
    """Move the probes that overwrite a value to a key that is not `used`, which also gets a final read.

    The final writes test the other keys. The calls are unchanged if the keys are neither all names nor all numbers.
    """
    key_types = {type(key) for key in used}
    if key_types not in ({str}, {int}):
        return calls
    candidates = map(key_name, count()) if key_types == {str} else count()
    key = next(each for each in candidates if each not in used)

    def moved(probe: Callable[[], Request]) -> Request:
        request = probe()
        return replace(request, key=key) if overwrites(request) else request

    if not any(overwrites(probe()) for probe in calls.probes):
        return calls
    final = calls.final
    if isinstance(final, tuple) and final and final[0].key is not None:
        final = (*final, replace(final[0], key=key))
    return replace(calls, probes=tuple(partial(moved, probe) for probe in calls.probes), final=final)
