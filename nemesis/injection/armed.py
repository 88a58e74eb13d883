"""A fault that waits for a trigger."""

from ..fault import Fault, Trigger


class ArmedFault:
    """A fault that waits for a trigger to start it, or with `ends` to end it. `seen` counts the matching events."""

    def __init__(self, fault: Fault, trigger: Trigger, ends: bool) -> None:
        self.fault = fault
        self.trigger = trigger
        self.ends = ends
        self.seen = 0
