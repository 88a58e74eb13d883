"""The first writes of a run on a database. Its servers may be ready long before the cluster as a whole takes one."""

from splitbrain.systems.system import System

from ..definition.generators import Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload
from .liveness import Probes
from .writes import WRITES


def first_writes(test: Test, system: System, workload: Workload, calls: Calls, bound: int) -> Probes | None:
    """A write that each client repeats until it succeeds, for `bound` nanoseconds at most.

    None unless the bench has started a database and draws the requests of a bundled workload. A user's workload may
    count on being the first to write.
    """
    is_started = system.database is not None and system.cluster is None
    if not is_started or test.requests or workload.script or ":" in test.workload or not calls.probes:
        return None

    def write() -> Request:
        for draw in calls.probes:
            if (request := draw()).f in (*WRITES, "txn"):
                break
        return request

    return Probes(dict.fromkeys(range(test.clients), (write,)), bound)
