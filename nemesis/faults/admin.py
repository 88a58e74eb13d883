"""The system's own administrative operations."""

from typing import Final

from splitbrain.histories.event import Invocation
from splitbrain.systems.system import FaultModel, Tolerance

from ..cluster.primitives import Primitive, require
from ..fault import Effect, Fault, Unit
from .fault_type import SWARM, FaultType, Injection, Targeting

ADMIN: Final = "admin"
"""The name of the node that runs administrative operations."""


class AdminOperation(FaultType):
    name = "admin"
    summary = "the system's own administrative operations, such as adding a server"
    count_labels = ("operation completed", "operations completed")
    primitive = Primitive.ADMIN
    groups = (SWARM,)
    optional_fields = ("type",)

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return bool(model.admin)

    def refusal(self, model: FaultModel) -> str:
        return "" if model.admin else "the system declares no administrative operations: add some with `admin=`"

    def resolve(self, fault: Fault, targeting: Targeting) -> Unit:
        operations, administer = targeting.model.admin, targeting.cluster.administer
        operation = fault.type or targeting.random.choice(sorted(operations) or [""])
        if operation not in operations:
            return Unit(fault=fault, operation=operation, downgraded=f"the system has no operation {operation!r}")
        if administer is None:
            return Unit(fault=fault, operation=operation, downgraded="the operation before was not done")
        argument = administer(operation, targeting.random)
        downgraded = "there was nothing to do" if argument is None else ""
        return Unit(fault=fault, operation=operation, input=argument, downgraded=downgraded)

    def describe(self, unit: Unit) -> str:
        if unit.input is None:
            return super().describe(unit)
        arguments = unit.input if isinstance(unit.input, tuple) else (unit.input,)
        return f"{unit.operation} {' '.join(map(str, arguments))}"

    def start(self, unit: Unit, effect: Effect, run: Injection) -> None:
        if unit.input is not None:
            run.primitives.time.call(0, self._invoke, unit, effect, run)

    def end(self, unit: Unit, effect: Effect, run: Injection) -> None:
        """If the operation is still open, mark its outcome as unknown: it may take effect later, or never."""
        admin = run.primitives.admin
        if admin is not None and admin.open == operation_number(effect.unit):
            effect.detail += ": info"
            admin.discard()

    def _invoke(self, unit: Unit, effect: Effect, run: Injection) -> None:
        if effect.stopped is None:
            number, now = operation_number(effect.unit), run.primitives.time.now
            op = Invocation(operation=number, process=0, f=unit.operation, input=unit.input, time=now, node=ADMIN)
            require(run.primitives.admin, self.name).invoke(op)


TYPES: Final = (AdminOperation(),)


def operation_number(fault_id: int) -> int:
    """Return a number that no client's operation has. The function is its own inverse."""
    return -1 - fault_id
