"""Faults that change how long clients wait for a response."""

from typing import Final

from splitbrain.systems.system import FaultModel, Tolerance

from ..cluster.primitives import ClientTimeouts, Primitive
from ..fault import Effect, Fault, Unit
from .fault_type import FaultType, Injection, Targeting, format_milliseconds


class ClientFault(FaultType):
    primitive = Primitive.CLIENTS

    def resolve(self, fault: Fault, targeting: Targeting) -> Unit:
        return Unit(fault=fault)

    def start(self, unit: Unit, effect: Effect, run: Injection) -> None:
        """The runner times the operations, so the mode has nothing to do."""


class EarlyTimeout(ClientFault):
    name = "clients.timeout"
    summary = "clients time out early and start new operations"
    count_labels = ("operation timed out", "operations timed out")
    groups = ("clients",)
    required_fields = ("delay",)
    resembles_network = True

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return tolerance.cut

    def describe(self, unit: Unit) -> str:
        return f"after {format_milliseconds(unit.fault.client_timeout)}"

    def start_at_clients(self, fault: Fault, clients: ClientTimeouts) -> None:
        clients.limit_timeout(fault.unit, fault.client_timeout)


class PatientClients(ClientFault):
    name = "patient-clients"
    summary = "clients never time out, and every operation must complete after fault injection ends"
    count_labels = ("operation awaited beyond its timeout", "operations awaited beyond their timeouts")
    disturbs = False

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return model.sockets or guarantees_responses(model)

    def describe(self, unit: Unit) -> str:
        timeout = unit.fault.timeout
        return f"every second client, for {format_milliseconds(timeout)}" if timeout else "without a timeout"

    def start_at_clients(self, fault: Fault, clients: ClientTimeouts) -> None:
        clients.extend_timeout(fault.unit, fault.timeout)


TYPES: Final = (EarlyTimeout(), PatientClients())


def guarantees_responses(model: FaultModel) -> bool:
    """Return whether every operation is guaranteed an eventual response, even one invoked during faults."""
    return model.retries and model.liveness is not None
