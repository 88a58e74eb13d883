"""Faults on single messages between nodes. `Fault.type` limits them to one message class."""

import math
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.systems.system import FaultModel, Tolerance

from ..cluster.primitives import Primitive
from ..fault import ANY_CLASS, Fault, Unit
from ..sampling import weighted
from .fault_type import SWARM, Targeting
from .links import LinkFault


class MessageFault(LinkFault):
    primitive = Primitive.MESSAGES
    groups: Sequence[str] = (SWARM, "messages")
    required_fields: Sequence[str] = ("rate",)
    optional_fields: Sequence[str] = ("type",)

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return not model.foreign and super().is_tolerated(tolerance, model)

    def resolve(self, fault: Fault, targeting: Targeting) -> Unit:
        """`ANY_CLASS` becomes one of the message classes sent so far, with a bias towards rare ones."""
        if fault.type == ANY_CLASS:
            weights = {name: math.isqrt(count) for name, count in sorted(targeting.cluster.sent().items()) if count}
            fault = replace(fault, type=weighted(weights, targeting.random) if weights else "")
        unit = super().resolve(fault, targeting)
        guarantee = self.excluding_guarantee(targeting.model)
        return replace(unit, grudge=(), downgraded=guarantee) if guarantee else unit

    def excluding_guarantee(self, model: FaultModel) -> str:
        """Describe the guarantee of the model's links that rules this type out, or return ""."""
        return ""


class UnreliableDelivery(MessageFault):
    """Cannot occur on reliable links, such as TCP connections."""

    def refusal(self, model: FaultModel) -> str:
        if not model.reliable:
            return ""
        return (
            "the system's connections are reliable, like TCP, and never lose or duplicate messages; "
            "use partition, messages.delay or messages.hold"
        )

    def excluding_guarantee(self, model: FaultModel) -> str:
        return "the fault model has reliable links" if model.reliable else ""


class MessageLoss(UnreliableDelivery):
    name = "messages.loss"
    summary = "messages are dropped at random"
    count_labels = ("message lost", "messages lost")
    rate_range = (0.02, 0.5)


class MessageDuplication(UnreliableDelivery):
    name = "messages.duplicate"
    summary = "messages are duplicated at random"
    count_labels = ("message duplicated", "messages duplicated")
    optional_fields = ("type", "delay")
    rate_range = (0.05, 1.0)


class MessageDelay(MessageFault):
    name = "messages.delay"
    summary = "messages are delayed at random, which reorders them"
    count_labels = ("message delayed", "messages delayed")
    required_fields = ("rate", "delay")
    rate_range = (0.05, 1.0)


class MessageHold(MessageFault):
    name = "messages.hold"
    summary = "random messages are held back and delivered when the fault ends"
    count_labels = ("message held back", "messages held back")
    rate_range = (0.005, 0.3)
    blocks_node = True


class OldMessages(MessageFault):
    """Simulated services (`sockets`) may use datagrams, which can be duplicated even if connections are reliable."""

    name = "old-messages"
    summary = "old messages are redelivered; with a `delay`, even lost ones and across partitions (simulated only)"
    count_labels = ("old message redelivered", "old messages redelivered")
    primitive = Primitive.NODE_SIMULATOR
    groups = ()  # planning/demands.py adds it to the default faults.
    optional_fields = ("type", "delay")

    def is_tolerated(self, tolerance: Tolerance, model: FaultModel) -> bool:
        return tolerance.cut and (model.sockets or not (model.foreign or self.excluding_guarantee(model)))

    def excluding_guarantee(self, model: FaultModel) -> str:
        is_ordered = (model.reliable or model.fifo) and not model.sockets
        return "the fault model has FIFO links" if is_ordered else ""


TYPES: Final = (MessageLoss(), MessageDuplication(), MessageDelay(), MessageHold(), OldMessages())
