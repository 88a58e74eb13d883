"""The fault that suspends one thread of a traced program."""

from collections.abc import Iterator
from typing import Final

from splitbrain.systems.system import FaultModel, Tolerance

from ..cluster.primitives import Primitive
from ..cluster.suspension_points import STALL
from ..fault import Effect, Fault, Trigger, Unit
from .fault_type import FaultType, Injection, Targeting, server_count


class ThreadSuspension(FaultType):
    name = STALL
    kind = "suspension"
    summary = "one thread is suspended at a lock or call while the others keep running (simulated programs only)"
    count_labels = ("thread suspended", "threads suspended")
    primitive = Primitive.TRACER
    blocks_node = interrupts_server = True

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return model.traced and server_count(tolerance.pause) > 0

    def refusal(self, model: FaultModel) -> str:
        return "" if model.traced else "only supported for external programs with --mode simulated"

    def errors(self, fault: Fault) -> Iterator[str]:
        at = fault.at
        is_at_point = isinstance(at, Trigger) and at.moment == "point" and not at.wait
        is_stall_site = isinstance(at, Trigger) and at.type.partition(": ")[0] == STALL
        if not (is_at_point and is_stall_site and fault.on == "trigger"):
            yield (
                'a stall needs "on": "trigger" and an `at` trigger with the moment `point`, a `type` that starts with '
                '"stall: " and no `wait`; for random stalls, use --faults stall'
            )
        yield from super().errors(fault)

    def resolve(self, fault: Fault, targeting: Targeting) -> Unit:
        server = targeting.cluster.trigger
        nodes = (server,) if server else ()
        return Unit(fault=fault, nodes=nodes, chosen=nodes)

    def start(self, unit: Unit, effect: Effect, run: Injection) -> None:
        """`ThreadSuspender` has already checked the fault model and suspended the thread. It also resumes it."""


TYPES: Final = (ThreadSuspension(),)
