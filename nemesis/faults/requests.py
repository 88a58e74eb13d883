"""Faults on single requests between the services of a simulated application."""

from collections.abc import Iterator
from random import Random
from typing import Final

from splitbrain.systems.system import FaultModel
from splitbrain.systems.traits import has_service_faults

from ..cluster.primitives import Primitive, require
from ..fault import Effect, Fault, Unit
from ..partitions import Nodes
from ..topology import Grudge
from .fault_type import Injection, format_milliseconds
from .links import LinkFault


class RequestFault(LinkFault):
    """Its `shape` selects the request or its response, and not the links."""

    primitive = Primitive.REQUESTS
    groups = ("requests",)
    resembles_network = False

    def refusal(self, model: FaultModel) -> str:
        return "" if has_service_faults(model) else "only supported for applications with --mode simulated"

    def errors(self, fault: Fault) -> Iterator[str]:
        if fault.shape not in ("", "requests", "replies"):
            yield f"the `shape` of {self.name} must be requests or replies, not {fault.shape!r}"

    def links(self, nodes: Nodes, shape: str, random: Random) -> Grudge:
        return super().links(nodes, "", random)

    def describe_links(self, unit: Unit) -> str:
        fault = unit.fault
        noun = "response" if fault.shape == "replies" else "request"
        share = f"{fault.rate:.0%} of the {noun}s" if fault.rate else f"one {noun}"
        preposition = " to" if fault.shape == "replies" else ""
        kind = f"{preposition} `{fault.type}`" if fault.type else ""
        return share + kind + (f", by {format_milliseconds(fault.delay)}" if fault.delay else "")

    def start(self, unit: Unit, effect: Effect, run: Injection) -> None:
        effect.kind = unit.fault.type
        require(run.primitives.requests, self.name).begin(unit.fault, unit.grudge, effect)

    def end(self, unit: Unit, effect: Effect, run: Injection) -> None:
        require(run.primitives.requests, self.name).end(effect.unit)


class RequestDelay(RequestFault):
    name = "requests.delay"
    summary = "a single request, SQL statement or response is delayed (simulated applications only)"
    count_labels = ("request or response delayed", "requests or responses delayed")
    optional_fields = ("type", "rate", "delay")


class RequestLoss(RequestFault):
    name = "requests.loss"
    summary = "a single request, SQL statement or response is lost with its connection (simulated applications only)"
    count_labels = ("request or response lost", "requests or responses lost")
    optional_fields = ("type", "rate")


TYPES: Final = (RequestDelay(), RequestLoss())
