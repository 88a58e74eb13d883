"""A fault that waits for a trigger."""

from ..fault import Fault, Trigger


class ArmedFault:
    """A fault that waits for its trigger, to begin or to end, and how often the trigger's moment came so far."""

    def __init__(self, fault: Fault, trigger: Trigger, ends: bool) -> None:
        self.fault = fault
        self.trigger = trigger
        self.ends = ends
        self.seen = 0
